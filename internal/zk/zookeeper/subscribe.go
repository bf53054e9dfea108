package zookeeper

import (
	"slices"

	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/jute"
)

type subscription struct {
	path string
	wake wakeup.Signal
}

// Subscribe returns a channel that is signaled when a watch on path fires or
// the session's state changes. Signals coalesce. It sets no watch, and the
// events still appear in [Client.Events].
func (c *Client) Subscribe(path string) (wake <-chan struct{}, cancel func()) {
	q, s := c.events, &subscription{path, wakeup.NewSignal()}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.subscriptions = append(q.mu.subscriptions, s)
	return s.wake, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.mu.subscriptions = slices.DeleteFunc(q.mu.subscriptions, func(other *subscription) bool { return other == s })
	}
}

func (q *eventQueue) signalLocked(e Event) {
	for _, s := range q.mu.subscriptions {
		if e.Type == jute.EventNone || e.Path == s.path {
			s.wake.Wake()
		}
	}
}
