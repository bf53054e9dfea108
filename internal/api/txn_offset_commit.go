package api

import (
	"time"

	"barnabas/internal/coordinator"
	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/service/transactions"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 28, Name: "TxnOffsetCommit", Min: 0, Max: 6, MaxFrame: 16 << 20, Expansion: 24,
	Versions: []string{
		"commits offsets within a transaction (KIP-98)",
		"throttling starts after the response (KIP-219)",
		"leader epochs (KIP-320)",
		"flexible encoding; member id and generation, to fence zombies (KIP-447)",
		"TRANSACTION_ABORTABLE (KIP-890)",
		"adds the group's offsets to the transaction (KIP-890)",
		"topic ids; errors of the consumer protocol (KIP-1319)",
	},
	Access: needs(acl.Write, acl.TransactionalID).and(acl.Read, acl.Group).and(acl.Read, acl.Topic),
	Handle: handleTxnOffsetCommit,
})

func handleTxnOffsetCommit(b *Broker, q *Request) {
	in := new(kmsg.TxnOffsetCommitRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}

	c := &groups.Commit{Group: in.Group, Member: in.MemberID, Instance: in.InstanceID, Generation: in.Generation, Version: q.Version}
	c.Producer = &coordinator.Producer{ID: in.ProducerID, Epoch: in.ProducerEpoch}
	denied := wire.None
	if !b.allows(q, acl.Write, acl.TransactionalID, in.TransactionalID) {
		denied = wire.TransactionalIDAuthorizationFailed
	} else if !b.allowsConsumer(q, in.Group) {
		denied = wire.GroupAuthorizationFailed
	} else if b.Partitions.AwaitsTopics() {
		denied = wire.CoordinatorLoadInProgress
	}

	now := b.stampCommit(q, denied)
	valid := false
	for _, t := range in.Topics {
		var code wire.Code
		t.Topic, code = b.committedTopic(q, denied, q.Version >= 6, t.Topic, t.TopicID)
		for _, p := range t.Partitions {
			o := groups.CommitOffset{Topic: t.Topic, TopicID: t.TopicID, Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Time: now, Expire: -1}
			if p.Metadata != nil {
				o.Metadata = *p.Metadata
			}
			if o.Code = code; code == wire.None {
				o.CheckedID, o.Code = b.findCommitted(&o)
			}
			valid = valid || o.Code == wire.None
			c.Offsets = append(c.Offsets, o)
		}
	}

	reply := func() {
		r := kmsg.NewPtrTxnOffsetCommitResponse()
		index := map[topicKey]int{}
		eachCommitted(c, func(o *groups.CommitOffset) {
			at, ok := index[topicKey{o.Topic, o.TopicID}]
			if !ok {
				at = len(r.Topics)
				index[topicKey{o.Topic, o.TopicID}] = at
				r.Topics = append(r.Topics, kmsg.TxnOffsetCommitResponseTopic{Topic: o.Topic, TopicID: o.TopicID})
			}
			r.Topics[at].Partitions = append(r.Topics[at].Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{Partition: o.Partition, ErrorCode: int16(o.Code)})
		})
		q.Reply(r)
	}

	if !valid {
		reply()
		return
	}

	from := laterCall(q, func(any) { reply() }, func(code wire.Code) {
		if code == wire.CoordinatorLoadInProgress && q.Version < 2 { // which older clients do not expect
			code = wire.CoordinatorNotAvailable
		}
		c.Fail(code)
		reply()
	})

	if partition, ok := b.Coordinators.GroupPartition(in.Group); ok {
		// Without a replica of that partition, the verification asks for a retry, which a client sends to the same broker.
		if leads, _ := b.Groups.Leads(partition); !leads {
			from.Fail(wire.NotCoordinator)
			return
		}

		v := []transactions.Verdict{{Topic: topicname.Offsets, Partition: partition}}
		b.Verifier.Verify(in.TransactionalID, *c.Producer, v, q.Version >= 5)
		if code := codeForCommitter(v[0].Code, q.Version >= 4); code != wire.None {
			from.Fail(code)
			return
		}
		c.Verified = v[0].Since
	}

	b.Coordinators.AtGroup(in.Group, from, func(m *groups.Machine, now time.Time, out *coordinator.Effects) { m.Commit(c, from, now, out) })
}

// codeForCommitter adapts a verification error for TxnOffsetCommit
// (GroupMetadataManager.maybeConvertOffsetCommitError).
func codeForCommitter(code wire.Code, abortable bool) wire.Code {
	switch code {
	case wire.NetworkException, wire.ConcurrentTransactions:
		return wire.CoordinatorLoadInProgress // every client retries this
	case wire.TransactionAbortable:
		if !abortable {
			return wire.InvalidTxnState
		}
	case wire.ProducerFenced:
		return wire.InvalidProducerEpoch
	}
	return code
}
