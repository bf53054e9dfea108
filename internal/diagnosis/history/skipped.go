package history

import (
	"context"
	"strings"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/clients"
)

// This file counts the records that consumers asked for after they had been deleted. A coordinator
// cannot see that of a running consumer, which resets its position before it commits.

const (
	// maxLateFetches is more than the partitions that a consumer has at one broker.
	maxLateFetches = 2048
	// skipQuiet is the pause after which a consumer's losses are a new event.
	skipQuiet = 2 * time.Minute
	// maxClientID bounds the bytes of a client id in an event or a figure.
	maxClientID = 100
)

// lateFetch is a fetch at an offset below the log's start.
type lateFetch struct {
	wire.TopicPartition
	offset, start int64
	user, client  string
	isRecord      bool // a record is known to have been at the offset
}

// Skipped notes that a consumer asked for records that had been deleted. A fetch handler calls it, so it neither
// waits nor allocates. The queue is only ever full of the repeats of consumers that do not reset.
func (s *Service) Skipped(tp wire.TopicPartition, offset, start int64, user, client string) {
	select {
	case s.lateFetches <- lateFetch{TopicPartition: tp, offset: offset, start: start, user: user, client: client}:
	default:
	}
}

func (s *Service) countSkips(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case k := <-s.lateFetches:
			k.offset, k.isRecord = s.o.Forecast.Lag.FirstKnown(k.TopicPartition, k.offset)
			k.isRecord = k.isRecord || s.o.Metadata.Topic(topicname.Transactions) == nil // no marker was ever written
			s.countSkip(k)
		}
	}
}

func (s *Service) countSkip(k lateFetch) {
	// A person who looks at a topic loses nothing.
	if clients.AdminClientID.MatchString(k.client) || k.client == "barnabas-ui" {
		return
	}

	// A link reports its own gaps. It also reads below the start to compare the logs, and need not copy what Streams has purged.
	if strings.HasPrefix(k.client, "barnabas-mirror-") {
		return
	}

	// Most clients stop at the marker that follows a transaction's last record.
	if missed := k.start - k.offset; missed <= 0 || missed == 1 && !k.isRecord {
		return
	}

	k.client = shortClientID(k.client)
	isLogged := s.skips.add(k.TopicPartition, skip{Client: k.client, Offset: k.offset, Start: k.start}, time.Now())
	s.touch(eventreq.Skipped, problem.Topic(k.Topic), k.user+" "+k.client, s.scaled(skipQuiet), func(e *episode) bool {
		if e.skipped == nil {
			e.skipped = map[int32]lateFetch{}
			e.User, e.Client = k.user, k.client
		}

		// A consumer that does not reset asks for the same offset again.
		uncounted := k.offset
		if last := e.skipped[k.Partition]; last.offset == k.offset {
			uncounted = last.start
		}
		e.Count += max(0, k.start-uncounted)
		e.skipped[k.Partition] = k
		e.isUnowned = e.isUnowned || !isLogged
		return true
	})
}

// shortClientID returns a copy, so that it does not keep a long id in memory.
func shortClientID(id string) string { return strings.Clone(id[:min(len(id), maxClientID)]) }
