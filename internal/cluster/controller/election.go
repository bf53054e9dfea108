package controller

import (
	"context"
	"errors"
	"time"

	"barnabas/internal/cluster/controller/core"
	"barnabas/internal/cluster/health"
	"barnabas/internal/config"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// checkResult is the outcome of an election check: reading /controller, and creating
// it if absent.
type checkResult struct {
	id           int32 // of the controller; -1 if none or malformed
	mine         bool  // this session holds /controller
	won          bool  // the check created it
	epoch        int32 // when won
	epochVersion int32 // data version of /controller_epoch, when won
	err          error // if set, the other fields are meaningless
}

// errNoEpoch reports a malformed /controller_epoch.
var errNoEpoch = errors.New("controller: /controller_epoch cannot be read")

// checkBackoff is the delay before retrying a check whose failure no watch event will
// follow.
const checkBackoff = time.Second

// SetHealth passes on the failure detector's reports. It never blocks.
func (c *Controller) SetHealth(view health.View) { c.push(view) }

func (c *Controller) healthChanged(view health.View) {
	c.health = view
	c.step(core.HealthChanged{View: view})
	accuses := len(view[c.opts.BrokerID].Unreachable) > 0 // perhaps the controller
	if c.term == nil && (accuses || view.MayReplace(c.opts.BrokerID, c.ActiveID()) != "") {
		c.startCheck()
	}
}

// startCheck runs an election check in a new goroutine, or schedules another if one is
// in flight.
func (c *Controller) startCheck() {
	switch {
	case c.suspended:
		return
	case c.found != nil:
		c.checkAgain = true
		return
	}
	found := make(chan checkResult, 1)
	c.found = found
	e := election{zk: c.opts.ZooKeeper, brokerID: c.opts.BrokerID, now: func() int64 { return c.opts.Now().UnixMilli() },
		active: c.term != nil, health: c.health, warn: c.opts.Logger.Warn, info: c.opts.Logger.Info,
		eligibility: c.opts.IBP >= config.V2_7IV2}
	c.work.Go(func() {
		found <- e.check(c.ctx)
	})
}

// endCheck waits for the in-flight check of an expired session, discards its result
// and cancels scheduled checks.
func (c *Controller) endCheck() {
	if c.found != nil {
		<-c.found
		c.found = nil
	}
	c.checkAgain = false
	if c.later != nil {
		c.later.Stop()
		c.later = nil
	}
}

// checked handles the result of an election check.
func (c *Controller) checked(s checkResult) {
	again := c.checkAgain
	c.checkAgain = false
	if s.err == nil {
		c.checkErr = ""
	}
	switch {
	case s.err != nil:
		c.checkFailed(s.err)
	case s.won && c.term == nil:
		c.beginTerm(s.epoch, s.epochVersion)
	case s.mine && c.term != nil && s.id == c.opts.BrokerID:
		c.activeID.Store(s.id)
	default:
		c.activeID.Store(s.id)
		if c.term != nil {
			c.endTerm("/controller does not name this broker any more")
			again = true
		}
	}
	if again {
		c.startCheck()
	}
}

// checkFailed logs a failed check. It schedules a retry if no event is certain to
// follow, as when ZooKeeper rejects a write for lack of disk space.
func (c *Controller) checkFailed(err error) {
	switch {
	case errors.Is(err, context.Canceled):
		return
	case errors.Is(err, jute.ErrSessionExpired), errors.Is(err, jute.ErrAuthFailed), errors.Is(err, zookeeper.ErrClosed):
		// The session's owner calls Elect in the next one.
	case errors.Is(err, errNoEpoch):
		// The watch triggers the next attempt once the znode is repaired.
	default:
		c.checkLater()
	}
	if why := err.Error(); why != c.checkErr {
		c.checkErr = why
		c.opts.Logger.Warn("controller election failed; retrying", "err", err)
	}
}

func (c *Controller) checkLater() {
	if c.later != nil {
		c.later.Stop()
	}
	c.later = time.NewTimer(checkBackoff)
}

// election is one election check (KafkaController.elect,
// KafkaZkClient.registerControllerAndIncrementControllerEpoch).
type election struct {
	zk         *zookeeper.Client
	brokerID   int32
	now        func() int64
	active     bool // this broker is in a term: only read
	health     health.View
	warn, info func(msg string, args ...any)

	eligibility bool // this broker's terms maintain eligible leader replicas
	denied      bool // it may not write znode.EligibilityPath, which Kafka's ACL migration skips

	tried int32 // the epoch of a create whose response was lost, or 0
}

func (e *election) check(ctx context.Context) checkResult {
	for {
		s, done, err := e.try(ctx)
		switch {
		case err == nil && done:
			return s
		case err == nil:
			// Another broker won the race, or a stale znode was deleted: read again.
		case errors.Is(err, jute.ErrConnectionLoss):
			if err := e.zk.WaitConnected(ctx); err != nil {
				return checkResult{id: -1, err: err}
			}
		default:
			return checkResult{id: -1, err: err}
		}
		if ctx.Err() != nil {
			return checkResult{id: -1, err: ctx.Err()}
		}
	}
}

// controllerNode is the content of /controller, /controller_epoch and znode.EligibilityPath.
type controllerNode struct {
	exists  bool
	id      int32 // -1 if the data is malformed
	bad     error // the decoding error
	mine    bool  // owned by this session
	owned   bool  // ephemeral, owned by any session
	version int32
	created int64 // czxid

	hasEpoch     bool
	epoch        int32
	epochVersion int32
	badEpoch     error

	eligibility        znode.Eligibility
	eligibilityVersion int32
}

// read reads the znodes in one round trip and watches /controller.
func (e *election) read(ctx context.Context) (n controllerNode, err error) {
	calls := e.zk.GoAll([]zookeeper.Op{
		zookeeper.ExistsOp(znode.ControllerPath, true),
		zookeeper.GetOp(znode.ControllerPath, false),
		zookeeper.GetOp(znode.ControllerEpochPath, false),
		zookeeper.GetOp(znode.EligibilityPath, false),
	})

	n.id = -1
	if _, err := calls[0].Wait(ctx); err != nil && !errors.Is(err, jute.ErrNoNode) {
		return n, err
	}
	switch r, err := calls[1].Wait(ctx); {
	case err == nil:
		n.exists, n.version, n.created = true, r.Stat.Version, r.Stat.Czxid
		n.owned = r.Stat.EphemeralOwner != 0
		n.mine = n.owned && r.Stat.EphemeralOwner == e.zk.SessionID()
		var c znode.Controller
		if c, n.bad = znode.DecodeController(r.Data); n.bad == nil {
			n.id = c.BrokerID
		}
	case !errors.Is(err, jute.ErrNoNode):
		return n, err
	}

	switch r, err := calls[2].Wait(ctx); {
	case err == nil:
		n.hasEpoch, n.epochVersion = true, r.Stat.Version
		n.epoch, n.badEpoch = znode.DecodeControllerEpoch(r.Data)
	case !errors.Is(err, jute.ErrNoNode):
		return n, err
	}

	switch r, err := calls[3].Wait(ctx); {
	case err == nil:
		n.eligibility, n.eligibilityVersion = znode.DecodeEligibility(r.Data), r.Stat.Version
	case !errors.Is(err, jute.ErrNoNode) && !errors.Is(err, jute.ErrNoAuth):
		return n, err
	}
	return n, nil
}

// try makes one attempt. If done is false, the caller retries at once.
func (e *election) try(ctx context.Context) (s checkResult, done bool, err error) {
	n, err := e.read(ctx)
	if err != nil {
		return s, false, err
	}

	s = checkResult{id: n.id, mine: n.mine}
	switch {
	case !n.exists && !e.active:
		return e.create(ctx, n)
	case !n.exists || e.active && n.mine && n.bad == nil:
		return s, true, nil
	case n.mine && n.id == e.brokerID && e.tried > 0 && n.epoch == e.tried && !e.active:
		// Our create succeeded, but its response was lost.
		s.won, s.epoch, s.epochVersion = true, n.epoch, n.epochVersion
		return s, true, nil
	case e.active:
		return s, true, nil
	case n.mine || n.bad != nil && !n.owned:
		// Left from our earlier term, or malformed and not owned by a live session: treat it
		// as absent.
		err := e.zk.Delete(ctx, znode.ControllerPath, n.version)
		switch {
		case err == nil:
			e.warn("deleted a stale or malformed /controller znode", "broker", n.id, "err", n.bad)
		case errors.Is(err, jute.ErrNoNode), errors.Is(err, jute.ErrBadVersion):
			err = nil
		}
		return s, false, err
	}

	if evidence := e.health.MayReplace(e.brokerID, n.id); evidence != "" && n.created > e.health[n.id].Epoch && n.badEpoch == nil {
		// An older /controller would belong to another registration than the evidence.
		if s, done, err = e.create(ctx, n); s.won {
			e.logTakeover(n.id, evidence)
		}
		return s, done, err
	}
	return s, true, nil
}

func (e *election) logTakeover(from int32, evidence string) {
	switch {
	case e.health[from].Stopping:
		e.info("took over from a controller that is shutting down", "broker", from)
	case e.health.Judge(from).Unreachable[from] == "":
		e.warn("took over from a controller with a broken link", "broker", from, "evidence", evidence)
	default:
		e.warn("replaced a suspect controller", "broker", from, "evidence", evidence)
	}
}

// create creates /controller and increments the epoch in one transaction, which
// also deletes the /controller of n, if any. Every election increments the epoch, so
// the transaction cannot delete a later one. If done is false and err is nil, the
// caller reads the znodes again.
//
// n has a /controller only if the caller has the evidence to replace that controller (invariant 6).
func (e *election) create(ctx context.Context, n controllerNode) (s checkResult, done bool, err error) {
	// A malformed epoch cannot be incremented. No timer retries after errNoEpoch, so this
	// watch has to start the next election, once the znode is repaired.
	if n.badEpoch != nil {
		data, _, err := e.zk.GetW(ctx, znode.ControllerEpochPath)
		if err != nil {
			return s, false, err
		}
		if _, bad := znode.DecodeControllerEpoch(data); bad == nil {
			return s, false, nil // repaired before the watch was set
		}
		return s, false, errors.Join(errNoEpoch, n.badEpoch)
	}

	var ops []zookeeper.Op
	if n.exists {
		ops = append(ops, zookeeper.DeleteOp(znode.ControllerPath, n.version))
	}
	if !n.hasEpoch {
		n.epoch, n.epochVersion = znode.InitialControllerEpoch, 0
		ops = append(ops, zookeeper.CreateOp(znode.ControllerEpochPath, znode.EncodeControllerEpoch(n.epoch), zookeeper.Persistent))
	}

	// The lists of eligible leader replicas count only during an unbroken run of controller epochs
	// whose controllers have maintained them. Unless this transaction extends the run, the new
	// epoch voids every list.
	extends := n.eligibility.Reaches(n.epoch) && !e.denied
	if run := n.eligibility; extends {
		if run.LastEpoch++; run.LastEpoch != n.epoch+1 || !e.eligibility {
			run = znode.Eligibility{} // /controller_epoch has gone back, or this term breaks the run
		}
		ops = append(ops, zookeeper.SetOp(znode.EligibilityPath, run.Encode(), n.eligibilityVersion))
	}

	data := znode.Controller{Version: 2, BrokerID: e.brokerID, Timestamp: e.now(), KRaftEpoch: znode.NoKRaftEpoch}
	ops = append(ops,
		zookeeper.CreateOp(znode.ControllerPath, data.Encode(), zookeeper.Ephemeral),
		zookeeper.SetOp(znode.ControllerEpochPath, znode.EncodeControllerEpoch(n.epoch+1), n.epochVersion))

	// If the response is lost, the next attempt recognizes by this epoch that it has won.
	e.tried = n.epoch + 1
	results, err := e.zk.Multi(ctx, ops...)
	switch {
	case err == nil:
		return checkResult{id: e.brokerID, mine: true, won: true, epoch: e.tried,
			epochVersion: results[len(results)-1].Stat.Version}, true, nil
	case errors.Is(err, jute.ErrNodeExists), errors.Is(err, jute.ErrBadVersion), errors.Is(err, jute.ErrNoNode):
		// The znodes have changed since the read, as when another broker wins the race.
		return s, false, nil
	case errors.Is(err, jute.ErrNoAuth) && extends:
		// Kafka's ACL migration skips the eligibility znode. The next attempt leaves that znode
		// out, because its ACL would otherwise fail every election.
		e.denied = true
		return s, false, nil
	}
	return s, false, err
}
