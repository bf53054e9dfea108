package simulation

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	receiverHost host = 201

	clicksTopic      = "clicks"
	clicksPartitions = 3

	// greeting is the first message, which has no problem.
	greeting = "Notifications are on."
)

// notifyRun is a cluster of three brokers, and the receiver of its notifications.
type notifyRun struct {
	site
	hangs atomic.Bool // the receiver of posts
	beats atomic.Int32

	mu    sync.Mutex
	posts []string // the greeting, or "began CODE RESOURCE" and "ended CODE RESOURCE"
}

var receiverAddress = receiverHost.addr(80).String()

func withBothURLs(_ host, properties map[string]string) {
	properties["notify.url"] = "http://" + receiverAddress
	properties["notify.heartbeat.url"] = "http://" + receiverAddress
}

// runWithReceiver calls f once the greeting has arrived. configure gives a broker its URLs.
func runWithReceiver(t *testing.T, configure func(host, map[string]string), f func(*notifyRun) error) {
	cluster := largeCluster{brokers: 3, roundTrip: 2 * time.Millisecond}
	cluster.configure = func(id host, properties map[string]string) {
		maps.Copy(properties, map[string]string{
			"history.enable": "true", "default.replication.factor": "3", "offsets.topic.num.partitions": "3",
		})
		configure(id, properties)
	}

	cluster.run(t, func(s site) error {
		r := &notifyRun{site: s}
		listener, err := s.w.net.endpoint(receiverHost).Listen("tcp", receiverAddress)
		s.w.must(err)
		server := &http.Server{Handler: r}
		s.w.running.Go(func() { _ = server.Serve(listener) })
		defer server.Close()

		if err := s.createAll(newTopic(clicksTopic, clicksPartitions)); err != nil {
			return err
		}
		if err := r.expectWithin(time.Minute, greeting); err != nil {
			return err
		}
		return f(r)
	})
}

func (r *notifyRun) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if request.Method == http.MethodGet {
		r.beats.Add(1)
		return
	}

	var body struct {
		Text         string
		Began, Ended []problem.Problem
	}
	r.w.must(json.NewDecoder(request.Body).Decode(&body))
	if r.hangs.Load() {
		wait(r.ctx, time.Minute)
		w.WriteHeader(http.StatusGatewayTimeout)
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if strings.Contains(body.Text, greeting) {
		r.posts = append(r.posts, greeting)
	}
	for _, p := range body.Began {
		r.posts = append(r.posts, fmt.Sprint("began ", p.Code, " ", p.Resource))
	}
	for _, p := range body.Ended {
		r.posts = append(r.posts, fmt.Sprint("ended ", p.Code, " ", p.Resource))
	}
}

// expectWithin waits, and compares all that was posted since its last call, in any order.
func (r *notifyRun) expectWithin(d time.Duration, want ...string) error {
	wait(r.ctx, d)
	r.mu.Lock()
	defer r.mu.Unlock()
	got := slices.Sorted(slices.Values(r.posts))
	r.posts = nil
	if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		return fmt.Errorf("posts until %v = %q, want %q", brief(time.Since(r.w.history.start)), got, want)
	}
	return nil
}

// expectBeats checks the number of heartbeats in the next three minutes.
func (r *notifyRun) expectBeats(least, most int32) error {
	r.beats.Store(0)
	wait(r.ctx, 3*time.Minute)
	if got := r.beats.Load(); got < least || got > most {
		return fmt.Errorf("heartbeats in three minutes = %d, want %d to %d", got, least, most)
	}
	return nil
}

// writeAt writes one batch, with a record for each timestamp.
func writeAt(c *client, tp wire.TopicPartition, times ...time.Time) error {
	b := record.NewBuilder(record.BatchOptions{LeaderEpoch: record.NoLeaderEpoch})
	for _, at := range times {
		b.Append(at.UnixMilli(), nil, make([]byte, 100))
	}
	batch, err := b.Build()
	c.w.must(err)

	request := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 3000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: tp.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: tp.Partition, Records: batch}}}}}
	code := noResponse
	if r := call[*kmsg.ProduceResponse](c, c.leader(tp), request); r != nil {
		code = wire.Code(r.Topics[0].Partitions[0].ErrorCode)
	}
	if code != wire.None {
		delete(c.leaders, tp)
	}
	return code.Err()
}

// awaitInSync is what an operator does between two restarts.
func (r *notifyRun) awaitInSync() error { return r.await(func() error { return r.w.inSyncWithout() }) }

//race:off has one actor
func TestALastingProblemIsPostedOnceThroughRestartsOfItsSenders(t *testing.T) {
	runWithReceiver(t, withBothURLs, func(r *notifyRun) error {
		first, others := r.w.machines[0], r.w.machines[1:]
		r.w.shutDown(first)
		down := r.expectWithin(2*time.Minute, "began broker-down node 1", "began partition-under-replicated cluster")

		// Now only the files know what was posted.
		r.w.shutDown(others...)
		r.w.startUp(r.w.machines...)
		return errors.Join(down, r.expectWithin(6*time.Minute, "ended broker-down node 1", "ended partition-under-replicated cluster"))
	})
}

//race:off has one actor
func TestABriefLossIsPostedOnceThroughAReceiverThatHangs(t *testing.T) {
	// The broker that has the losses has no URL, and the two URLs have different senders.
	urls := func(id host, properties map[string]string) {
		if key := map[host]string{2: "notify.heartbeat.url", 3: "notify.url"}[id]; key != "" {
			properties[key] = "http://" + receiverAddress
		}
	}
	runWithReceiver(t, urls, func(r *notifyRun) error {
		if err := r.expectBeats(2, 3); err != nil {
			return err
		}

		r.hangs.Store(true)
		if err := errors.Join(r.skipDeletedRecords(), r.fillDiskBriefly(r.w.machines[0])); err != nil {
			return err
		}
		wait(r.ctx, time.Minute)
		if err := r.expectBeats(0, 0); err != nil {
			return err
		}

		r.hangs.Store(false)
		var want []string
		for _, p := range []string{"disk-full node 1", "skipped-deleted topic short", "notify-failing node 3"} {
			want = append(want, "began "+p, "ended "+p)
		}
		return errors.Join(r.expectBeats(2, 3), r.expectWithin(3*time.Minute, want...))
	})
}

// skipDeletedRecords has a consumer on broker 1 ask for a record that is gone.
func (r *notifyRun) skipDeletedRecords() error {
	if err := r.createAll(pinnedTopic("short", 1)); err != nil {
		return err
	}
	tp := wire.TopicPartition{Topic: "short"}
	if err := r.await(func() error { return writeAt(r.client, tp, time.Now(), time.Now(), time.Now()) }); err != nil {
		return err
	}

	call[*kmsg.DeleteRecordsResponse](r.client, 1, &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 3000,
		Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: tp.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 2}}}}})
	if r.fetch(r.w.tree.id(tp), 1, readUncommitted) != nil {
		return errors.New("the deleted record was served")
	}
	return nil
}

// fillDiskBriefly frees the space as soon as the broker has seen that it has none.
func (r *notifyRun) fillDiskBriefly(m *machine) error {
	disk := &smallDisk{capacity: 1 << 20}
	disk.free.Store(-1)
	m.small.Store(disk)
	defer m.small.Store(nil)
	return r.await(func() error {
		if disk.free.Load() < 0 {
			return fmt.Errorf("%s has not measured its disk", m.name)
		}
		return nil
	})
}
