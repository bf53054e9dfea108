//go:build interop

package share

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"barnabas/internal/operation/queues"
	"barnabas/internal/protocol/record"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// workUntil takes one job at a time until finished is true. A job without a status ends its client, and a new one follows.
func workUntil(u fixture.User, finished func() bool, work func(*kgo.Record) kgo.AckStatus) {
	u.T().Helper()
	start := func() *kgo.Client {
		return u.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(10*time.Millisecond),
			kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict())
	}

	client := start()
	for !finished() {
		ctx := u.Context()
		for _, r := range client.PollRecords(ctx, 1).Records() {
			if status := work(r); status != 0 {
				r.Ack(status)
			} else {
				client.Close()
				client = start()
			}
		}
		fixture.Check(u.T(), ctx.Err())
		fixture.Check(u.T(), client.FlushAcks(ctx))
	}
	client.Close()
}

func TestJobsOutlastAnOutageAndABadJobOnASecureClusterWithANodeDown(t *testing.T) {
	t.Parallel()
	const jobs, attempts = 500, 2
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	c := fixture.Init(t, 3, fixture.With(real.PatientPeers, "offsets.topic.num.partitions=2"))
	c.Node(3).Stop()
	c.Via(c.Node(1), c.Node(2)).AwaitLiveBrokers(2)
	c.Run(fmt.Sprint("share-groups create workers --topic jobs --partitions 1 --backoff 10ms --lock-duration 1m --timeout 90s --attempts ", attempts))

	var pairs []string
	for i := range jobs {
		pairs = append(pairs, fmt.Sprint("key=", i))
	}
	c.Produce("jobs", pairs...)
	c.Await("share-groups describe workers", "Waiting: 500.")

	// The database is down for a random run of deliveries.
	bad := fmt.Sprint(rng.IntN(jobs))
	outageFrom := rng.IntN(jobs / 2)
	outageTo := outageFrom + 100 + rng.IntN(jobs)
	done, dead := map[string]int{}, map[string]bool{}
	deliveries := 0
	work := func(r *kgo.Record) kgo.AckStatus {
		job := string(r.Value)
		deliveries++
		isDown := outageFrom <= deliveries && deliveries < outageTo
		if job != bad && !isDown {
			done[job]++
			return kgo.AckAccept
		}

		if r.DeliveryCount() == attempts {
			dead[job] = true
		}
		if job == bad {
			return 0
		}
		return kgo.AckRelease
	}
	settled := func() bool { return len(done)+len(dead) == jobs }
	workUntil(c.User, settled, work)
	letters := len(dead)
	c.Await("share-groups describe workers", fmt.Sprintf("Waiting: 0. In flight: 0. Dead-lettered: %d (to replay: %[1]d). Dropped: 0.", letters))

	// A replay that lacks a right sends nothing, and passes over nothing.
	c.Run("configs alter --user ann --add-config SCRAM-SHA-512=[password=secret]")
	c.Run("acls add --allow-principal User:ann --operation Read --operation DescribeConfigs " +
		"--group workers --group workers.replay --topic jobs --topic dlq.workers")
	c.Login("ann", "secret").Await("share-groups replay workers", "Cannot write to topic jobs")

	outageTo = 0
	clear(dead)
	c.Succeeds("share-groups replay workers --dry-run", fmt.Sprintf("would send %d dead", letters))
	c.Succeeds("share-groups replay workers", fmt.Sprintf("Sent %d dead", letters), "other groups will see them too")
	c.Succeeds("share-groups replay workers", "no dead letters to replay")
	workUntil(c.User, settled, work)

	for job, runs := range done {
		if runs != 1 {
			t.Errorf("runs of job %s = %d, want 1", job, runs)
		}
	}
	c.Await("share-groups describe workers", "Waiting: 0. In flight: 0.", "(to replay: 1). Dropped: 0.")
	fixture.Equal(t, c.Read("dlq.workers", 0)[letters:], fmt.Sprintf("%d:key=%s", letters, bad))
}

// headers takes NAME=VALUE. A name that begins with a dot is that of a dead letter's header.
func headers(pairs ...string) (all []kgo.RecordHeader) {
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		if name[0] == '.' {
			name = "__dlq.errors" + name
		}
		all = append(all, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return all
}

func TestAReplaySendsOnlyCopiesAndOnlyToTheGroupsTopics(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...))
	c.CreateTopic("payments", 1)
	c.CreateTopic("jobs", 1, "cleanup.policy=compact", "max.message.bytes=2000")
	c.Succeeds("share-groups create workers --topic jobs", "topic jobs is compacted")
	configure(t, c.Bootstrap, "workers", longLock)

	forged := headers(".topic=payments", "trace=7", ".group=others", ".partition=9", ".copy.omitted=yes")
	c.SendRecords(c.Client(),
		&kgo.Record{Topic: "jobs", Key: []byte("forged"), Value: []byte("v"), Headers: forged},
		&kgo.Record{Topic: "jobs", Key: []byte("empty"), Value: []byte{}},
		&kgo.Record{Topic: "jobs", Key: []byte("null")})
	c.Run("console-share-consumer jobs --group workers --reject --max-messages 3")
	c.Await("share-groups describe workers", "to replay: 3")

	letter := func(key string, value []byte, more ...string) *kgo.Record {
		pairs := append([]string{".topic=jobs", ".partition=0", ".offset=0", ".group=workers"}, more...)
		return &kgo.Record{Topic: "dlq.workers", Key: []byte(key), Value: value, Headers: headers(pairs...)}
	}
	c.SendRecords(c.Client(),
		letter("foreign", []byte("v"), ".topic=payments"),
		letter("omitted", nil, ".copy.omitted=too large"),
		letter("malformed", []byte("v"), ".partition=-1"),
		letter("large", noise(3000)),
		letter("other", []byte("v"), ".group=others"),
		letter("last", []byte("v")))

	c.Fails("share-groups replay workers", "compacted", "--yes")
	c.Succeeds("share-groups replay workers --dry-run", "would send 4 dead letters")
	expect(t, fmt.Sprint(c.Committed("workers.replay", "dlq.workers", 0)), "-1")

	c.Fails("share-groups replay workers --yes", "Sent 3 dead letters", "1 dead letter of other groups", "5 dead letters cannot be sent",
		"Offset 2 of dlq.workers-0 is not sent: it has no copy", `does not read its topic "payments"`, "topic jobs rejects it")
	c.Succeeds("share-groups replay workers", "no dead letters to replay")

	var got []string
	for _, r := range (queue{t: t, addr: c.Bootstrap}).letters("jobs", 6)[3:] {
		got = append(got, fmt.Sprintf("%s=%s null:%t %s", r.Key, r.Value, r.Value == nil, r.Headers))
	}
	fixture.Equal(t, got, "forged=v null:false [{trace 7}]", "empty= null:false []", "last=v null:false []")
	expect(t, fmt.Sprint(c.Bounds("payments", 0)), "0 0 <nil>")
	expect(t, fmt.Sprint(c.Bounds("dlq.workers", 0)), "0 9 <nil>")

	if expiry := commitExpiry(c.User, "workers.replay"); expiry.Before(time.Now().AddDate(10, 0, 0)) {
		t.Errorf("expiry of the replay's progress = %v, want decades from now", expiry)
	}
}

// commitExpiry returns the expiry time that is stored with a group's first commit.
func commitExpiry(u fixture.User, group string) time.Time {
	client, ctx := u.Client(kgo.ConsumeTopics("__consumer_offsets")), u.Context()
	for {
		fixture.Check(u.T(), ctx.Err())
		for _, r := range client.PollFetches(ctx).Records() {
			var key kmsg.OffsetCommitKey
			if key.ReadFrom(r.Key) != nil || key.Group != group {
				continue
			}
			var value kmsg.OffsetCommitValue
			fixture.Check(u.T(), value.ReadFrom(r.Value))
			return time.UnixMilli(value.ExpireTimestamp)
		}
	}
}

// onProduce is called for each record before a client sends it.
type onProduce func()

func (f onProduce) OnProduceRecordBuffered(*kgo.Record) { f() }

func TestInterruptedAndConcurrentReplaysSendNoLetterTwice(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...))
	c.CreateTopic("dlq.workers", 2)
	c.Run("share-groups create workers --topic jobs")
	configure(t, c.Bootstrap, "workers", longLock)
	addLetter := func(partition int32, value string) {
		origin := headers(".topic=jobs", ".partition=0", ".offset=0", ".group=workers")
		c.SendRecords(c.Client(), &kgo.Record{Topic: "dlq.workers", Partition: partition, Value: []byte(value), Headers: origin})
	}
	plan := func(options ...kgo.Opt) *queues.Replay {
		return must(queues.PlanReplay(c.Context(), c.Client(append(queues.ClientOptions(), options...)...), "workers", nil, patience))(t)
	}
	addLetter(0, "a")
	addLetter(1, "b")
	outdated := plan()

	// While its first letter is in flight, a replay keeps another out, and is interrupted.
	ctx, interrupt := context.WithCancel(c.Context())
	defer interrupt()
	first := plan(kgo.WithHooks(onProduce(func() {
		c.Fails("share-groups replay workers", "another replay is running")
		interrupt()
	})))
	if _, err := first.Run(ctx, c.Context()); !errors.Is(err, context.Canceled) {
		t.Errorf("error of the interrupted replay = %v, want %v", err, context.Canceled)
	}
	expect(t, fmt.Sprint(c.Committed("workers.replay", "dlq.workers", 0), c.Committed("workers.replay", "dlq.workers", 1)), "1 0")

	// The progress is now beyond the end offsets of the outdated plan.
	addLetter(1, "c")
	c.Succeeds("share-groups replay workers", "Sent 2 dead letters")
	must(outdated.Run(c.Context(), c.Context()))(t)
	c.Succeeds("share-groups replay workers", "no dead letters to replay")
	fixture.Equal(t, c.Read("jobs", 0), "0:=a", "1:=b", "2:=c")
}

//tier:release runs a cluster for a rarer case
func TestADeniedReplayDoesNotRetry(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1, fixture.With("offsets.topic.num.partitions=2"))
	c.Run("share-groups create workers --topic jobs")
	c.Run("configs alter --user ann --add-config SCRAM-SHA-512=[password=secret]")
	ann := c.Login("ann", "secret")

	// A replay that retried would outlast the test's patience.
	for _, step := range []struct{ failure, grant string }{
		{"Cannot describe group workers", "--operation Describe --operation DescribeConfigs --group workers --topic jobs"},
		{"Cannot read topic dlq.workers", "--operation Read --topic dlq.workers"},
		{"Cannot read the progress in group workers.replay", "--operation Read --group workers.replay"},
	} {
		ann.Await("share-groups replay workers --timeout 1h", step.failure)
		c.Run("acls add --allow-principal User:ann " + step.grant)
	}
	ann.Await("share-groups replay workers", "no dead letters to replay")
}

//tier:release runs a cluster for a rarer case
func TestAJobThatFitsOnlyWithCompressionIsReplayed(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...))
	c.Run("share-groups create workers --topic jobs")
	configure(t, c.Bootstrap, "workers", longLock)

	near, far := bytes.Repeat([]byte("a long job"), 140_000), bytes.Repeat(noise(200_000), 7)
	jobs := [][]byte{near, near, near, far} // gzip does not find the repetitions of the last
	for i, codec := range []record.Codec{record.Gzip, record.Snappy, record.LZ4, record.Zstd} {
		batch := record.NewBuilder(record.BatchOptions{LeaderEpoch: record.NoLeaderEpoch, Codec: codec})
		batch.Append(time.Now().UnixMilli(), nil, jobs[i])
		response := raw.Ask[*kmsg.ProduceResponse](t, c.Bootstrap, raw.ProduceRequest(9, -1, "jobs", 0, must(batch.Build())(t)))
		expect(t, fmt.Sprint(response.Topics[0].Partitions[0].ErrorCode), "0")
	}
	rejected := 0
	workUntil(c.User, func() bool { return rejected == len(jobs) }, func(*kgo.Record) kgo.AckStatus {
		rejected++
		return kgo.AckReject
	})
	c.Await("share-groups describe workers", "(to replay: 4). Dropped: 0.")

	c.Succeeds("share-groups replay workers", "Sent 4 dead letters")
	for i, r := range (queue{t: t, addr: c.Bootstrap}).letters("jobs", 2*len(jobs))[len(jobs):] {
		if !bytes.Equal(r.Value, jobs[i]) {
			t.Errorf("replayed job %d has %d bytes that differ from the original, want the same %d", i, len(r.Value), len(jobs[i]))
		}
	}
}
