package api

import (
	"context"
	"slices"

	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/replica/delivery"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 79, Name: "ShareAcknowledge", Min: 1, Max: 2, MaxFrame: 4 << 20, Expansion: 64,
	Versions: []string{"accepts, releases and rejects records (KIP-932)", "renews locks (KIP-1222)"},
	Access:   needs(acl.Read, acl.Group).and(acl.Read, acl.Topic),
	Handle:   handleShareAcknowledge,
})

// sharing is what ShareFetch and ShareAcknowledge have in common.
type sharing struct {
	b             *Broker
	q             *Request
	group, member string
	renews        bool
	session       *delivery.Session
	results       []*shareResult
	byKey         map[delivery.Key]*shareResult
}

// shareResult is one partition of a request or of its session.
type shareResult struct {
	key     delivery.Key
	topic   string             // "" for an unknown id
	replica *replica.Partition // nil unless it is led here
	code    wire.Code          // why it cannot be fetched
	named   bool               // by the request

	acks   []delivery.Ack
	commit *delivery.Commit
	ackErr delivery.Error

	partition *delivery.Partition
	arrival   delivery.Arrival
	fetched   delivery.Fetched
	extracted []byte // a batch that is sent instead of fetched.Slice
}

// authorize identifies the member.
func (s *sharing) authorize(group, member *string) wire.Code {
	switch {
	case !s.b.Config.Load().Shares():
		return wire.UnsupportedVersion
	case group == nil:
		return wire.InvalidRequest
	case !s.b.allows(s.q, acl.Read, acl.Group, *group):
		return wire.GroupAuthorizationFailed
	case *group == "" || member == nil || *member == "" || len(*member) > groups.MaxShareMemberID:
		return wire.InvalidRequest
	}
	s.group, s.member = *group, *member
	return wire.None
}

// result returns the entry of a partition, which it authorizes and looks up on first use.
func (s *sharing) result(id wire.UUID, index int32) *shareResult {
	k := delivery.Key{Group: s.group, Topic: id, Partition: index}
	if r := s.byKey[k]; r != nil {
		return r
	}

	if s.byKey == nil {
		s.byKey = map[delivery.Key]*shareResult{}
	}
	r := &shareResult{key: k, code: wire.UnknownTopicID}
	s.byKey[k], s.results = r, append(s.results, r)

	topic := s.b.Metadata.TopicByID(id)
	if topic == nil {
		r.code = s.b.Partitions.MissingID(id)
		return r
	}
	r.topic = topic.Name

	var p *replica.Partition
	if t := s.b.Replicas.TopicByID(id); t != nil {
		p = t.Partition(index)
	}
	switch {
	case !s.b.allows(s.q, acl.Read, acl.Topic, topic.Name):
		r.code = wire.TopicAuthorizationFailed
	case p == nil:
		r.code = s.b.Partitions.Missing([]byte(topic.Name), index)
	default:
		if _, r.code = p.Leading(-1); r.code == wire.None {
			r.replica = p
		}
	}
	return r
}

// wellFormed reports whether acknowledgements are in order, disjoint and of known types.
func (s *sharing) wellFormed(acks []delivery.Ack) bool {
	newest, previous := delivery.Reject, int64(-1)
	if s.renews {
		newest = delivery.Renew
	}
	for _, a := range acks {
		if a.First <= previous || a.Last < a.First || len(a.Types) == 0 || len(a.Types) > 1 && int64(len(a.Types))-1 != a.Last-a.First ||
			slices.Min(a.Types) < 0 || slices.Max(a.Types) > newest {
			return false
		}
		previous = a.Last
	}
	return true
}

// acknowledge applies the acknowledgements, in the order of the connection's requests.
func (s *sharing) acknowledge() {
	for _, r := range s.results {
		var err *delivery.Error
		switch {
		case len(r.acks) == 0:
		case !s.wellFormed(r.acks):
			err = &delivery.Error{Code: wire.InvalidRequest, Message: "Acknowledgements must be in order, disjoint and of known types."}
		case r.code != wire.None:
			err = &delivery.Error{Code: r.code}
		default:
			r.commit, err = s.b.Delivery.Acknowledge(r.key, s.member, r.acks)
		}
		if r.acks = nil; err != nil {
			r.ackErr = *err
		}
	}
}

// awaitCommits waits until the acknowledgements are replicated.
func (s *sharing) awaitCommits(ctx context.Context) {
	for _, r := range s.results {
		if r.commit != nil {
			r.ackErr.Code = r.commit.Wait(ctx)
		}
	}
}

// finish waits for the acknowledgements, and then calls respond. Both end with the connection. A shutdown ends
// only the context of respond at once, since records whose acknowledgement fails are delivered again.
func (s *sharing) finish(respond func(ctx context.Context)) {
	committing, abandon := context.WithCancel(context.Background())
	waiting, cancel := context.WithCancel(committing)
	s.q.Cancel, s.q.Abandon = cancel, abandon
	s.q.ReleaseFrame()
	started := s.b.Tasks.Go(func(ctx context.Context) {
		defer abandon()
		defer context.AfterFunc(ctx, abandon)()
		defer s.b.recoverPanic(s.q)
		s.awaitCommits(committing)
		respond(waiting)
	})
	if !started {
		s.q.Fail(ErrClosing)
	}
}

func (s *sharing) lockMillis() int32 {
	return int32(s.b.GroupConfigs.Of(s.group).LockDuration.Milliseconds())
}

// resultsByTopic groups results by topic, keeping their order within each.
func resultsByTopic(results []*shareResult) (topics [][]*shareResult) {
	at := map[wire.UUID]int{}
	for _, r := range results {
		i, ok := at[r.key.Topic]
		if !ok {
			i, at[r.key.Topic], topics = len(topics), len(topics), append(topics, nil)
		}
		topics[i] = append(topics[i], r)
	}
	return topics
}

// leader returns the hint for a partition that has moved (KIP-951), and adds its address.
func (s *sharing) leader(r *shareResult, endpoints *leaderEndpoints) (id, epoch int32) {
	if r.code != wire.NotLeaderOrFollower && r.ackErr.Code != wire.NotLeaderOrFollower {
		return 0, 0
	}
	id, epoch = s.b.Partitions.Leader(r.topic, r.key.Partition)
	endpoints.add(s.b, s.q.Conn.Listener, id)
	return id, epoch
}

func handleShareAcknowledge(b *Broker, q *Request) {
	in := kmsg.NewPtrShareAcknowledgeRequest()
	if !q.Decode(in) {
		return
	}

	s := &sharing{b: b, q: q, renews: in.IsRenewAck}
	code := s.authorize(in.GroupID, in.MemberID)
	if code == wire.None && in.ShareSessionEpoch == delivery.OpenEpoch {
		code = wire.InvalidShareSessionEpoch
	} else if code == wire.None {
		s.session, code = b.Delivery.Continue(s.group, s.member, in.ShareSessionEpoch)
	}
	if code != wire.None {
		q.Reply(&kmsg.ShareAcknowledgeResponse{ErrorCode: int16(code)})
		return
	}

	for _, t := range in.Topics {
		for _, p := range t.Partitions {
			r := s.result(t.TopicID, p.Partition)
			for _, a := range p.AcknowledgementBatches {
				r.acks = append(r.acks, delivery.Ack{First: a.FirstOffset, Last: a.LastOffset, Types: a.AcknowledgeTypes})
			}
		}
	}

	if s.acknowledge(); in.ShareSessionEpoch == delivery.CloseEpoch {
		s.session.Close()
	}
	s.finish(func(context.Context) { q.Reply(s.acknowledgeResponse()) })
}

func (s *sharing) acknowledgeResponse() kmsg.Response {
	out := &kmsg.ShareAcknowledgeResponse{AcquisitionLockTimeoutMillis: s.lockMillis()}
	var endpoints leaderEndpoints
	for _, results := range resultsByTopic(s.results) {
		t := kmsg.ShareAcknowledgeResponseTopic{TopicID: results[0].key.Topic}
		for _, r := range results {
			p := kmsg.ShareAcknowledgeResponseTopicPartition{Partition: r.key.Partition, ErrorCode: int16(r.ackErr.Code), ErrorMessage: text(r.ackErr.Message)}
			p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = s.leader(r, &endpoints)
			t.Partitions = append(t.Partitions, p)
		}
		out.Topics = append(out.Topics, t)
	}
	for _, n := range endpoints.nodes {
		out.NodeEndpoints = append(out.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint{NodeID: n.id, Host: n.at.Host, Port: n.at.Port, Rack: n.rack})
	}
	return out
}
