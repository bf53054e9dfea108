//go:build interop

package acl

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shortWindows reduce the burst of a client quota to one second.
const shortWindows = "quota.window.num=2"

// setQuota sets a quota; a negative value removes it.
func (b *broker) setQuota(t testing.TB, entity, name, key string, value float64) {
	t.Helper()
	succeed(t, b.admin, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: entity, Name: &name}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: value, Remove: value < 0}},
	}}})
}

// awaitQuotas returns once earlier quota changes apply. Brokers apply changes in
// order, so it makes one more that can be observed.
func (b *broker) awaitQuotas(t testing.TB) {
	t.Helper()
	for _, rate := range []float64{1, -1} {
		b.setQuota(t, "user", "ANONYMOUS", "producer_byte_rate", rate)
		real.Until(t, deadline, "quota change", func() bool {
			return throttle(raw.Ask[kmsg.Response](t, b.addr, produce(9, "absent", 1))) > 0 == (rate > 0)
		})
	}
}

func throttle(r kmsg.Response) time.Duration {
	millis, _ := r.(kmsg.ThrottleResponse).Throttle()
	return time.Duration(millis) * time.Millisecond
}

// throttleLog records until when a client was told to wait.
type throttleLog struct{ until atomic.Pointer[time.Time] }

func (l *throttleLog) OnBrokerThrottle(_ kgo.BrokerMetadata, d time.Duration, _ bool) {
	l.until.Store(new(time.Now().Add(d)))
}

//tier:release measures quotas over many seconds
func TestOneMegabytePerSecond(t *testing.T) {
	t.Parallel()
	b, _ := startBarnabas(t, 1, nil, shortWindows)
	b.setQuota(t, "client-id", "limited", "producer_byte_rate", 1e6)
	b.setQuota(t, "client-id", "limited", "consumer_byte_rate", 1e6)
	b.awaitQuotas(t)
	const records, size, burst = 60, 100_000, 1e6
	for _, id := range []string{"limited", "unlimited"} {
		t.Run(id, func(t *testing.T) {
			t.Parallel()
			raw.CreateTopic(t, b.addr, id, 1)
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			measure := func(what string, step func(*kgo.Client) (int, error), option kgo.Opt) {
				log, start := new(throttleLog), time.Now()
				client, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.ClientID(id), kgo.WithHooks(log), option)
				if err != nil {
					t.Fatal(err)
				}
				defer client.Close()
				for done, n := 0, 0; done < records; done += n {
					if n, err = step(client); err != nil {
						t.Fatal(err)
					}
				}
				end, until := time.Now(), log.until.Load()
				if until != nil && until.After(end) {
					end = *until
				}
				rate := (records*size - burst) / end.Sub(start).Seconds() / 1e6
				t.Logf("%s: %.2f MB/s after the burst", what, rate)
				// The lower bound leaves room for a busy machine; package quota tests the exact rate.
				if limited := id == "limited"; limited != (until != nil) || limited && (rate > 1.05 || rate < 0.4) {
					t.Errorf("%s: %.2f MB/s, throttled: %v", what, rate, until != nil)
				}
			}
			measure("produce", func(c *kgo.Client) (int, error) {
				return 1, c.ProduceSync(ctx, &kgo.Record{Topic: id, Value: make([]byte, size)}).FirstErr()
			}, kgo.ProducerBatchCompression(kgo.NoCompression()))
			measure("fetch", func(c *kgo.Client) (int, error) {
				fetches := c.PollFetches(ctx)
				return fetches.NumRecords(), fetches.Err()
			}, kgo.ConsumeTopics(id))
		})
	}
}

// testQuotas holds for Kafka and Barnabas alike. Each quota is so low that
// the time between requests does not matter.
func testQuotas(t *testing.T, b *broker) {
	topic := raw.NewTopic(t, b.addr, 1)
	succeed(t, b.admin, produce(9, topic, 100_000))
	for key, rate := range map[string]float64{"producer_byte_rate": 100, "consumer_byte_rate": 100, "controller_mutation_rate": 0.001} {
		b.setQuota(t, "user", "root", key, rate)
	}
	b.setQuota(t, "user", "alice", "request_percentage", 1e-9)
	b.awaitQuotas(t)

	// send uses a new connection, and checks whether the response mutes it.
	send := func(r kmsg.Request, wantMuted bool) kmsg.Response {
		t.Helper()
		c := b.login(t, "root")
		response := raw.Do[kmsg.Response](c, r)
		next, wait := kmsg.NewPtrApiVersionsRequest(), deadline
		if wantMuted {
			wait = 100 * time.Millisecond
		}
		_, err := c.Read(next, c.Write(next), wait)
		if err == raw.ErrClosed || (err != nil) != wantMuted || (throttle(response) > 0) != (wantMuted && r.GetVersion() > 0) {
			t.Errorf("%s v%d: throttle %v, next request: %v; want muted: %v", kmsg.NameForKey(r.Key()), r.GetVersion(), throttle(response), err, wantMuted)
		}
		return response
	}
	send(produce(9, topic, 1), false)
	if r := send(produce(11, topic, 100_000), true); !succeeded(r) || throttle(r) < 900*time.Second || throttle(r) > 1000*time.Second {
		t.Errorf("1,000 seconds' worth of records: %s", toJSON(r))
	}
	send(produce(1, topic, 1), true)
	send(produce(0, topic, 1), true)

	fetch := `{"SessionEpoch":0,"ReplicaID":%d,"Topics":[{"Topic":%q,"Partitions":[{"CurrentLeaderEpoch":-1,"PartitionMaxBytes":999999}]}]}`
	send(request(t, kmsg.Fetch, 4, fmt.Sprintf(fetch, -1, topic)), true)
	if r := send(request(t, kmsg.Fetch, 11, fmt.Sprintf(fetch, -1, topic)), true).(*kmsg.FetchResponse); len(r.Topics) > 0 || r.SessionID != 0 {
		t.Errorf("a fetch over quota returned %d topics and session %d", len(r.Topics), r.SessionID)
	}
	send(request(t, kmsg.Fetch, 11, fmt.Sprintf(fetch, 7, topic)), false) // followers are exempt

	create := func(name string) string {
		return `"Topics":[{"Topic":"` + name + `","NumPartitions":1,"ReplicationFactor":1}]`
	}
	for _, m := range []struct {
		key             kmsg.Key
		version         int16
		body            string
		admitted, muted bool
	}{
		{kmsg.CreateTopics, 6, create("burst"), true, false},
		{kmsg.CreateTopics, 6, create("late"), false, true},
		{kmsg.CreateTopics, 6, create("late") + `,"ValidateOnly":true`, true, false},
		{kmsg.CreateTopics, 5, create("late"), true, true},
		{kmsg.CreatePartitions, 3, `"Topics":[{"Topic":"late","Count":2}]`, false, true},
		{kmsg.CreatePartitions, 2, `"Topics":[{"Topic":"late","Count":2}]`, true, true},
		{kmsg.DeleteTopics, 5, `"TopicNames":["late"]`, false, true},
		{kmsg.DeleteTopics, 4, `"TopicNames":["late"]`, true, true},
	} {
		r := send(request(t, m.key, m.version, "{"+m.body+"}"), m.muted)
		if succeeded(r) != m.admitted || hasError(r, wire.ThrottlingQuotaExceeded) == m.admitted {
			t.Errorf("%s v%d: response = %.300s, want admitted by the quota: %t", m.key.Name(), m.version, toJSON(r), m.admitted)
		}
	}

	raw.Do[kmsg.Response](b.login(t, "alice"), kmsg.NewPtrMetadataRequest())
	for _, key := range []kmsg.Key{kmsg.Metadata, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch, kmsg.Heartbeat, kmsg.ListGroups} {
		if d := throttle(raw.Do[kmsg.Response](b.login(t, "alice"), request(t, key, 3, `{}`))); d <= 0 || d > time.Second {
			t.Errorf("%s over request_percentage: throttle %v, want at most one window", key.Name(), d)
		}
	}

	b.setQuota(t, "ip", "127.0.0.1", "connection_creation_rate", 0)
	real.Until(t, deadline, "rejected connection", func() bool { return !real.Responds(b.addr) })
	b.setQuota(t, "ip", "127.0.0.1", "connection_creation_rate", -1)
	real.Until(t, deadline, "accepted connection", func() bool { return real.Responds(b.addr) })
}

func TestQuotas(t *testing.T) {
	t.Parallel()
	b, _ := startBarnabas(t, 1, []string{"alice"})
	testQuotas(t, b)
}

// Connections that send only heartbeats are read by a shared poller.
func TestHeartbeatConnectionsAreMutedAndAuthorized(t *testing.T) {
	t.Parallel()
	b, _ := startBarnabas(t, 1, []string{"alice"})
	c := b.login(t, "alice")
	heartbeat := func() kmsg.Response {
		r := raw.Do[kmsg.Response](c, &kmsg.HeartbeatRequest{Version: 4, Group: "g"})
		if !hasError(r, wire.GroupAuthorizationFailed) {
			t.Fatalf("heartbeat response = %s, want GROUP_AUTHORIZATION_FAILED", toJSON(r))
		}
		return r
	}
	for range 10 {
		heartbeat()
	}
	b.setQuota(t, "user", "alice", "request_percentage", 1e-9)
	var sent time.Time
	real.Until(t, deadline, "throttling", func() bool {
		sent = time.Now()
		return throttle(heartbeat()) == time.Second
	})
	if heartbeat(); time.Since(sent) < time.Second {
		t.Errorf("served after %v of a throttle of 1s", time.Since(sent))
	}
}

//tier:release measures quotas over many seconds
func TestConnectionCreationRate(t *testing.T) {
	t.Parallel()
	for _, prefix := range []string{"", "listener.name.sasl_plaintext."} {
		b, _ := startBarnabas(t, 1, nil, shortWindows, prefix+"max.connection.creation.rate=10")
		start := time.Now()
		for range 21 {
			raw.Ask[kmsg.Response](t, b.saslAddr, kmsg.NewPtrApiVersionsRequest())
		}
		if took := time.Since(start); took < time.Second {
			t.Errorf("prefix %q: 21 connections took %v at 10 per second with a burst of 10", prefix, took)
		}
	}
}

//tier:release measures quotas over many seconds
func TestQuotasSurviveRestartAndMutingDoesNotDelayShutdown(t *testing.T) {
	t.Parallel()
	b, process := startBarnabas(t, 1, nil)
	b.setQuota(t, "user", "root", "producer_byte_rate", 1)
	process.Stop()
	process.Restart(t)
	c := b.login(t, "root")
	if d := throttle(raw.Do[kmsg.Response](c, produce(9, "absent", 100_000))); d < time.Hour {
		t.Errorf("throttle %v on the first request after a restart", d)
	}
	c.Write(kmsg.NewPtrApiVersionsRequest())
	process.Stop()
}
