package retention

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/wakeup"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// maxSkew is how far ahead of its peers a clock is still trusted.
	maxSkew = time.Hour
	// Peers are asked every askInterval, and every retryInterval while the clock is not trusted.
	askInterval   = time.Minute
	retryInterval = 2 * time.Second
	askTimeout    = 2 * time.Second
	// readingLifetime is how long a peer counts after its last response.
	readingLifetime = time.Hour
	warningInterval = 10 * time.Minute
	// absentPeerWait is how long after startup a broker waits for peers that are all down.
	absentPeerWait = time.Hour
)

// ClockOptions are the arguments of [NewClock]. All are required.
type ClockOptions struct {
	BrokerID int32
	Metadata *metadata.Cache
	// Replicated reports whether this broker shares a partition with another, live or not.
	Replicated func() bool
	// Connect returns a new connection to a broker, with peer.Options.Negotiate.
	Connect func(broker int32) *peer.Conn
	Now     func() time.Time // the wall clock to be checked
	Logger  *slog.Logger
}

// Clock compares this broker's wall clock with those of the other brokers.
type Clock struct {
	o       ClockOptions
	started time.Time
	mu      struct {
		sync.Mutex
		readings map[int32]reading
	}
}

// reading is a peer's response. Its age is measured on the monotonic clock, so a step of
// this broker's wall clock shows at once.
type reading struct {
	time     time.Time // zero from Kafka and older releases
	received time.Time
}

// NewClock returns a Clock that knows no peer's time until Run.
func NewClock(o ClockOptions) *Clock {
	c := &Clock{o: o, started: time.Now()}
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
// Trusted, it does not wait for them.
func (c *Clock) Ahead(now time.Time) bool {
	skew, known := c.skew(now)
	return known && skew >= maxSkew
}

// skew returns how far a time is ahead of a majority of the peers that report theirs,
// and whether any peer has responded.
func (c *Clock) skew(now time.Time) (skew time.Duration, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var skews []time.Duration
	for _, r := range c.mu.readings {
		if !r.time.IsZero() {
			skews = append(skews, now.Sub(r.time.Add(time.Since(r.received))))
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
	var warned time.Time
	for ctx.Err() == nil {
		peers := c.peers()
		c.askAll(ctx, peers)
		switch skew, _ := c.skew(c.o.Now()); {
		case skew >= maxSkew && time.Since(warned) >= warningInterval:
			warned = time.Now()
			c.o.Logger.Warn("clock is ahead of most other brokers; deleting nothing by time unless disk space is low",
				"ahead_by", skew.Round(time.Second))
		case skew < maxSkew && !warned.IsZero():
			warned = time.Time{}
			c.o.Logger.Info("clock is no longer ahead of the other brokers; deleting by time again")
		}
		for waited := time.Duration(0); waited < askInterval; waited += retryInterval {
			wait, cancel := context.WithTimeout(ctx, wakeup.Toward(retryInterval, retryInterval/10))
			changed := c.o.Metadata.WaitFor(func() bool { return !slices.Equal(c.peers(), peers) }, wait.Done())
			cancel()
			if changed || ctx.Err() != nil || !warned.IsZero() || !c.Trusted(c.o.Now()) {
				break
			}
		}
	}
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
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.mu.readings, func(_ int32, r reading) bool { return time.Since(r.received) > readingLifetime })
	for i, r := range readings {
		if !r.received.IsZero() {
			c.mu.readings[peers[i]] = r
		}
	}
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
