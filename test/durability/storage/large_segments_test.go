//go:build interop

package storage

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

const rollByRetention = "log.roll.by.retention.enable=true"

// onSmallDisk starts one broker whose logs have 200 MiB.
func onSmallDisk(t *testing.T, properties ...string) *fixture.Cluster {
	disk := t.TempDir()
	if _, errOut, err := real.Try(t, time.Minute, exec.Command("mount", "-t", "tmpfs", "-o", "size=200m", "tmpfs", disk)); err != nil {
		t.Skip("no tmpfs can be mounted here: ", errOut)
	}
	t.Cleanup(func() { fixture.Check(t, exec.Command("umount", disk).Run()) })
	return fixture.StartOn(t, fixture.Embedded, 1, fixture.InDir(disk), fixture.With(properties...))
}

func bulkProducer(c *fixture.Cluster, options ...kgo.Opt) *kgo.Client {
	return c.Client(append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
}

// bulk returns records of half a MiB, which go to the first partitions in turn.
func bulk(topic string, partitions, mib int) (records []*kgo.Record) {
	value := make([]byte, 512<<10)
	for i := range 2 * mib {
		records = append(records, &kgo.Record{Topic: topic, Partition: int32(i % partitions), Value: value})
	}
	return records
}

// awaitRoll waits until the active segment of the only broker is below the size of an early roll.
func awaitRoll(c *fixture.Cluster, topic string, partition int32) {
	c.Eventually(func() error {
		segments, err := filepath.Glob(filepath.Join(c.Node(1).Dir, fmt.Sprint(topic, "-", partition), "*.log"))
		if err != nil || len(segments) == 0 {
			return fmt.Errorf("%s-%d has no segment: %v", topic, partition, err)
		}

		active, err := os.Stat(slices.Max(segments))
		if err == nil && active.Size() >= 8<<20 {
			err = fmt.Errorf("size of the active segment of %s-%d = %d, want under 8 MiB", topic, partition, active.Size())
		}
		return err
	})
}

// awaitStart waits until retention has deleted the records below an offset.
func awaitStart(c *fixture.Cluster, topic string, partition int32, want int64) {
	c.Eventually(func() error {
		start, _, err := c.Bounds(topic, partition)
		if err == nil && start < want {
			err = fmt.Errorf("start of %s-%d = %d, want at least %d", topic, partition, start, want)
		}
		return err
	})
}

// awaitFirstCheck restarts the only broker, and waits until the retention check of its startup has run.
func awaitFirstCheck(c *fixture.Cluster) {
	c.Run("topics create expired -c retention.ms=1")
	c.Produce("expired", "old=")
	c.Roll(c.Node(1).Binary)
	awaitStart(c, "expired", 0, 1)
}

// The disk fills between two regular retention checks, so the property cannot prevent it.
//
//problem:causes segments-exceed-retention needs a small disk that records fill
func TestThePrintedRemedyFreesADiskThatLargeSegmentsHaveFilled(t *testing.T) {
	t.Parallel()
	for _, rolls := range []bool{false, true} {
		t.Run(fmt.Sprint("rolls by retention: ", rolls), func(t *testing.T) {
			c := onSmallDisk(t, fmt.Sprint("log.roll.by.retention.enable=", rolls), "log.initial.task.delay.ms=0")
			const warning = "is below its segment.bytes"
			created := c.Succeeds("topics create clicks --partitions 4 -c retention.bytes=20MiB")
			if rolls {
				fixture.Lacks(t, created, warning)
			} else {
				fixture.Contains(t, created, warning)
				c.Succeeds("topics alter clicks -c retention.bytes=21MiB", warning, "segment.bytes=5MiB")
			}
			fixture.Lacks(t, c.Succeeds("topics create orders -c retention.bytes=10GiB"), warning)
			c.Produce("orders", "order=")

			// A check during the writes would roll segments that are small enough to delete.
			awaitFirstCheck(c)
			producer := bulkProducer(c)
			for _, record := range bulk("clicks", 4, 200) { // the client retries those that do not fit until it is closed
				producer.Produce(t.Context(), record, nil)
			}
			status := c.Await("status", "disk-full (node 1)", "segments-exceed-retention (topic clicks)")
			producer.Close()
			c.Await("why clicks", "beyond the topic's retention", "barnabas topics empty clicks")
			fixture.Lacks(t, c.Output("why orders"), "beyond the topic's retention")

			commands := regexp.MustCompile(`(?m)^ *barnabas ((?:configs set|topics empty) .*) --bootstrap-server`).FindAllStringSubmatch(status, -1)
			if len(commands) != 2 {
				t.Fatalf("status prints %d commands, want 2:\n%s", len(commands), status)
			}
			for _, command := range commands {
				fixture.Lacks(t, c.Succeeds(command[1]), warning)
			}

			// Now that the segments are small, more than the disk's size passes through.
			c.AwaitGone("status", "disk-full")
			c.SendRecords(bulkProducer(c), bulk("clicks", 4, 210)...)
			fixture.Equal(t, c.Read("orders", 0), "0:order=")
		})
	}
}

//tier:release writes many megabytes
func TestWritesGoOnWhereTheBrokerRollsByRetention(t *testing.T) {
	t.Parallel()
	c := onSmallDisk(t, rollByRetention, "log.initial.task.delay.ms=0", "log.retention.check.interval.ms=100", "log.segment.delete.delay.ms=0")
	c.Run("topics create clicks --partitions 4 -c retention.bytes=10MiB")

	// Each round gives a partition 10 MiB in 20 records. The retention and a segment are under three rounds.
	producer := bulkProducer(c)
	for round := range int64(6) {
		c.SendRecords(producer, bulk("clicks", 4, 40)...)
		for partition := range int32(4) {
			// Otherwise several rounds could pass between two checks, and end up in one segment.
			awaitRoll(c, "clicks", partition)
			awaitStart(c, "clicks", partition, 20*(round-2))
		}
	}
	present, _, _ := strings.Cut(c.Output("why clicks"), "Latest events") // which have the topic's configs
	fixture.Lacks(t, c.Output("status")+present, "retention")
}

func TestEarlySegmentsAwaitATransactionAndTheBackup(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, rollByRetention, "log.initial.task.delay.ms=0", "log.retention.check.interval.ms=5000",
		"backup.storage.root="+t.TempDir(), "backup.encryption.secret=0123456789abcdef", "backup.exclude.topics=open,plain")
	c.Run("topics create open saved plain -c retention.bytes=1MiB")

	transactor := bulkProducer(c, kgo.TransactionalID("slow"), kgo.TransactionTimeout(10*time.Minute))
	fixture.Check(t, transactor.BeginTransaction())
	c.SendRecords(transactor, bulk("open", 1, 9)...)
	producer := bulkProducer(c)
	c.SendRecords(producer, bulk("saved", 1, 9)...)
	c.SendRecords(producer, bulk("plain", 1, 9)...)

	// The topic plain shows when a check has deleted what nobody waits for.
	c.Eventually(func() error {
		c.SendRecords(transactor, bulk("open", 1, 1)[0])
		c.SendRecords(producer, bulk("saved", 1, 1)[0], bulk("plain", 1, 1)[0])
		if start, _, err := c.Bounds("plain", 0); err != nil || start == 0 {
			return fmt.Errorf("no segment of plain was deleted: %v", err)
		}
		return nil
	})
	c.Await("why open", "retention waits for a transaction that is open at offset 0")
	for _, topic := range []string{"open", "saved"} {
		if start, _, err := c.Bounds(topic, 0); err != nil || start != 0 {
			t.Errorf("start of %s = %d (%v), want 0", topic, start, err)
		}
	}

	fixture.Check(t, transactor.EndTransaction(context.Background(), kgo.TryCommit))
	awaitStart(c, "open", 0, 1)
}
