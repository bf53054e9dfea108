package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// commits tracks the offsets that a group's consumer has processed, until a coordinator confirms
// them. franz-go forgets them when it loses its group, and its next commit then succeeds.
type commits struct {
	group string
	mu    struct {
		sync.Mutex
		unconfirmed map[wire.TopicPartition]int64
		failure     error // of the last commit that failed
	}
}

func newCommits(group string) *commits {
	m := &commits{group: group}
	m.mu.unconfirmed = map[wire.TopicPartition]int64{}
	return m
}

// options makes a client commit what is marked. It also returns transaction markers, because
// a group that does not commit past them keeps a lag.
func (m *commits) options() []kgo.Opt {
	return []kgo.Opt{kgo.AutoCommitMarks(), kgo.AutoCommitCallback(m.onCommit), kgo.KeepControlRecords()}
}

// groupOffsets are the offsets of a commit.
type groupOffsets = map[string]map[int32]kgo.EpochOffset

// mark takes the last processed record of each of some partitions.
func (m *commits) mark(k *kgo.Client, last ...*kgo.Record) {
	for _, r := range last {
		m.expect(r.Topic, r.Partition, r.Offset+1)
	}
	k.MarkCommitRecords(last...)
}

// expect notes an offset that a commit has to reach.
func (m *commits) expect(topic string, partition int32, offset int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.unconfirmed[wire.TopicPartition{Topic: topic, Partition: partition}] = offset
}

// commit sends offsets and waits for the result.
func (m *commits) commit(ctx context.Context, k *kgo.Client, offsets groupOffsets) (failure error) {
	k.CommitOffsetsSync(ctx, offsets, func(k *kgo.Client, request *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
		failure = commitError(response, err)
		m.onCommit(k, request, response, err)
	})
	return failure
}

// commitError returns the error of a request, or else that of its first partition that failed.
func commitError(response *kmsg.OffsetCommitResponse, err error) error {
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}

func (m *commits) onCommit(_ *kgo.Client, request *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
	if err := commitError(response, err); err != nil { // finish looks up the partitions that did succeed
		m.mu.Lock()
		defer m.mu.Unlock()
		m.mu.failure = err
		return
	}
	for _, t := range request.Topics {
		for _, p := range t.Partitions {
			m.confirm(t.Topic, p.Partition, p.Offset)
		}
	}
}

func (m *commits) confirm(topic string, partition int32, committed int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	id := wire.TopicPartition{Topic: topic, Partition: partition}
	if committed >= m.mu.unconfirmed[id] {
		delete(m.mu.unconfirmed, id)
	}
}

// remaining returns the unconfirmed offsets, as the rows of a file for reset-offsets.
func (m *commits) remaining() (rows []string, cause error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, offset := range m.mu.unconfirmed {
		rows = append(rows, fmt.Sprintf("%s,%d,%d", id.Topic, id.Partition, offset))
	}
	slices.Sort(rows)
	return rows, m.mu.failure
}

// finish commits what is marked, and reports the offsets that remain unconfirmed.
func (m *commits) finish(c *cli.Call, k *kgo.Client) error {
	return m.finishAt(c, k, k.MarkedOffsets())
}

// finishAt is finish for a consumer that keeps its own offsets.
func (m *commits) finishAt(c *cli.Call, k *kgo.Client, last groupOffsets) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context), cli.ShutdownTimeout)
	defer cancel()
	// A commit may wait for an earlier one, whatever its own context says.
	done := make(chan error, 1)
	go func() { done <- m.commitAndVerify(ctx, k, last) }() // ends when the client is closed at the latest
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	rows, cause := m.remaining()
	if len(rows) == 0 {
		return nil
	}
	cause = cmp.Or(cause, err, errors.New("the consumer has lost its partitions"))
	fmt.Fprintln(c.Err, "Offsets were not committed: "+cli.ErrorText(cause))
	c.Notef("Unless the commit arrived without a response, group %s gets those records again. To skip them, "+
		"give these rows to \"barnabas consumer-groups reset-offsets --from-file\":\n%s", m.group, strings.Join(rows, "\n"))
	return c.Fail(cli.ErrReported)
}

func (m *commits) commitAndVerify(ctx context.Context, k *kgo.Client, last groupOffsets) error {
	k.CommitOffsetsSync(ctx, last, m.onCommit)
	if rows, _ := m.remaining(); len(rows) == 0 {
		return nil
	}
	// A partition's next owner may have committed past them.
	committed, err := kadm.NewClient(k).FetchOffsets(ctx, m.group)
	committed.Each(func(o kadm.OffsetResponse) { m.confirm(o.Topic, o.Partition, o.At) })
	return err
}

// leave closes a consumer. It does not wait long for a coordinator that is gone.
func leave(k *kgo.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), cli.ShutdownTimeout)
	defer cancel()
	go func() { // ends with the client's own timeouts, or with the process
		k.Close()
		cancel()
	}()
	<-ctx.Done()
}

// offsetLister is a method of kadm.Client, such as ListEndOffsets.
type offsetLister func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error)

// assignment is where a consumer starts in its new partitions.
type assignment = map[string]map[int32]kgo.Offset

// commitStarts applies the reset policy to newly assigned partitions that have no valid committed
// offset, and commits the result. Records that are not printed are then left to the group, as with
// Java's consumer, which commits its positions.
func commitStarts(list offsetLister) []kgo.Opt {
	var k *kgo.Client // of the callback that comes first
	return []kgo.Opt{
		kgo.OnPartitionsAssigned(func(_ context.Context, client *kgo.Client, _ map[string][]int32) { k = client }),
		kgo.AdjustFetchOffsetsFn(func(ctx context.Context, offsets assignment) (assignment, error) {
			invalid := invalidOffsets(ctx, k, offsets)
			if len(invalid) == 0 {
				return offsets, nil
			}
			listed, err := list(kadm.NewClient(k), ctx, invalid.Topics()...)
			if ctx.Err() != nil {
				return nil, err
			}
			var starts []*kgo.Record // before the first
			listed.Each(func(l kadm.ListedOffset) {
				// After an error the client asks until it is told, and nothing is committed.
				if invalid.Lookup(l.Topic, l.Partition) && l.Err == nil {
					offsets[l.Topic][l.Partition] = kgo.NewOffset().At(l.Offset)
					starts = append(starts, &kgo.Record{Topic: l.Topic, Partition: l.Partition, Offset: l.Offset - 1, LeaderEpoch: -1})
				}
			})
			return offsets, k.CommitRecords(ctx, starts...)
		}),
	}
}

// invalidOffsets returns the partitions without a committed offset, or with one that is known to lie outside the log.
func invalidOffsets(ctx context.Context, k *kgo.Client, offsets assignment) (invalid kadm.TopicsSet) {
	lazily := func(list offsetLister) func() kadm.ListedOffsets {
		return sync.OnceValue(func() kadm.ListedOffsets {
			ctx, cancel := context.WithTimeout(ctx, lookupTimeout) // an offline partition must not hold up the others
			defer cancel()
			listed, _ := list(kadm.NewClient(k), ctx, slices.Collect(maps.Keys(offsets))...)
			return listed
		})
	}
	starts := lazily((*kadm.Client).ListStartOffsets)
	ends := lazily((*kadm.Client).ListEndOffsets)

	isInvalid := func(topic string, partition int32, at kgo.EpochOffset) bool {
		if at.Offset < 0 {
			return true
		}
		if start, ok := starts().Lookup(topic, partition); ok && start.Err == nil && at.Offset < start.Offset {
			return true
		}
		// With a leader epoch, the client finds where the log was truncated, and skips nothing.
		if at.Epoch >= 0 {
			return false
		}
		end, ok := ends().Lookup(topic, partition)
		return ok && end.Err == nil && end.Offset >= 0 && at.Offset > end.Offset
	}

	for topic, partitions := range offsets {
		for partition, at := range partitions {
			if isInvalid(topic, partition, at.EpochOffset()) {
				invalid.Add(topic, partition)
			}
		}
	}
	return invalid
}
