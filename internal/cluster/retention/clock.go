package retention

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/wakeup"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// maxSkew is how far from its peers a clock is still right.
	maxSkew = time.Hour
	// Peers are asked every askInterval, and every retryInterval while the clock is wrong or not trusted.
	askInterval   = time.Minute
	retryInterval = 2 * time.Second
	askTimeout    = 2 * time.Second
	// firstRoundTimeout ends the first round before those who wait for it give up.
	firstRoundTimeout = 1500 * time.Millisecond
	firstRoundPause   = 100 * time.Millisecond
	// readingLifetime is how long a peer counts after its last response. If most brokers stop and the clocks
	// then step ahead, the cluster's time stays behind for that long, and nothing is deleted by time.
	readingLifetime = time.Hour
	warningInterval = 10 * time.Minute
	// absentPeerWait is how long after startup a broker waits for peers that are all down.
	absentPeerWait = time.Hour
)

// ClockOptions are the arguments of [NewClock]. All but ValidFrom are required.
type ClockOptions struct {
	BrokerID int32
	Metadata *metadata.Cache
	// Replicated reports whether this broker shares a partition with another, live or not.
	Replicated func() bool
	// Connect returns a new connection to a broker, with peer.Options.Negotiate.
	Connect func(broker int32) *peer.Conn
	Now     func() time.Time // the wall clock to be checked
	// ValidFrom is the earliest time that a right clock can show. Zero means the start of 2020.
	ValidFrom time.Time
	Logger    *slog.Logger
}

// Clock compares this broker's wall clock with those of the other brokers, and gives the time
// that the broker stores.
type Clock struct {
	o       ClockOptions
	started time.Time

	peerTimes atomic.Pointer[peerTimes] // a summary of mu.readings; nil if they have no time
	asked     chan struct{}             // closed after the first round
	hasAsked  atomic.Bool               // likewise; spares each produce request the channel

	mu struct {
		sync.Mutex
		readings map[int32]reading
	}
}

// reading is a peer's response. Its age is measured on the monotonic clock, so a step of
// this broker's wall clock shows at once.
type reading struct {
	time     time.Time // zero from Kafka and invalid clocks
	received time.Time
}

// timeAt returns what the peer's clock shows at a moment.
func (r reading) timeAt(at time.Time) time.Time { return r.time.Add(at.Sub(r.received)) }

// NewClock returns a Clock that knows no peer's time until Run.
func NewClock(o ClockOptions) *Clock {
	if o.ValidFrom.IsZero() {
		o.ValidFrom = time.Date(2020, time.January, 1, 0, 0, 0, 0, time.UTC)
	}
	c := &Clock{o: o, started: time.Now(), asked: make(chan struct{})}
	c.mu.readings = map[int32]reading{}
	return c
}

// Trusted reports whether this broker may delete by a time that it has read from its clock
// (invariant 2). It does not block.
func (c *Clock) Trusted(now time.Time) bool {
	if skew, known := c.skew(now); known {
		return skew < maxSkew
	}
	awaitsAbsent := c.o.Replicated() && time.Since(c.started) < absentPeerWait
	return !awaitsAbsent && len(c.peers()) == 0
}

// Ahead reports whether the other brokers have shown this broker's clock to be wrong. Unlike
// Trusted, it does not wait for them, and needs a live one among them (invariant 5).
func (c *Clock) Ahead(now time.Time) bool {
	skew, _ := c.skew(now)
	return isAhead(skew) && slices.ContainsFunc(c.liveSkews(now), isAhead)
}

func isAhead(skew time.Duration) bool { return skew >= maxSkew }

func isBehind(skew time.Duration) bool { return skew <= -maxSkew }

// liveSkews returns how far a time is ahead of each live peer that has reported its own.
func (c *Clock) liveSkews(now time.Time) (skews []time.Duration) {
	peers := c.peers()

	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range peers {
		if r := c.mu.readings[id]; !r.time.IsZero() {
			skews = append(skews, now.Sub(r.timeAt(time.Now())))
		}
	}
	return skews
}

// skew returns how far a time is ahead of a majority of the peers that report theirs,
// and whether any peer has responded.
func (c *Clock) skew(now time.Time) (skew time.Duration, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var skews []time.Duration
	for _, r := range c.mu.readings {
		if !r.time.IsZero() {
			skews = append(skews, now.Sub(r.timeAt(time.Now())))
		}
	}
	if len(skews) > 0 {
		slices.Sort(skews)
		skew = skews[(len(skews)-1)/2]
	}
	return skew, len(c.mu.readings) > 0
}

func (c *Clock) peers() (ids []int32) {
	for _, b := range c.o.Metadata.Cluster().Brokers {
		if b.ID != c.o.BrokerID {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// Run asks the peers for their time, at intervals and when they change, until ctx ends.
func (c *Clock) Run(ctx context.Context) {
	peers := c.askFirst(ctx)
	var ahead, behind warning
	for ctx.Err() == nil {
		now := c.o.Now()

		// A warning outlasts the peers that caused it, because their readings still suspend deletion.
		skew, _ := c.skew(now)
		if ahead.update(c.Ahead(now) || ahead.isActive() && isAhead(skew)) {
			c.o.Logger.Warn("clock is ahead of most other brokers; deleting nothing by time unless disk space is low",
				"ahead_by", skew.Round(time.Second))
		} else if ahead.ended {
			c.o.Logger.Info("clock is no longer ahead of the other brokers; deleting by time again")
		}
		if behind.update(c.Behind(now)) {
			c.o.Logger.Warn("clock is behind; stamping with the time of other brokers if they report one", "clock", now.UTC())
		} else if behind.ended {
			c.o.Logger.Info("clock is no longer behind")
		}

		c.awaitNextRound(ctx, peers, ahead.isActive() || behind.isActive())
		peers = c.peers()
		c.askAll(ctx, peers)
	}
}

// warning paces the log lines about one condition.
type warning struct {
	logged time.Time // zero while the condition does not hold
	ended  bool      // the last update has ended it
}

func (w *warning) isActive() bool { return !w.logged.IsZero() }

// update reports whether a line is due.
func (w *warning) update(holds bool) bool {
	w.ended = w.isActive() && !holds
	if !holds {
		w.logged = time.Time{}
		return false
	}
	if time.Since(w.logged) < warningInterval {
		return false
	}
	w.logged = time.Now()
	return true
}

// askFirst runs the round for which Await waits, and returns the peers that it has asked.
func (c *Clock) askFirst(ctx context.Context) []int32 {
	defer close(c.asked)
	defer c.hasAsked.Store(true)
	c.o.Metadata.WaitFor(func() bool { return len(c.o.Metadata.Cluster().Brokers) > 0 }, ctx.Done())

	ctx, cancel := context.WithTimeout(ctx, firstRoundTimeout)
	defer cancel()
	for {
		peers := c.peers()
		c.askAll(ctx, peers)

		// After a power loss, the peer that knows the time may register a moment later.
		hasTime := c.IsValid(c.o.Now()) || c.peerTimes.Load() != nil
		if hasTime || !pacing.Sleep(ctx, firstRoundPause) {
			return peers
		}
	}
}

func (c *Clock) awaitNextRound(ctx context.Context, asked []int32, soon bool) {
	for waited := time.Duration(0); waited < askInterval; waited += retryInterval {
		wait, cancel := context.WithTimeout(ctx, wakeup.Toward(retryInterval, retryInterval/10))
		changed := c.o.Metadata.WaitFor(func() bool { return !slices.Equal(c.peers(), asked) }, wait.Done())
		cancel()

		now := c.o.Now()
		if soon || changed || ctx.Err() != nil || !c.Trusted(now) || c.Behind(now) || c.lacksReading(asked) {
			return
		}
	}
}

// lacksReading reports whether a peer has not responded yet, as when it was still starting.
// Until it does, there may be no majority to correct this broker's clock.
func (c *Clock) lacksReading(peers []int32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(peers, func(id int32) bool { return c.mu.readings[id].received.IsZero() })
}

// askAll stores all responses together, so that the fastest peer does not decide alone.
func (c *Clock) askAll(ctx context.Context, peers []int32) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	readings := make([]reading, len(peers))
	var asking sync.WaitGroup
	for i, id := range peers {
		asking.Go(func() { readings[i] = c.ask(ctx, id) })
	}
	asking.Wait()
	c.store(peers, readings)
}

func (c *Clock) store(peers []int32, readings []reading) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.mu.readings, func(_ int32, r reading) bool { return time.Since(r.received) > readingLifetime })
	for i, r := range readings {
		if !r.received.IsZero() {
			c.noteLocked(peers[i], r)
		}
	}
	c.peerTimes.Store(summarize(c.mu.readings, time.Now()))
}

func (c *Clock) noteLocked(id int32, r reading) {
	if !c.IsValid(r.time) {
		r.time = time.Time{}
	}

	// A slow response makes the peer's clock seem earlier, and must not set the stamps back.
	if old := c.mu.readings[id]; !old.time.IsZero() && !r.time.IsZero() {
		expected := old.timeAt(r.received)
		if delay := expected.Sub(r.time); delay > 0 && delay < askTimeout {
			r.time = expected
		}
	}
	c.mu.readings[id] = r
}

// ask returns the zero reading if the peer does not respond.
func (c *Clock) ask(ctx context.Context, id int32) reading {
	conn := c.o.Connect(id)
	defer conn.Close()
	if versions, err := conn.Versions(ctx); err != nil {
		return reading{}
	} else if versions.ExtensionLevel() == 0 {
		return reading{received: time.Now()}
	}
	request := kmsg.NewPtrApiVersionsRequest()
	request.SetVersion(3) // the first with tagged fields
	request.ClientSoftwareName, request.ClientSoftwareVersion = wire.SoftwareName, "dev"
	request.UnknownTags.Set(wire.ClockTag, nil)
	response, err := conn.Request(ctx, request)
	if err != nil {
		return reading{}
	}
	return reading{time: wire.ClockIn(&response.(*kmsg.ApiVersionsResponse).UnknownTags), received: time.Now()}
}
