//go:build bench

package bench

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	featurePartitions = 48
	featureWorkers    = 4
	smallBatchBytes   = 16 << 10
)

var featureRows = []fsyncRow{
	{name: "franz-go", prepare: (*contender).smallBatches},
	{name: "produce", prepare: (*contender).produceCommand},
	{name: "proxy", prepare: (*contender).proxyRequests},
	{name: "offset-commits", prepare: (*contender).offsetCommits},
	{name: "queue", prepare: (*contender).queueJobs},
	{name: "exec/spread", slow: true, prepare: func(c *contender) func() []figure { return c.execJobs(3) }},
	{name: "exec/one-broker", slow: true, prepare: func(c *contender) func() []figure { return c.execJobs(1) }},
	{name: "transactions", prepare: (*contender).transactions},
	{name: "restore", noKafka: true, prepare: (*contender).restore},
	{name: "link", noKafka: true, prepare: (*contender).link},
}

// shareSteps has featureWorkers goroutines take n steps in all.
func (c *contender) shareSteps(n int, step func(worker int) error) {
	var taken atomic.Int64
	var running sync.WaitGroup
	failures := make([]error, featureWorkers)
	for worker := range featureWorkers {
		running.Go(func() {
			for failures[worker] == nil && taken.Add(1) <= int64(n) {
				failures[worker] = step(worker)
			}
		})
	}
	running.Wait()
	fixture.Check(c.t, errors.Join(failures...))
}

func (c *contender) smallBatches() func() []figure {
	topic := c.topic(featurePartitions)
	await := c.expectRecords(topic)
	client := c.producer(c.cluster().User, kgo.ProducerBatchMaxBytes(smallBatchBytes))

	return c.sized("records", featurePartitions, func(n int) usage {
		records := n * featurePartitions
		send := func() { sendInTurn(c.cluster().User, client, topic, featurePartitions, records, 1024) }
		return c.measure(send, func() { await(records) })
	})
}

func (c *contender) produceCommand() func() []figure {
	const lines = 1000 // in a step
	topic := c.topic(featurePartitions)
	await := c.expectRecords(topic)

	return c.sized("records", lines, func(n int) usage {
		cmd := c.cluster().Command("produce " + topic)
		cmd.Stdin = strings.NewReader(strings.Repeat(strings.Repeat("x", 100)+"\n", n*lines))
		return c.measure(func() { real.Run(c.t, roundLimit, cmd) }, func() { await(n * lines) })
	})
}

func (c *contender) proxyRequests() func() []figure {
	const perRequest = 10
	topic := c.topic(featurePartitions)
	await := c.expectRecords(topic)
	proxy := startRESTProxy(c.t, c.cluster().Bootstrap)
	proxy.client.Timeout = roundLimit
	c.afterRow = append(c.afterRow, proxy.Kill)

	body := restBody(perRequest, kibibyteValue)
	post := func(int) error {
		if status := proxy.post(c.t, topic, body); status != http.StatusOK {
			return fmt.Errorf("status = %d, want 200", status)
		}
		return nil
	}
	return c.sized("records", perRequest, func(n int) usage {
		return c.measure(func() { c.shareSteps(n, post) }, func() { await(n * perRequest) })
	})
}

func (c *contender) offsetCommits() func() []figure {
	topic := c.topic(1)
	var admins []*kadm.Client
	for range featureWorkers {
		admins = append(admins, kadm.NewClient(c.producer(c.cluster().User)))
	}

	var offset atomic.Int64
	commit := func(worker int) error {
		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, offset.Add(1), -1)
		return admins[worker].CommitAllOffsets(c.t.Context(), fmt.Sprint("group-", worker), offsets)
	}
	for worker := range featureWorkers {
		c.cluster().Eventually(func() error { return commit(worker) }) // the coordinators load
	}
	return c.sized("commits", 1, func(n int) usage { return c.measure(func() { c.shareSteps(n, commit) }) })
}

// createQueue creates a topic, which the share group of the same name reads from its start.
func (c *contender) createQueue(name string, partitions int) {
	cluster := c.cluster()
	spread(cluster, name, partitions)

	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}
	response, err := request.RequestWith(cluster.Context(), cluster.SharedAdmin().Raw)
	fixture.Check(c.t, err)
	fixture.Check(c.t, kerr.ErrorForCode(response.Resources[0].ErrorCode))
}

// execJobs has one worker run a command for each job. Each broker leads a partition of the queue, but only some have jobs.
func (c *contender) execJobs(brokersWithJobs int) func() []figure {
	const jobs = 300
	name := fmt.Sprint("exec-", brokersWithJobs)
	cluster := c.cluster()
	c.createQueue(name, len(cluster.Nodes))
	publisher := c.producer(cluster.User)

	round := func(n int) usage {
		sendInTurn(cluster.User, publisher, name, brokersWithJobs, n, 100)
		worker := cluster.Command(fmt.Sprintf("console-share-consumer %s --group %[1]s --max-messages %d --exec true", name, n))
		return c.measure(func() { real.Run(c.t, roundLimit, worker) })
	}
	round(brokersWithJobs) // the coordinators load
	return func() []figure { return round(jobs).rate(jobs, "jobs") }
}

// queueJobs publishes some jobs, and has a member of a share group take and acknowledge them, in turns.
func (c *contender) queueJobs() func() []figure {
	const name, jobs = "jobs", 100
	cluster := c.cluster()
	c.createQueue(name, 1)

	// Acknowledgements wait for the fetch in flight, hence the short wait.
	var rejected atomic.Bool
	publisher := c.producer(cluster.User)
	worker := c.producer(cluster.User, kgo.ShareGroup(name), kgo.ConsumeTopics(name), kgo.FetchMaxWait(10*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			rejected.CompareAndSwap(false, results.Error() != nil)
		}))

	turn := func() {
		ctx := cluster.Context()
		sendInTurn(cluster.User, publisher, name, 1, jobs, 100)
		for left := jobs; left > 0; {
			fetches := worker.PollFetches(ctx)
			fixture.Check(c.t, fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckAccept) })
			left -= fetches.NumRecords()
		}
		fixture.Check(c.t, worker.FlushAcks(ctx))
		if rejected.Load() {
			c.t.Fatal("the broker rejected the acknowledgement of a job")
		}
	}
	return c.sized("jobs", jobs, func(n int) usage {
		return c.measure(func() {
			for range n {
				turn()
			}
		})
	})
}

func (c *contender) transactions() func() []figure {
	const partitions = 10
	topic := c.topic(partitions)
	await := c.expectRecords(topic)
	var clients []*kgo.Client
	for worker := range featureWorkers {
		clients = append(clients, c.producer(c.cluster().User, kgo.TransactionalID(fmt.Sprint("bench-", worker)), kgo.ProducerLinger(0)))
	}

	value := make([]byte, 1024)
	transact := func(worker int) error {
		var records []*kgo.Record
		for partition := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: value})
		}

		client := clients[worker]
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		if err := client.ProduceSync(c.t.Context(), records...).FirstErr(); err != nil {
			return err
		}
		return client.EndTransaction(c.t.Context(), kgo.TryCommit)
	}
	return c.sized("transactions", 1, func(n int) usage {
		return c.measure(func() { c.shareSteps(n, transact) }, func() { await(2 * n * partitions) }) // a record and a marker
	})
}

// startSource starts another cluster, without fsync, and creates one topic on all of its nodes.
func (c *contender) startSource(nodes int, topic string, properties ...string) *fixture.Cluster {
	source := fixture.Start(c.t, nodes, fixture.With(withoutFsync), fixture.With(properties...), c.withBinary)
	createTopics(source, controllerOf(source), []string{topic}, featurePartitions)
	settle(source, topic, featurePartitions)
	return source
}

// checkReplicated fails unless a topic that a feature has created has three replicas.
func (c *contender) checkReplicated(topic string) {
	settle(c.cluster(), topic, featurePartitions)
	topics, err := c.cluster().SharedAdmin().ListTopics(c.t.Context(), topic)
	fixture.Check(c.t, err)
	if replicas := topics[topic].Partitions.NumReplicas(); replicas != 3 {
		c.t.Fatalf("replicas of %s = %d, want 3", topic, replicas)
	}
}

// restore brings the same backup back under a new name in each round.
func (c *contender) restore() func() []figure {
	const topic, records = "saved", 1000 * featurePartitions
	store := []string{"backup.storage.root=" + c.t.TempDir(), "backup.encryption.secret=0123456789abcdef"}
	file := fixture.PropertiesFile(c.t, store...)
	source := c.startSource(3, topic, store...) // a restored topic has as many replicas as it had
	client := c.producer(source.User, kgo.ProducerBatchMaxBytes(smallBatchBytes))
	sendInTurn(source.User, client, topic, featurePartitions, records, 1024)
	source.Run("backup now")
	source.Kill(source.Nodes...)

	cluster := c.cluster()
	restores := 0
	return func() []figure {
		restores++
		restored := fmt.Sprint("restored-", restores)
		var command *real.Process
		u := c.measure(func() {
			command = real.Start(c.t, "restore", cluster.Command("restore --from "+file+" --topic "+topic+" --as "+restored))
			c.awaitRecords(cluster.SharedAdmin().Client, restored, records)
		})

		if status := command.Wait(roundLimit); status != 0 {
			c.t.Fatalf("exit status of restore = %d, want 0", status)
		}
		c.checkReplicated(restored)
		return u.rate(records, "records")
	}
}

// link writes to a source, and waits until the cluster shows the copies.
func (c *contender) link() func() []figure {
	const topic = "linked"
	cluster := c.cluster()
	source := c.startSource(1, topic)
	c.afterRow = append(c.afterRow, func() {
		cluster.Run("mirror pause --name source") // or it would retry during the later rows
		source.Kill(source.Nodes...)
	})
	cluster.Run("mirror create --name source --replication-factor 3 --topics " + topic + " --source " + source.Bootstrap)
	c.checkReplicated(topic)

	await := c.expectRecords(topic)
	client := c.producer(source.User, kgo.ProducerBatchMaxBytes(smallBatchBytes))
	return c.sized("records", featurePartitions, func(n int) usage {
		return c.measure(func() {
			sendInTurn(source.User, client, topic, featurePartitions, n*featurePartitions, 1024)
			await(n * featurePartitions)
		})
	})
}
