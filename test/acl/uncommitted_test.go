package acl

import (
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/test/raw"
	"barnabas/test/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOnlyBrokersReadAboveTheHighWatermark(t *testing.T) {
	t.Parallel()
	users := []string{"reader", "peer"}
	leader, process := startBarnabas(t, 1, users)
	_, follower := startBarnabas(t, 2, users, "zookeeper.connect="+process.Keeper)
	real.Until(t, deadline, "two brokers", func() bool {
		return len(raw.Do[*kmsg.MetadataResponse](leader.admin, &kmsg.MetadataRequest{Version: 1}).Brokers) == 2
	})
	succeed(t, leader.admin, request(t, kmsg.CreateTopics, 4, `{"TimeoutMillis":60000,"Topics":[{"Topic":"t","NumPartitions":-1,"ReplicationFactor":-1,
		"ReplicaAssignment":[{"Replicas":[1,2]}],"Configs":[{"Name":"min.insync.replicas","Value":"2"}]}]}`))
	leader.grant(t, allow("reader", acl.Read, acl.Topic, "t"), allow("peer", acl.ClusterAction, acl.Cluster, acl.ClusterName))
	follower.Stop() // below min.insync.replicas, the high watermark stays
	write := produce(7, "t", 10)
	write.Acks = 1
	real.Until(t, deadline, "a record", func() bool { return succeeded(raw.Do[kmsg.Response](leader.admin, write)) })

	part := kmsg.NewFetchRequestTopicPartition()
	part.PartitionMaxBytes = 1 << 20
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version, fetch.ReplicaID = 12, -2
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	fetch.UnknownTags.Set(wire.UncommittedTag, nil)
	for _, user := range users {
		c := leader.login(t, user)
		var got *kmsg.FetchResponse
		real.Until(t, deadline, "the ACL of "+user, func() bool {
			got = raw.Do[*kmsg.FetchResponse](c, fetch)
			return succeeded(got)
		})
		if p := got.Topics[0].Partitions[0]; p.HighWatermark != 0 || (len(p.RecordBatches) > 0) != (user == "peer") {
			t.Errorf("%s reads %d bytes; high watermark %d", user, len(p.RecordBatches), p.HighWatermark)
		}
	}
}
