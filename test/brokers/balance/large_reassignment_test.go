//go:build interop

package balance

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

//tier:release fills a znode
func TestAReassignmentThatOutgrowsItsZnodeIsRejected(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)

	// Replicas on absent brokers fill half of the znode without a single log. A move lists each of them twice.
	var absent []int32
	for i := range int32(100) {
		absent = append(absent, 1_000_000_000+i)
	}
	topic := znode.Topic{ID: wire.NewUUID(), Partitions: map[int32]znode.Assignment{}}
	var moves kadm.AlterPartitionAssignmentsReq
	for index := range int32(500) {
		topic.Partitions[index] = znode.Assignment{Replicas: absent}
		moves.Assign("wide", index, []int32{1})
	}
	_, _, err := c.Session().Create(t.Context(), znode.TopicPath("wide"), topic.Encode(), zookeeper.Persistent)
	fixture.Check(t, err)

	admin := kadm.NewClient(c.Client(kgo.RequestTimeoutOverhead(time.Minute)))
	var result kadm.AlterPartitionAssignmentsResponse
	real.Until(t, patience, "the controller to know the topic", func() bool {
		results, err := admin.AlterPartitionAssignments(c.Context(), moves)
		result = results["wide"][0]
		return err == nil && !errors.Is(result.Err, kerr.UnknownTopicOrPartition)
	})

	if !errors.Is(result.Err, kerr.InvalidReplicaAssignment) || !strings.Contains(result.ErrMessage, "jute.maxbuffer") {
		t.Errorf("result = %v (%s), want INVALID_REPLICA_ASSIGNMENT that names jute.maxbuffer", result.Err, result.ErrMessage)
	}
	if stored := c.Znode(znode.TopicPath("wide")); !bytes.Equal(stored, topic.Encode()) {
		t.Errorf("the topic's znode has changed to %.200s, want it as it was", stored)
	}
}
