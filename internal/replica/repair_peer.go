package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
)

// RepairReplicaID is the replica id of a repair's fetches: Kafka's debugging consumer,
// which any replica serves up to its high watermark.
const RepairReplicaID = -2

const (
	repairFetchBytes = 1 << 20
	repairFetchWait  = 500 * time.Millisecond // for a peer's high watermark to catch up
	repairTimeout    = 10 * time.Second
)

var errPartitionOmitted = errors.New("response lacks the partition")

// repairPeer is a storage.Peer for one attempt at a repair.
type repairPeer struct {
	ctx  context.Context
	p    *Partition
	id   int32
	conn *peer.Conn
	down error // after a failed request, so that a dead peer costs one timeout
}

func (p *Partition) newRepairPeer(ctx context.Context, id int32) *repairPeer {
	c := p.m.cluster
	r := &repairPeer{ctx: ctx, p: p, id: id, conn: c.route().To(id, peer.Options{
		ClientID: c.ClientID, Timeout: repairTimeout, MaxResponse: maxResponseSize(c.Config.Load()), Negotiate: true,
	})}
	if !p.m.isAlive(id) {
		r.down = errors.New("it is not running")
	}
	return r
}

func (r *repairPeer) String() string { return fmt.Sprintf("broker %d", r.id) }

func (r *repairPeer) request(build func(*peer.Versions) (kmsg.Request, error)) (response kmsg.Response, err error) {
	if r.down == nil {
		response, r.down = r.conn.RequestFor(r.ctx, build)
	}
	return response, r.down
}

// identify names this replica, so that its principal needs no Read permission.
func (r *repairPeer) identify(request *kmsg.FetchRequest) {
	request.UnknownTags.Set(wire.RepairTag, binary.BigEndian.AppendUint32(nil, uint32(r.p.m.o.BrokerID)))
}

// Fetch names the topic by its id if the inter-broker protocol allows that.
func (r *repairPeer) Fetch(offset int64) ([]byte, error) {
	if r.p.m.cluster.IBP.Fetch() < 13 {
		return r.fetch(wire.UUID{}, offset, false)
	}
	return r.fetch(r.p.fetchID(), offset, false)
}

// fetch names the topic by an id, unless that is zero. With uncommitted, it reads beyond the peer's
// high watermark.
func (r *repairPeer) fetch(id wire.UUID, offset int64, uncommitted bool) ([]byte, error) {
	part := kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.FetchOffset, part.PartitionMaxBytes = r.p.Index, offset, repairFetchBytes
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID, request.MinBytes, request.MaxBytes = RepairReplicaID, 1, repairFetchBytes
	request.MaxWaitMillis = int32(repairFetchWait.Milliseconds())
	request.Topics = []kmsg.FetchRequestTopic{{Topic: r.p.Topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	if request.SetVersion(11); !id.IsZero() {
		request.SetVersion(13)
	}
	if uncommitted {
		request.UnknownTags.Set(wire.UncommittedTag, nil)
	}

	response, err := r.request(func(v *peer.Versions) (kmsg.Request, error) {
		r.identify(request)
		if version, err := v.Best(request.Key(), divergenceVersion); err == nil { // the first with tags
			request.SetVersion(max(request.Version, version))
		}
		return request, nil
	})
	if err != nil {
		return nil, err
	}

	for _, t := range response.(*kmsg.FetchResponse).Topics {
		for _, p := range t.Partitions {
			switch code := wire.Code(p.ErrorCode); code {
			case wire.None:
				return p.RecordBatches, nil
			case wire.KafkaStorageError, wire.CorruptMessage:
				return nil, storage.ErrPeerDamaged
			default:
				return nil, code
			}
		}
	}
	return nil, errPartitionOmitted
}

// Compaction asks as a follower does before it appends across a gap. Kafka brokers
// do not report it.
func (r *repairPeer) Compaction() (wire.Compaction, error) {
	value, ok, err := r.ask(wire.ExtensionTag, nil)
	if err != nil {
		return wire.Compaction{}, err
	}
	if !ok {
		return wire.Compaction{Expired: math.MaxInt64}, nil
	}
	return wire.DecodeCompaction(value), nil
}

// ask sends a tagged field in OffsetForLeaderEpoch, and returns the same field of the response if it has one.
func (r *repairPeer) ask(tag uint32, value []byte) (result []byte, ok bool, err error) {
	part := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	part.Partition = r.p.Index
	part.UnknownTags.Set(tag, value)
	request := kmsg.NewPtrOffsetForLeaderEpochRequest()
	request.ReplicaID = RepairReplicaID
	request.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: r.p.Topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{part}}}
	response, err := r.request(func(v *peer.Versions) (kmsg.Request, error) {
		version, err := v.Best(request.Key(), flexibleEpochVersion)
		request.SetVersion(version)
		return request, err
	})
	if err != nil {
		return nil, false, err
	}
	for _, t := range response.(*kmsg.OffsetForLeaderEpochResponse).Topics {
		for _, p := range t.Partitions {
			p.UnknownTags.Each(func(key uint32, value []byte) {
				if key == tag {
					result, ok = value, true
				}
			})
		}
	}
	return result, ok, nil
}
