package api

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/security/acl"
	"barnabas/internal/storage"
)

var _ = register(API{
	Key: 23, Name: "OffsetForLeaderEpoch", Min: 0, Max: 4, Reuse: true,
	Versions: []string{
		"the end offset of a leader epoch (KIP-101)",
		"the epoch that was found (KIP-279)",
		"the client's leader epoch; throttle time (KIP-320)",
		"the follower's id",
		"flexible encoding",
	},
	Access: needs(acl.Describe, acl.Topic).and(acl.ClusterAction, acl.Cluster).note("alternative"),
	Handle: handleOffsetForLeaderEpoch,
})

// handleOffsetForLeaderEpoch returns the end offsets of leader epochs, from which
// clients and followers find where they diverged from this log.
func handleOffsetForLeaderEpoch(b *Broker, q *Request) {
	r := wire.NewReader(q.Body)
	w, v, flexible := &q.W, q.Version, q.Flexible
	sender := int32(-1)
	if v >= 3 {
		sender = r.Int32()
	}
	repair := sender == replica.RepairReplicaID
	if throttle := q.throttleMillis(); v >= 2 {
		w.Int32(throttle)
	}

	fromBroker := b.allowsClusterQuietly(q, acl.ClusterAction)
	topics := r.Array(flexible, 3)
	w.Length(flexible, topics)
	for ; topics > 0 && r.Err() == nil; topics-- {
		name := r.String(flexible)
		parts := r.Array(flexible, 8)
		w.StringBytes(flexible, name)
		w.Length(flexible, parts)
		t := b.Replicas.Topic(name)
		allowed := fromBroker || b.allowsTopic(q, acl.Describe, name)

		for ; parts > 0 && r.Err() == nil; parts-- {
			index, current := r.Int32(), int32(-1)
			if v >= 2 {
				current = r.Int32()
			}
			epoch := r.Int32()
			wantsCompaction, followerEnd := false, int64(-1)
			if flexible {
				r.EachTag(func(tag uint32, value []byte) {
					wantsCompaction = wantsCompaction || tag == wire.ExtensionTag
					if tag == wire.UncommittedTag && len(value) == 8 && fromBroker {
						followerEnd = int64(binary.BigEndian.Uint64(value))
					}
				})
			}

			var log *storage.Log
			end, code := storage.EpochEnd{Epoch: -1, EndOffset: -1}, wire.TopicAuthorizationFailed
			if allowed {
				log, code = leaderLog(b, name, t, index, current)
			}

			// The end of the epoch may still move while the leader adopts records, so the sender must ask again.
			if code == wire.None && mayAdopt(t.Partition(index), sender, epoch, followerEnd) {
				code = wire.NotLeaderOrFollower
			}
			if code == wire.NotLeaderOrFollower && repair && wantsCompaction && t != nil {
				if p := t.Partition(index); p != nil {
					log, code = p.Serving(current)
				}
			}

			if code == wire.None {
				end = log.EndOffsetForEpoch(epoch)
				if p := t.Partition(index); p != nil && p.Log() == log {
					end = p.Records().EndOffsetForEpoch(epoch)
				}
				if sender >= 0 && end.EndOffset >= 0 && log.DamagedBetween(end.EndOffset, followerEnd) {
					end, code = storage.EpochEnd{Epoch: -1, EndOffset: -1}, wire.UnknownLeaderEpoch // the follower retries
				}
			}

			w.Int16(q.Stats.count(code))
			w.Int32(index)
			if v >= 1 {
				w.Int32(end.Epoch)
			}
			w.Int64(end.EndOffset)
			var tags kmsg.Tags
			if wantsCompaction && code == wire.None {
				tags.Set(wire.ExtensionTag, log.CompactionForPeer(!repair).Encode())
			}
			if flexible {
				w.Uvarint(uint32(tags.Len()))
				w.B = tags.AppendEach(w.B)
			}
		}
		r.Tags(flexible)
		w.Tags(flexible)
	}

	r.Tags(flexible)
	w.Tags(flexible)
	if r.Err() != nil {
		q.malformed()
		return
	}
	q.Done()
}

// mayAdopt reports whether the end of an epoch may still move, because the leader is about to
// adopt a follower's records. Kafka's followers send no log end offset, and are not delayed.
func mayAdopt(p *replica.Partition, sender, epoch int32, followerEnd int64) bool {
	if p == nil {
		return false
	}
	if sender >= 0 {
		return followerEnd >= 0 && p.Compare(sender, epoch, followerEnd)
	}
	return p.Comparing()
}

func leaderLog(b *Broker, name []byte, t *replica.Topic, index, current int32) (*storage.Log, wire.Code) {
	var p *replica.Partition
	if t != nil {
		p = t.Partition(index)
	}
	if p == nil {
		return nil, b.Partitions.Missing(name, index)
	}
	return p.Leading(current)
}
