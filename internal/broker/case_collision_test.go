package broker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/creation"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/znode"
	"barnabas/test/support/caseless"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// startCaseless starts brokers of which the first has a disk that ignores case.
func startCaseless(t *testing.T, brokers int) (*cluster, vfs.FS) {
	disks := []vfs.FS{caseless.FS{FS: vfs.NewMem()}, vfs.NewMem()}
	settings := map[string]string{"min.insync.replicas": "1", "controlled.shutdown.retry.backoff.ms": "10"}
	return startCluster(t, brokers, settings, func(i int, o *Options) { o.FS = disks[i] }), disks[0]
}

func TestADiskThatIgnoresCaseRejectsASecondSpelling(t *testing.T) {
	c, _ := startCaseless(t, 1)
	ctx, admin, creator := t.Context(), kadm.NewClient(c.client()), c.brokers[0].api.Creator
	c.makeTopic("Orders", 1)

	requested := func(results kadm.CreateTopicResponses, err error) error {
		return errors.Join(err, results["orders"].Err, errors.New(results["orders"].ErrMessage))
	}
	_, copyErr := creator.PlanCopy(ctx, "orders", 1, 1, 1, nil)
	_, ensureErr := creator.EnsureTopic(ctx, creation.TopicSpec{Name: "orders", Partitions: 1, Replicas: 1})
	for way, err := range map[string]error{
		"CreateTopics":      requested(admin.CreateTopics(ctx, 1, 1, nil, "orders")),
		"validate_only":     requested(admin.ValidateCreateTopics(ctx, 1, 1, nil, "orders")),
		"a link or restore": copyErr,
		"a property":        ensureErr,
		"barnabastest":      c.brokers[0].CreateTopic(ctx, controller.NewTopic{Name: "orders", Assignment: [][]int32{{1}}}),
	} {
		const want = "Topic 'orders' collides with existing topic 'Orders': the names differ only in case"
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: error = %v, want %q", way, err, want)
		}
	}
	if codes, _ := creator.CreateForMetadata(ctx, []string{"orders"}, nil); codes[0] != wire.InvalidTopicException {
		t.Errorf("automatic creation = %v, want %v", codes[0], wire.InvalidTopicException)
	}

	// Of two new spellings one is created, whether they come in one request or at once.
	results, err := admin.CreateTopics(ctx, 1, 1, nil, "Pair", "pair")
	if err != nil || results["Pair"].Err != nil || !errors.Is(results["pair"].Err, kerr.InvalidTopicException) {
		t.Errorf("one request = %v, %v, want only the second rejected", results, err)
	}
	var producers sync.WaitGroup
	for _, name := range []string{"Race", "race", "RACE"} {
		producers.Go(func() { creator.CreateAutomatically(ctx, []string{name}) })
	}
	producers.Wait()
	if names, err := creator.StoredNames(ctx)(); err != nil || len(names) != 3 {
		t.Errorf("topics = %v, %v, want one spelling each of three names", names, err)
	}

	// A misspelled topic can be replaced at once.
	if _, err := admin.DeleteTopic(ctx, "Orders"); err != nil {
		t.Fatal(err)
	}
	if codes, ready := creator.CreateForMetadata(ctx, []string{"orders"}, nil); codes[0] != wire.LeaderNotAvailable {
		t.Errorf("creation after the deletion = %v, ready %v, want %v", codes[0], ready, wire.LeaderNotAvailable)
	}
}

func TestADiskThatTellsCaseApartAcceptsBothSpellings(t *testing.T) {
	c := startCluster(t, 1, nil, func(_ int, o *Options) { o.FS = vfs.NewMem() })
	for _, topic := range []string{"Orders", "orders"} {
		c.makeTopic(topic, 1)
		c.inSync(topic, 1, 1)
	}
}

func TestRemovingASecondSpellingLeavesTheFirstAlone(t *testing.T) {
	c, disk := startCaseless(t, 2)
	ctx, zk := t.Context(), c.admin()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c.makeTopic("t", 1)
	c.inSync("t", 1, 2)
	c.produceBatches(3)
	id := c.brokers[0].metadata.Topic("t").ID

	// The other broker's disk tells case apart. Partition 1 collides with nothing.
	create := func(replicas ...int32) {
		t.Helper()
		check(c.brokers[1].CreateTopic(ctx, controller.NewTopic{Name: "T", Assignment: [][]int32{replicas, {1}}}))
		until(t, "T-0 is offline on broker 1", func() bool { return c.brokers[1].metadata.Offline(wire.TopicPartition{Topic: "T"}, 1) })
	}
	requestDeletion := func() {
		t.Helper()
		_, err := kadm.NewClient(c.client()).DeleteTopic(ctx, "T")
		check(err)
	}
	expectOnlyFirst := func(after string) {
		t.Helper()
		until(t, "T is deleted "+after, func() bool {
			_, queued, err := zk.Exists(ctx, znode.DeleteTopicPath("T"))
			return err == nil && !queued
		})

		entries, err := disk.ReadDir(c.dirs[0])
		check(err)
		var names []string
		for _, e := range entries {
			if strings.HasPrefix(strings.ToLower(e.Name()), "t-0") || e.Name() == "T-1" {
				names = append(names, e.Name())
			}
		}
		log, ok := c.brokers[0].storage.Log(wire.TopicPartition{Topic: "t"})
		if !slices.Equal(names, []string{"t-0"}) || !ok || log.EndOffset() != 3 || log.TopicID() != id {
			t.Fatalf("%s: directories = %v, want only t-0 with its id and 3 records", after, names)
		}
	}

	create(1)
	requestDeletion()
	expectOnlyFirst("at once")

	create(1)
	c.stop(0)
	c.start(0)
	until(t, "broker 1 has T-1 again", func() bool {
		return c.brokers[0].replicas.Partition(wire.TopicPartition{Topic: "T", Partition: 1}) != nil
	})
	requestDeletion()
	expectOnlyFirst("after a restart")

	// Release 0.9.0 leaves such a request pending, and the next controller takes it up.
	create(1)
	c.stop(0)
	c.stop(1)
	_, _, err := zk.CreateRecursive(ctx, znode.DeleteTopicPath("T"), nil, 0)
	check(err)
	c.start(0)
	c.start(1)
	expectOnlyFirst("by a new controller")

	c.inSync("t", 1, 2)
	create(2, 1)
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign("T", 0, []int32{2})
	moved, err := kadm.NewClient(c.client()).AlterPartitionAssignments(ctx, move)
	check(errors.Join(err, moved.Error()))
	until(t, "T-0 has left broker 1", func() bool {
		p := c.brokers[0].metadata.Partition("T", 0)
		return p != nil && slices.Equal(p.Replicas, []int32{2})
	})
	requestDeletion()
	expectOnlyFirst("after a reassignment")
}
