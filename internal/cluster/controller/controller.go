package controller

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/cluster/controller/core"
	"barnabas/internal/cluster/health"
	"barnabas/internal/sys/logburst"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// eventsPerSecond is how many similar lines of the core are logged unsummarized.
const eventsPerSecond = 50

// Controller takes part in the controller election and acts as the controller once
// elected. It is safe for concurrent use.
type Controller struct {
	opts    Options
	events  *logburst.Logger // for the lines of the core
	machine *core.Machine    // owned by the event loop
	term    *term            // owned by the event loop; nil while not active
	alarm   *time.Timer      // owned by the event loop; nil if not set

	suspended  bool               // the session expired, and Elect has not been called since
	found      <-chan checkResult // result of the election check in flight, or nil
	checkAgain bool               // an event arrived since that check began
	checkErr   string             // the last logged check error
	later      *time.Timer        // schedules another check; nil if not set

	health health.View // the latest of SetHealth; owned by the event loop

	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
	work   sync.WaitGroup // the event loop and the election checks

	electionTime electionTimer

	activeID atomic.Int32
	epoch    atomic.Int32 // of the current term; 0 while not active

	mu struct {
		sync.Mutex
		started, closed bool
		queue           []any                 // events for the loop
		waiting         map[uint64]chan<- any // calls awaiting a reply
		lastCall        uint64
	}
	wake wakeup.Signal // signals that the queue is not empty
}

// Events of the loop, in addition to those of package core.
type (
	zkEvent  struct{ event zookeeper.Event }
	elect    struct{} // the broker is registered: read /controller and try to create it if absent
	expired  struct{ done chan<- struct{} }
	delivery struct { // requests the delivered channels of the senders
		to  func(broker int32) bool
		all chan<- []<-chan struct{}
	}
	fromTerm struct { // an event that is dropped once its term has ended
		term *term
		ev   core.Event
	}
	termFailed struct {
		term *term
		err  error
	}
)

// New returns a Controller that does nothing until Start.
func New(o Options) *Controller {
	o.fill()
	c := &Controller{opts: o, events: logburst.New(o.Logger, eventsPerSecond), wake: wakeup.NewSignal()}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.mu.waiting = map[uint64]chan<- any{}
	c.activeID.Store(-1)
	c.machine = core.New(core.Config{
		BrokerID:            o.BrokerID,
		IBP:                 o.IBP,
		InterBrokerListener: o.InterBrokerListener,
		DeleteTopicEnable:   o.DeleteTopicEnable,
		UncleanElection:     o.UncleanElectionEnable,
		AutoRebalance:       o.AutoRebalanceEnable,
		ImbalancePercentage: o.ImbalancePercentage,
		ImbalanceInterval:   o.ImbalanceCheckInterval,
		MajorityWait:        o.MajorityWait,
		Quorum:              o.Quorum,
		NewTopicID:          o.NewTopicID,
	})
	return c
}

// Start begins watching /controller and taking part in elections, until Close. The
// broker must already be registered. Start does not block.
func (c *Controller) Start() {
	c.mu.Lock()
	begin := !c.mu.started && !c.mu.closed
	if begin {
		c.mu.started = true
		c.work.Add(1)
	}
	c.mu.Unlock()
	if begin {
		go func() { defer c.work.Done(); c.run() }()
		c.push(elect{})
	}
}

// Event forwards an event of the ZooKeeper client. The caller must forward every
// event, in order. It never blocks.
func (c *Controller) Event(e zookeeper.Event) { c.push(zkEvent{e}) }

// Elect rereads /controller and tries to create it if absent. The broker calls it
// after registering in a new session.
func (c *Controller) Elect() { c.push(elect{}) }

// SessionExpired ends the current term and election check, if any, and returns once
// neither can reach ZooKeeper. No election runs until Elect is called. The broker
// calls it between session expiry and the client's Renew.
func (c *Controller) SessionExpired(ctx context.Context) error {
	done := make(chan struct{})
	if !c.push(expired{done}) {
		return nil
	}
	select {
	case <-done:
		return nil
	case <-c.ctx.Done():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Delivered blocks until every broker has responded to the requests sent so far, or
// ctx is done. An active controller waits for this at shutdown; otherwise its
// successor would have to resend them.
func (c *Controller) Delivered(ctx context.Context) {
	c.awaitDelivery(ctx, func(int32) bool { return true })
}

// SyncBroker blocks until a broker has received the results of all earlier calls, or ctx is done.
// It returns at once unless this controller is active.
func (c *Controller) SyncBroker(ctx context.Context, broker int32) {
	// A handler may reply to its call before it sends the requests.
	if _, err := call[core.Barrier](ctx, c, core.Barrier{}); err != nil {
		return
	}
	c.awaitDelivery(ctx, func(id int32) bool { return id == broker })
}

func (c *Controller) awaitDelivery(ctx context.Context, to func(broker int32) bool) {
	channels := make(chan []<-chan struct{}, 1)
	if !c.push(delivery{to, channels}) {
		return
	}
	select {
	case all := <-channels:
		for _, ch := range all {
			select {
			case <-ch:
			case <-ctx.Done():
				return
			}
		}
	case <-c.ctx.Done():
	case <-ctx.Done():
	}
}

// Close ends the term and stops every goroutine. /controller is deleted when the
// session closes.
func (c *Controller) Close() error {
	c.mu.Lock()
	c.mu.closed = true
	c.mu.Unlock()
	c.cancel()
	c.work.Wait()
	c.events.Flush()
	c.failPendingCalls()
	return nil
}

// ActiveID returns the broker id in /controller, or -1 if unknown. Clients get the id
// from the last UpdateMetadata instead.
func (c *Controller) ActiveID() int32 { return c.activeID.Load() }

// IsActive reports whether this broker is the active controller.
func (c *Controller) IsActive() bool { return c.epoch.Load() > 0 }

// Epoch returns the epoch of this broker's term, 0 when it is not active.
func (c *Controller) Epoch() int32 { return c.epoch.Load() }

// push queues an event and reports whether the event loop is running.
func (c *Controller) push(ev any) bool {
	c.mu.Lock()
	ok := c.mu.started && !c.mu.closed
	if ok {
		c.mu.queue = append(c.mu.queue, ev)
	}
	c.mu.Unlock()
	if ok {
		c.wake.Wake()
	}
	return ok
}

// run is the event loop. It handles timers, election checks and queued events, one at a time,
// until Close. It then ends the term.
//
// alarm is the core's next deadline. An election check reads ZooKeeper in a goroutine of its own:
// later starts one after a backoff, and found brings its result.
func (c *Controller) run() {
	defer func() {
		c.endTerm("shutdown")
		for _, t := range []*time.Timer{c.alarm, c.later} {
			if t != nil {
				t.Stop()
			}
		}
	}()

	for {
		var alarm, later <-chan time.Time
		if c.alarm != nil {
			alarm = c.alarm.C
		}
		if c.later != nil {
			later = c.later.C
		}

		select {
		case <-c.ctx.Done():
			return
		case <-alarm:
			c.alarm = nil
			c.step(core.Tick{})
		case <-later:
			c.later = nil
			c.startCheck()
		case s := <-c.found:
			c.found = nil
			c.checked(s)
		case <-c.wake:
			c.mu.Lock()
			queue := c.mu.queue
			c.mu.queue = nil
			c.mu.Unlock()

			for i, ev := range queue {
				if c.ctx.Err() != nil {
					return
				}
				// An event may list every partition. The queue would keep it in memory until
				// all later events are handled, which may take long.
				queue[i] = nil
				c.handle(ev)
			}
		}
	}
}

// handle dispatches one queued event on the event loop.
func (c *Controller) handle(ev any) {
	switch ev := ev.(type) {
	case zkEvent:
		c.zooKeeperEvent(ev.event)

	case elect:
		c.suspended = false
		c.startCheck()

	case expired:
		// The broker renews its session once done is closed. A term or a check that outlived
		// this event could write in the new session (invariant 4).
		c.endTerm("the ZooKeeper session expired")
		c.endCheck()
		c.healthChanged(nil)
		c.suspended = true // a check could win the election before the broker is registered
		c.activeID.Store(-1)
		close(ev.done)

	case health.View:
		c.healthChanged(ev)

	case delivery:
		// The caller waits on the channels, so that a slow broker does not block the event loop.
		var all []<-chan struct{}
		if c.term != nil {
			for _, s := range c.term.senders {
				if ev.to(s.broker) {
					all = append(all, s.delivered())
				}
			}
		}
		ev.all <- all

	case statsRequest:
		ev <- Stats{c.machine.Stats(), c.electionTime.times.Snapshot()}

	case waitsRequest:
		ev <- waits{c.machine.ElectionWaits(), c.machine.BlockedDeletions(), c.machine.RejectedIDs()}

	case fromTerm:
		// An ended term may have left results in the queue. They do not concern its successor.
		if ev.term == c.term {
			c.step(ev.ev)
		}

	case termFailed:
		if ev.term == c.term {
			c.opts.Logger.Warn("controller request to ZooKeeper failed", "err", ev.err)
			c.endTerm("ZooKeeper: " + ev.err.Error())
			c.checkLater() // an immediate new term would hit the same error
		}

	case core.Event:
		c.step(ev)
	}
}

func (c *Controller) zooKeeperEvent(e zookeeper.Event) {
	switch {
	case e.State == jute.StateExpired:
		c.endTerm("the ZooKeeper session expired")
	case e.Type == jute.EventNone:
	case e.Path == znode.ControllerPath || e.Path == znode.ControllerEpochPath:
		c.startCheck()
	case c.term != nil:
		c.step(core.Changed{Path: e.Path})
	}
}

// step passes an event to the core and performs the effects.
func (c *Controller) step(ev core.Event) {
	c.perform(c.machine.Step(c.opts.Now(), ev, nil))
	c.timeElections(ev)
}

func (c *Controller) perform(effects []core.Effect) {
	for _, e := range effects {
		switch e := e.(type) {
		case core.Reads:
			c.term.read(e)
		case core.Writes:
			c.term.write(e)
		case core.Connect:
			c.term.connect(e)
		case core.Disconnect:
			c.term.disconnect(e.Broker)
		case core.Send:
			c.term.send(e)
		case core.Reply:
			c.reply(e.Call, e.Result)
		case core.Timer:
			c.term.after(e)
		case core.Alarm:
			c.setAlarm(e.At)
		case core.Resign:
			c.resigned(e.Reason)
			// Another broker probably holds /controller now. If it is still ours, the check
			// deletes it and runs a new election.
			c.startCheck()
		}
	}

	// Last, so that a line for each partition does not delay a failover's requests.
	for _, e := range effects {
		switch line, ok := e.(core.Log); {
		case ok && line.Cause != "":
			c.events.Count(line.Text, []any{"reason", line.Cause}, line.Attrs...)
		case ok:
			c.events.Log(line.Level, line.Text, line.Attrs...)
		}
	}
}

func (c *Controller) setAlarm(at time.Time) {
	if c.alarm != nil {
		c.alarm.Stop()
	}
	c.alarm = time.NewTimer(at.Sub(c.opts.Now()))
}

// beginTerm makes this broker the active controller.
func (c *Controller) beginTerm(epoch, epochVersion int32) {
	c.opts.Logger.Info("elected controller", "epoch", epoch)
	c.term = newTerm(c, epochVersion)
	c.activeID.Store(c.opts.BrokerID)
	c.epoch.Store(epoch)
	c.step(core.Elected{Epoch: epoch})
}

// endTerm ends the term for a reason that the core cannot see, and waits for its
// in-flight operations.
func (c *Controller) endTerm(reason string) {
	for _, e := range c.machine.Stop(c.opts.Now(), reason, nil) {
		switch e := e.(type) {
		case core.Reply:
			c.reply(e.Call, e.Result)
		case core.Resign:
			c.resigned(e.Reason)
		}
	}
}

// resigned cleans up after the core has ended the term.
func (c *Controller) resigned(reason string) {
	c.opts.Logger.Info("resigned as controller", "reason", reason)
	c.epoch.Store(0)
	c.electionTime.pending = nil
	if c.alarm != nil {
		c.alarm.Stop()
		c.alarm = nil
	}
	if c.term != nil {
		c.term.end()
		c.term = nil
	}
}
