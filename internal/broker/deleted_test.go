package broker

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestMissedTopicDeletionIsNoticed(t *testing.T) {
	c := startCluster(t, 1, nil)
	zk, b := c.admin(), c.brokers[0]
	c.makeTopic("kept", 1)
	for topic, trigger := range map[string]string{"new-registration": znode.BrokerPath(1), "new-controller": znode.ControllerPath} {
		c.makeTopic(topic, 1)
		tp := wire.TopicPartition{Topic: topic}
		for _, path := range []string{znode.StatePath(topic, 0), znode.PartitionPath(topic, 0), znode.PartitionsPath(topic), znode.TopicPath(topic), trigger} {
			if err := zk.Delete(t.Context(), path, -1); err != nil {
				t.Fatal(err)
			}
		}
		until(t, topic+" is dropped", func() bool { return b.metadata.Topic(topic) == nil && b.replicas.Partition(tp) == nil })
		if _, ok := b.storage.Log(tp); !ok {
			t.Errorf("the log of %s was deleted", tp)
		}
	}
	if b.metadata.Topic("kept") == nil || b.replicas.Partition(wire.TopicPartition{Topic: "kept"}) == nil {
		t.Error("an existing topic was dropped")
	}
}

func TestTopicDeletedWhileABrokerIsDown(t *testing.T) {
	for _, then := range []string{"nothing", "re-created", "log without id", "rebuilt with its id", "record lost"} {
		t.Run(then, func(t *testing.T) {
			c := startRestartable(t, 2)
			ctx, zk, tp := t.Context(), c.admin(), wire.TopicPartition{Topic: "t"}
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			c.makeTopic("t", 1)
			c.inSync("t", 1, 2)
			c.produceBatches(1)
			id := c.brokers[1].replicas.Partition(tp).Log().TopicID()
			assignment, _, err := zk.Get(ctx, znode.TopicPath("t"))
			check(err)
			c.stop(1)
			_, err = kadm.NewClient(c.client()).DeleteTopic(ctx, "t")
			check(err)
			absent := func(path string) func() bool {
				return func() bool { _, ok, err := zk.Exists(ctx, path); return err == nil && !ok }
			}
			until(t, "the deletion completes", absent(znode.DeleteTopicPath("t")))
			record := znode.DeletedReplicasPath(2) + "/" + id.String()
			if then == "record lost" { // as with a controller of an earlier release
				check(zk.Delete(ctx, record, zookeeper.AnyVersion))
			}
			withoutID := then == "log without id"
			if withoutID {
				check(os.Remove(filepath.Join(c.dirs[1], "t-0", "partition.metadata")))
				check(os.RemoveAll(filepath.Join(c.dirs[1], "t-0", "barnabas.manifest")))
			}
			if then != "nothing" {
				if then != "rebuilt with its id" {
					assignment = bytes.Replace(assignment, []byte(id.String()), []byte(wire.NewUUID().String()), 1)
				}
				_, _, err = zk.Create(ctx, znode.TopicPath("t"), assignment, zookeeper.Persistent)
				check(err)
			}
			c.start(1)
			until(t, "the record is removed", absent(record))
			switch then {
			case "nothing":
				if _, ok := c.brokers[1].storage.Log(tp); ok {
					t.Error("the log of the deleted topic was kept, want it removed")
				}
			case "rebuilt with its id":
				if deleted, _ := filepath.Glob(filepath.Join(c.dirs[1], "*-delete")); len(deleted) > 0 {
					t.Errorf("directories marked for deletion = %v, want none for a rebuilt topic", deleted)
				}
			default:
				c.inSync("t", 1, 2)
				if strays, _ := filepath.Glob(filepath.Join(c.dirs[1], "t.*.stray-0")); (len(strays) == 1) != (then == "record lost" || withoutID) {
					t.Errorf("set aside: %v", strays)
				}
			}
		})
	}
}
