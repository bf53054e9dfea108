package queues

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// sessionTimeout is how long a replay that was killed keeps the next one out. It is that of
	// Kafka's consumers, which a cluster therefore allows.
	sessionTimeout    = 45 * time.Second
	heartbeatInterval = 3 * time.Second
	leaveTimeout      = 10 * time.Second

	// progressRetention replaces offsets.retention.minutes. Dead letters do not expire, so a replay
	// a week after the last would send them all again.
	progressRetention = 100 * 365 * 24 * time.Hour
)

// ErrReplayRunning means that a replay has sent nothing, because its group has another member.
var ErrReplayRunning = fmt.Errorf("another replay is running, or a consumer uses that group (a replay that was killed stays in it for %v)", sessionTimeout)

// member is a replay in the consumer group that holds its progress. It names an assignor that no
// other member has, so the coordinator rejects every other member without a rebalance (invariant 5).
type member struct {
	k                      *kgo.Client
	group, topic, assignor string

	// join sets these.
	id         string
	generation int32
}

func newMember(k *kgo.Client, group, topic string) *member {
	return &member{k: k, group: group, topic: topic, assignor: "replay-" + rand.Text()}
}

// join may be repeated. leave must follow, also after a failure.
func (m *member) join(ctx context.Context) error {
	for {
		switch err := m.joinOnce(ctx); {
		case errors.Is(err, kerr.MemberIDRequired), errors.Is(err, kerr.RebalanceInProgress):
		case errors.Is(err, kerr.UnknownMemberID): // the coordinator has moved
			m.id = ""
		case errors.Is(err, kerr.InconsistentGroupProtocol):
			return ErrReplayRunning
		default:
			return err
		}
	}
}

func (m *member) joinOnce(ctx context.Context) error {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{m.topic}}
	millis := int32(sessionTimeout.Milliseconds())
	request := &kmsg.JoinGroupRequest{
		Group: m.group, MemberID: m.id, SessionTimeoutMillis: millis, RebalanceTimeoutMillis: millis,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: m.assignor, Metadata: subscription.AppendTo(nil)}},
	}
	joined, err := request.RequestWith(ctx, m.k)
	if err != nil {
		return err
	}
	if joined.MemberID != "" {
		m.id = joined.MemberID
	}
	if err := kerr.ErrorForCode(joined.ErrorCode); err != nil {
		return err
	}
	m.generation = joined.Generation

	// A group takes no commit until it has an assignment.
	assign := &kmsg.SyncGroupRequest{
		Group: m.group, MemberID: m.id, Generation: m.generation, ProtocolType: &request.ProtocolType, Protocol: &m.assignor,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: m.id, MemberAssignment: new(kmsg.ConsumerMemberAssignment).AppendTo(nil)}},
	}
	assigned, err := assign.RequestWith(ctx, m.k)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(assigned.ErrorCode)
}

// keepAlive sends heartbeats until stop is called.
func (m *member) keepAlive() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for pacing.Sleep(ctx, heartbeatInterval) {
			request := &kmsg.HeartbeatRequest{Group: m.group, MemberID: m.id, Generation: m.generation}
			_, _ = request.RequestWith(ctx, m.k) // the next commit fails if the member was removed
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

func (m *member) leave() {
	if m.id == "" {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	request := &kmsg.LeaveGroupRequest{Group: m.group, MemberID: m.id, Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id}}}
	_, _ = request.RequestWith(ctx, m.k) // otherwise the session times out
}

func (m *member) commit(ctx context.Context, partition int32, offset int64) error {
	request := &kmsg.OffsetCommitRequest{
		Group: m.group, MemberID: m.id, Generation: m.generation, RetentionTimeMillis: progressRetention.Milliseconds(),
		Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: m.topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition, Offset: offset}},
		}},
	}
	response, err := request.RequestWith(ctx, m.k)
	if err != nil {
		return err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return errors.New("the coordinator's response omits the partition")
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}
