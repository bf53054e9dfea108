package weblogin

import (
	"context"
	"errors"
	"hash/fnv"
	"net"
	"time"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/semaphore"
)

const (
	// failureDelay slows down guessing. Brokers cannot, since they see only the server's address.
	failureDelay = time.Second
	queueCount   = 16
)

// Queues make the attempts to log in from one host take turns, without any state for the host.
type Queues struct {
	turns [queueCount]semaphore.Semaphore
}

// NewQueues returns empty queues.
func NewQueues() *Queues {
	q := &Queues{}
	for i := range q.turns {
		q.turns[i] = semaphore.New(1)
	}
	return q
}

// Attempt calls try in the turn of remote, which is HOST:PORT. If try returns ErrRejected, the
// turn lasts a second longer. ctx bounds only the wait for the turn: hanging up must not shorten
// the delay, so try has to bound itself.
func (q *Queues) Attempt(ctx context.Context, remote string, try func(context.Context) error) error {
	host, _, _ := net.SplitHostPort(remote)
	hash := fnv.New32a()
	hash.Write([]byte(host))

	return q.turns[hash.Sum32()%queueCount].Do(ctx, func() error {
		ctx := context.WithoutCancel(ctx)
		err := try(ctx)
		if errors.Is(err, ErrRejected) {
			pacing.Sleep(ctx, failureDelay)
		}
		return err
	})
}
