package notify

import (
	"context"
	"fmt"
	"hash/crc32"
	"net/http"
	"slices"
	"sync"
	"time"

	"barnabas/internal/protocol/problem"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/sys/wakeup"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var notifyFailing = problem.Define(problem.Definition{
	Code: "notify-failing", Severity: problem.Warning,
	Meaning: "Three requests in a row to `notify.url` or `notify.heartbeat.url` have failed, so nobody may be told of problems. The broker keeps trying.",
	Remedy:  "Correct the URL, or let the broker reach it.",
	Runbook: "docs/reference/notifications.md#if-no-message-arrives",
})

const (
	toleratedFailures = 2
	heartbeatChecks   = 6 // a minute
)

// Options are what a Notifier needs of its broker.
type Options struct {
	ID                int32
	Cluster           string // its name in messages
	URL, HeartbeatURL string // each may be empty
	Interval          time.Duration

	// Brokers returns the ids of all brokers, also of those that are down.
	Brokers func() []int32
	// Problems returns this broker's own, from memory.
	Problems func() []problem.Problem
	Send     func(ctx context.Context, broker int32, request kmsg.Request) (kmsg.Response, error)
	Dial     dialer // to the receivers

	FS   vfs.FS
	Dirs func() []string // the online log directories
}

// Notifier is one broker's part in the notifications.
type Notifier struct {
	o       Options
	changed wakeup.Signal // the published ledger may differ from the file

	// Only Run's goroutine uses these.
	client       *http.Client
	posts, beats sender
	ledger       ledger
	nextBeat     time.Time

	mu struct { // guards what Run publishes for requests
		sync.Mutex
		started   time.Time
		published peerState
		failures  []problem.Problem
	}
}

// New returns a Notifier, whose Run the caller starts.
func New(o Options) *Notifier {
	return &Notifier{
		o: o, changed: wakeup.NewSignal(), client: newClient(o.Dial),
		posts: sender{property: "notify.url", url: o.URL},
		beats: sender{property: "notify.heartbeat.url", url: o.HeartbeatURL},
	}
}

// fingerprint tells two URLs apart, and is too short to recover either.
func fingerprint(url string) uint32 { return crc32.ChecksumIEEE([]byte(url)) }

// Run checks at each interval, until ctx ends. Without a URL it returns at once.
func (n *Notifier) Run(ctx context.Context) {
	n.mu.Lock()
	n.mu.started = time.Now()
	n.mu.Unlock()
	if n.posts.url == "" && n.beats.url == "" {
		return
	}

	if n.posts.url != "" {
		n.ledger = n.load()
		stopSaving := n.startSaving()
		defer stopSaving()

		// In a rolling restart, the only broker that has the latest ledger may be the next to stop.
		n.askAll(ctx, n.brokers())
	}
	n.publish(false)

	for pacing.Sleep(ctx, n.o.Interval) {
		ids := n.brokers()
		n.elect(ctx, ids)
		if n.posts.elected {
			n.publish(true)
			n.post(ctx, ids)
		}
		n.publish(false)

		if n.beats.elected && !time.Now().Before(n.nextBeat) {
			n.beat(ctx, ids)
			n.publish(false)
		}
	}
}

// brokers returns the ids in order. This broker is among them even while its metadata lacks it.
func (n *Notifier) brokers() []int32 {
	ids := append(n.o.Brokers(), n.o.ID)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// post collects the problems of all brokers, and posts the news if there is any.
func (n *Notifier) post(ctx context.Context, ids []int32) {
	var reports []report
	for i, peer := range n.askAll(ctx, ids) {
		if peer == nil {
			reports = append(reports, report{broker: ids[i], silent: true})
			continue
		}

		// While a lower broker returns, two are elected. Each has published Sending before it asks, so
		// at least one of them sees the other, and leaves this check to it.
		if ids[i] != n.o.ID && peer.Sending && peer.Ledger.Receiver == n.ledger.Receiver {
			return
		}
		reports = append(reports, report{broker: ids[i], problems: peer.Problems, starting: peer.Starting})
	}
	if ctx.Err() != nil { // the shutdown has made every peer seem silent
		return
	}

	n.ledger = n.ledger.observe(reports)
	news, posted := n.ledger.decide()
	if news.isEmpty() {
		n.posts.record(nil)
		return
	}

	err := deliver(ctx, n.client, n.posts.url, news.encode(n.o.Cluster))
	n.posts.record(err)
	if err == nil { // invariant 2
		n.ledger = posted
	}
}

// beat requests the heartbeat URL, unless posts fail. The service behind it then calls the operator instead.
func (n *Notifier) beat(ctx context.Context, ids []int32) {
	// Half an interval early, since the check that is due may be a little early too.
	n.nextBeat = time.Now().Add(heartbeatChecks*n.o.Interval - n.o.Interval/2)

	postsFail := n.posts.failures > 0
	if !n.posts.elected {
		postsFail = slices.ContainsFunc(n.askAll(ctx, ids), func(peer *peerState) bool { return peer != nil && peer.Failing })
	}
	if !postsFail {
		n.beats.record(deliver(ctx, n.client, n.beats.url, nil))
	}
}

// publish makes the loop's state visible to peers, to Problems and to the file.
func (n *Notifier) publish(sending bool) {
	var failures []problem.Problem
	for _, s := range []sender{n.posts, n.beats} {
		if s.failures > toleratedFailures {
			cause := fmt.Sprintf("broker %d cannot deliver to %s: %v", n.o.ID, s.property, s.failure)
			failures = append(failures, notifyFailing.New(problem.Node(n.o.ID), cause, problem.Remedy{Text: notifyFailing.Remedy}))
		}
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.failures = failures
	n.mu.published = peerState{
		Posts: n.posts.url != "", Beats: n.beats.url != "", Sending: sending, Failing: n.posts.failures > 0, Ledger: n.ledger,
	}
	n.changed.Wake()
}

// Problems is the problem.Source of notify-failing.
func (n *Notifier) Problems(context.Context) ([]problem.Problem, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.failures, nil
}
