//go:build interop

package share

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestQueue runs cases on one broker. Each has a topic and a group of its name.
func TestQueue(t *testing.T) {
	t.Parallel()
	metrics := "127.0.0.1:" + real.FreePort(t)
	b := real.Barnabas(t, 1, append(quickLocks, "http.listen="+metrics, "auto.create.topics.enable=false")...)
	for name, f := range map[string]func(q queue){
		"first-record": firstRecord, "expiry": lockExpiry, "backoff": redeliveryBackoff, "stuck": stuckRecord, "dead-letters": deadLetters,
		"added": addedPartition, "reset": resetUnderALiveSession, "retention": deletedRecords, "recreated": recreatedTopic, "quota": fetchQuota,
		"lost": lostState, "last-attempt": lastAttempt, "strays": strayPartitions,
		"deposed": deposedLeader, "delayed": delayedStateRequests, "forgotten": forgottenState,
		"oversized": oversizedLetters, "segment": lettersBeyondASegment, "codec": lettersThatACodecEnlarges, "keyless": lettersWithoutAKey,
		"uncompressed": lettersThatATopicDecompresses,
		"long-job":     longJob, "limit-two": releasedAtLimitTwo, "restarts": backoffAcrossSessions, "version-one": versionOneFetch,
		"franz-go": franzGo, "librdkafka": librdkafka, "java": java, "tools": tools,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			raw.CreateTopic(t, b.Addr, name, 1)
			raw.Coordinated(t, b.Addr, name)
			f(queue{t, b.Addr, name, metrics})
		})
	}
}

type queue struct {
	t                   *testing.T
	addr, name, metrics string
}

// configure turns the backoff off and drops failed jobs, unless the settings say otherwise. A case then
// need not wait for its redeliveries, and leaves no job waiting in the metrics that all cases share.
func (q queue) configure(lockMillis int32, settings ...string) {
	for _, fallback := range []string{noBackoff, dropsJobs} {
		if key, _, _ := strings.Cut(fallback, "="); !strings.Contains(fmt.Sprint(settings), key+"=") {
			settings = append(settings, fallback)
		}
	}
	configure(q.t, q.addr, q.name, lockMillis, settings...)
}

func (q queue) produce(from, to int) { produce(q.t, q.addr, q.name, 0, from, to) }

func (q queue) member(id string) *member { return newMember(q.t, q.addr, q.name, id, q.name).join() }

func (q queue) awaitLag(want int64) {
	client := connect(q.t, q.addr)
	real.Until(q.t, patience, fmt.Sprint("the lag is ", want), func() bool { return lag(q.t, client, q.name) == want })
}

func (q queue) awaitMetric(present string) {
	real.Until(q.t, patience, "the metrics have "+present, func() bool {
		response := must(http.Get("http://" + q.metrics + "/metrics"))(q.t)
		defer response.Body.Close()
		return strings.Contains(string(must(io.ReadAll(response.Body))(q.t)), present)
	})
}

func firstRecord(q queue) {
	q.configure(longLock, latest)
	q.produce(0, 3)
	m := newMember(q.t, q.addr, q.name, "a", q.name)
	began, r := time.Now(), m.heartbeat(0, q.name)
	took, interval := time.Since(began), time.Duration(r.HeartbeatIntervalMillis)*time.Millisecond
	if r.ErrorCode != 0 || len(r.Assignment.TopicPartitions) == 0 && (took+interval < 500*time.Millisecond || interval > took) {
		q.t.Fatalf("after %v, a member without partitions is told to wait: %+v", took, r)
	}
	m.join()
	real.Until(q.t, patience, "the start offset is stored", func() bool { return m.poll() == "" && lag(q.t, connect(q.t, q.addr), q.name) == 0 })
	q.produce(3, 5)
	expect(q.t, m.fetch(10), "3-4×1")
	q.awaitMetric(`barnabas_share_group_lag{group="first-record",topic="first-record"} 2`)
	m.topicID[0]++
	expect(q.t, m.poll(), "partition error 100, acknowledge error 0")
}

func lockExpiry(q queue) {
	q.configure(1000)
	q.produce(0, 2)
	a, b := q.member("a"), q.member("b")
	expect(q.t, a.fetch(10), "0-1×1")
	expect(q.t, b.fetch(10), "0-1×2")
	expect(q.t, a.acknowledge(acks(0, 1, accept)), "partition error 121")
}

func redeliveryBackoff(q queue) {
	q.configure(longLock, "share.redelivery.backoff.ms=150")
	q.produce(0, 1)
	m := q.member("a")
	expect(q.t, m.fetch(10), "0-0×1")
	for i, least := range []time.Duration{150 * time.Millisecond, 300 * time.Millisecond} {
		released := time.Now()
		expect(q.t, m.acknowledge(acks(0, 0, release)), "ok")
		if expect(q.t, m.fetch(10), fmt.Sprint("0-0×", i+2)); time.Since(released) < least {
			q.t.Errorf("delivery %d came after %v, before the backoff of %v", i+2, time.Since(released), least)
		}
	}
}

// The only worker restarts more often than the backoff is long.
func backoffAcrossSessions(q queue) {
	const backoff = time.Second
	q.configure(longLock, fmt.Sprint("share.redelivery.backoff.ms=", backoff.Milliseconds()))
	q.produce(0, 1)
	m := q.member("a")
	expect(q.t, m.fetch(1), "0-0×1")

	for i, least := range []time.Duration{backoff, 2 * backoff} {
		failedAt := time.Now()
		var got string
		real.Until(q.t, patience, "the job is delivered again", func() bool {
			expect(q.t, m.acknowledgeAt(-1, false), "ok")
			m.heartbeat(m.epoch)
			got = m.poll()
			return got != ""
		})
		expect(q.t, got, fmt.Sprint("0-0×", i+2))
		if waited := time.Since(failedAt); waited < least {
			q.t.Errorf("pause before delivery %d = %v, want at least %v", i+2, waited, least)
		}
	}
}

// Only a limit of one record is strict.
func versionOneFetch(q queue) {
	q.configure(longLock)
	q.produce(0, 10)
	m := q.member("a")
	for i, want := range []string{"0-0×1", "1-9×1"} {
		var got string
		real.Until(q.t, patience, "the member gets records", func() bool {
			r := m.request(int32(i+1), time.Second)
			r.Version = 1
			got = m.send(r)
			return got != ""
		})
		expect(q.t, got, want)
	}
}

func stuckRecord(q queue) {
	q.configure(longLock, "share.partition.max.record.locks=100")
	q.produce(0, 500)
	stuck, m := q.member("stuck"), q.member("a")
	expect(q.t, stuck.fetch(1), "0-0×1")
	for first := int64(1); first < 397; first += 99 {
		expect(q.t, m.fetch(500), fmt.Sprintf("%d-%d×1", first, first+98))
		expect(q.t, m.poll(), "") // the lock limit
		expect(q.t, m.acknowledge(acks(first, first+98, accept)), "ok")
	}
	q.awaitLag(104)
}

func deadLetters(q queue) {
	t, dlq := q.t, "dlq.letters"
	q.configure(longLock, "errors.deadletterqueue.topic.name="+dlq, "errors.deadletterqueue.copy.record.enable=true", "share.delivery.count.limit=2")
	q.produce(0, 3)
	m := q.member("a")
	expect(t, m.fetch(10), "0-2×1")
	expect(t, m.acknowledge(acks(0, 2, reject, accept, release)), "ok")
	expect(t, m.fetch(10), "2-2×2")
	expect(t, m.acknowledge(acks(2, 2, release)), "ok")
	q.awaitMetric("barnabas_share_pending_dead_letters 2")
	real.Until(t, patience, "barnabas why gives the cause", func() bool {
		stdout, _, _ := real.Try(t, patience, exec.Command(real.Binary(t), "why", "--bootstrap-server", q.addr, "--topic", q.name))
		return strings.Contains(stdout, "dead letters of 2 records: topic dlq.letters: it does not exist")
	})
	raw.CreateTopic(t, q.addr, dlq, 1)
	q.awaitLag(2) // neither a missing topic nor one that has not opted in drops them
	expect(t, fmt.Sprint(alterConfig(t, q.addr, kmsg.ConfigResourceTypeTopic, dlq, "errors.deadletterqueue.group.enable=true")), "0")
	q.awaitLag(0)
	var got []string
	for client, ctx := connect(t, q.addr, kgo.ConsumeTopics(dlq)), bounded(t); len(got) < 14 && ctx.Err() == nil; {
		for _, r := range client.PollFetches(ctx).Records() {
			got = append(got, string(r.Value))
			for _, h := range r.Headers {
				got = append(got, strings.TrimPrefix(h.Key, "__dlq.errors.")+"="+string(h.Value))
			}
		}
	}
	expect(t, strings.Join(got, " "), "record-0 topic=dead-letters partition=0 offset=0 group=dead-letters delivery.count=1 message=Offset rejected by client. "+
		"record-2 topic=dead-letters partition=0 offset=2 group=dead-letters delivery.count=2 message=Offset delivery count exceeded the threshold.")
}

// KAFKA-20742
func addedPartition(q queue) {
	q.configure(longLock, latest)
	m := q.member("a")
	must(kadm.NewClient(connect(q.t, q.addr)).CreatePartitions(bounded(q.t), 1, q.name))(q.t)
	real.Until(q.t, patience, "the partition exists", func() bool {
		r := raw.Ask[*kmsg.MetadataResponse](q.t, q.addr, &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &q.name}}})
		return len(r.Topics[0].Partitions) == 2 && r.Topics[0].Partitions[1].Leader >= 0
	})
	produce(q.t, q.addr, q.name, 1, 0, 3)
	m.partition = 1
	expect(q.t, m.join().fetch(10), "0-2×1")
}

// The session of a member that has left keeps the old state loaded on the leader.
func resetUnderALiveSession(q queue) {
	s := &script{t: q.t, addr: q.addr}
	q.configure(longLock)
	q.produce(0, 5)
	for _, reset := range []func(){
		func() { expect(q.t, fmt.Sprint(s.deleteGroup(q.name)), "0") },
		func() { expect(q.t, s.alter(q.name, q.name, 0, 0), "partition error 0") },
		func() {},
	} {
		m := q.member(fmt.Sprint("m", len(s.lines)))
		s.note("round")
		expect(q.t, m.fetch(10), "0-4×1")
		expect(q.t, m.acknowledge(acks(0, 4, accept)), "ok")
		m.heartbeat(-1)
		reset()
	}
}

func deletedRecords(q queue) {
	q.configure(longLock)
	q.produce(0, 10)
	m := q.member("a")
	expect(q.t, m.fetch(4), "0-3×1")
	var below kadm.Offsets
	below.AddOffset(q.name, 0, 7, -1)
	must(kadm.NewClient(connect(q.t, q.addr)).DeleteRecords(bounded(q.t), below))(q.t)
	expect(q.t, m.acknowledge(acks(0, 1, accept, release)), "ok")
	expect(q.t, m.fetch(10), "7-9×1")
	expect(q.t, m.acknowledge(acks(2, 3, accept), acks(7, 9, accept)), "ok")
	q.awaitLag(0)
	q.awaitMetric("barnabas_share_deleted_records_total 4")
}

func recreatedTopic(q queue) {
	q.configure(longLock)
	q.produce(0, 2)
	m := q.member("a")
	expect(q.t, m.fetch(10), "0-1×1")
	admin := kadm.NewClient(connect(q.t, q.addr))
	must(admin.DeleteTopic(bounded(q.t), q.name))(q.t)
	real.Until(q.t, patience, "the topic is created again", func() bool {
		_, err := admin.CreateTopic(bounded(q.t), 1, 1, nil, q.name)
		return err == nil
	})
	q.produce(0, 1)
	expect(q.t, q.member("b").fetch(10), "0-0×1")
	expect(q.t, (&script{t: q.t, addr: q.addr}).offsetsOf(q.name, "", true), "error 0, recreated error 0 lag 1 start 0")
}

func fetchQuota(q queue) {
	q.configure(longLock)
	q.member("a")
	q.produce(0, 1000)
	client := connect(q.t, q.addr, kgo.ClientID("limited"))
	must(kadm.NewClient(client).AlterClientQuotas(bounded(q.t), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("limited")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 10}},
	}}))(q.t)
	m := newMember(q.t, q.addr, q.name, "a", q.name)
	real.Until(q.t, patience, "a fetch is throttled", func() bool {
		return must(m.request(1, time.Second).RequestWith(bounded(q.t), client.Broker(1)))(q.t).ThrottleMillis > 0
	})
}
