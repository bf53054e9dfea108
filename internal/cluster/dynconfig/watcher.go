package dynconfig

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// Options configure a Watcher.
type Options struct {
	ZooKeeper *zookeeper.Client
	Logger    *slog.Logger
	BrokerID  int32
	// Config receives the dynamic broker properties.
	Config *config.Dynamic
	// TopicChanged is called when [Watcher.Topic] may have a new result for a
	// topic. Changes of broker defaults are announced by Config instead.
	TopicChanged func(topic string)
}

// Watcher keeps a broker's view of /config current.
type Watcher struct {
	o        Options
	follower *Follower
	retry    wakeup.Signal // failed is not empty
	running  chan struct{} // closed by Run
	stale    atomic.Bool   // the last Confirm failed

	unreadableGroups sync.Map // by id, the error of the last read; written under serial

	serial        semaphore.Semaphore // invariant 5; guards the fields below
	subscriptions map[znode.EntityType][]func(znode.ConfigEntity, map[string]string)
	delivered     map[znode.ConfigEntity]map[string]string // non-empty configs that subscribers hold
	failed        map[znode.ConfigEntity]error             // entities to read again
	opened        bool                                     // the initial load is complete

	mu struct {
		sync.Mutex
		topics                 map[string]*topic
		perBroker, clusterWide stored
		defaults               *defaults
	}
}

// stored is the result of reading an entity. For a missing znode it is zero.
type stored struct {
	props map[string]string
	err   error // the znode is unreadable or malformed
}

func (s stored) equal(other stored) bool {
	return maps.Equal(s.props, other.props) && (s.err == nil) == (other.err == nil)
}

// orLast keeps the last known properties if the read failed.
func (s stored) orLast(last stored) stored {
	if s.err != nil && s.props == nil {
		s.props = last.props
	}
	return s
}

// Open applies the stored broker properties and reads the overrides of all
// topics. It must be called before anything that calls Topic subscribes to
// o.Config.
func Open(ctx context.Context, o Options) (*Watcher, error) {
	w := &Watcher{
		o: o, retry: wakeup.NewSignal(), serial: semaphore.New(1), running: make(chan struct{}),
		subscriptions: map[znode.EntityType][]func(znode.ConfigEntity, map[string]string){},
		delivered:     map[znode.ConfigEntity]map[string]string{},
		failed:        map[znode.ConfigEntity]error{},
	}
	w.mu.topics = map[string]*topic{}

	w.setDefaults(o.Config.Load())
	o.Config.Subscribe(func(_, now *config.Broker) { w.setDefaults(now) })
	w.follower = NewFollower(FollowerOptions{
		ZooKeeper: o.ZooKeeper, Logger: o.Logger, Path: znode.ConfigChanges, Prefix: znode.ConfigChangePrefix,
		Reload: w.reloadAll, Changed: w.changed,
	})

	if err := w.reencodePasswords(ctx); err != nil {
		return nil, fmt.Errorf("re-encoding passwords: %w", err)
	}
	if err := w.follower.CatchUp(ctx); err != nil {
		return nil, err
	}

	for _, err := range w.failed {
		if errors.Is(err, jute.ErrNoAuth) {
			return nil, err
		}
	}
	// The static file may hold a password or a listener that the znode revoked.
	if err := w.failed[znode.BrokerConfig(o.BrokerID)]; err != nil && secured(o.Config.Load()) {
		return nil, fmt.Errorf("%w; the znode may restrict access, so repair or delete it", err)
	}

	w.opened = true
	return w, nil
}

// Run applies changes until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	close(w.running)
	var following sync.WaitGroup
	defer following.Wait()
	following.Go(func() { w.follower.Run(ctx) })
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.retry:
		}
		if !pacing.Sleep(ctx, retryBackoff) {
			return
		}
		if w.serial.Do(ctx, func() error { return w.reload(ctx, slices.Collect(maps.Keys(w.failed))) }) != nil {
			w.scheduleRetry()
		}
	}
}

// CatchUp returns once every change announced before the call is applied.
func (w *Watcher) CatchUp(ctx context.Context) error { return w.follower.CatchUp(ctx) }

// ApplyOwnChanges applies the changes that this session has written, which needs no barrier.
func (w *Watcher) ApplyOwnChanges(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	select {
	case <-w.running: // callbacks must not fire during startup
		_, _ = w.follower.poll(ctx) // Run is notified too, and logs and retries a failure
	case <-ctx.Done():
	}
}

// confirmTimeout bounds the wait for ZooKeeper in Confirm and ApplyOwnChanges.
const confirmTimeout = 10 * time.Second

// Confirm reports whether the applied configuration is current. Retention and
// compaction ask before they delete: a broker that is cut off from ZooKeeper
// cannot know that retention was raised meanwhile.
func (w *Watcher) Confirm(ctx context.Context) bool {
	bounded, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	select {
	case <-w.running: // callbacks must not fire during startup
	case <-bounded.Done():
		return false
	}
	err := w.CatchUp(bounded)
	switch stale := err != nil; {
	case ctx.Err() != nil || w.stale.Swap(stale) == stale:
	case stale:
		w.o.Logger.Warn("retention and compaction suspended", "reason", "cannot confirm topic configs with ZooKeeper", "err", err)
	default:
		w.o.Logger.Info("retention and compaction resumed")
	}
	return err == nil
}

func (w *Watcher) scheduleRetry() {
	w.retry.Wake()
}

func (w *Watcher) changed(ctx context.Context, notifications [][]byte) error {
	var entities []znode.ConfigEntity
	for _, data := range notifications {
		e, err := znode.DecodeConfigChange(data)
		if err != nil {
			w.o.Logger.Warn("malformed config change notification; reloading all configs", "err", err)
			return w.reloadAll(ctx)
		}
		entities = append(entities, e)
	}
	return w.serial.Do(ctx, func() error { return w.reload(ctx, entities) })
}

// reloadAll reads every entity that is stored now or was stored before.
func (w *Watcher) reloadAll(ctx context.Context) error {
	return w.serial.Do(ctx, func() error {
		entities := []znode.ConfigEntity{znode.BrokerDefaultConfig()}
		for _, t := range append(slices.Collect(maps.Keys(w.subscriptions)), znode.TopicEntity) {
			listed, err := list(ctx, w.o.ZooKeeper, t)
			if err != nil {
				return err
			}
			entities = append(entities, listed...)
		}
		entities = slices.AppendSeq(entities, maps.Keys(w.delivered))
		w.mu.Lock()
		for name := range w.mu.topics {
			entities = append(entities, znode.TopicConfig(name))
		}
		w.mu.Unlock()
		return w.reload(ctx, entities)
	})
}

// reload reads and applies entities. The caller holds w.serial.
func (w *Watcher) reload(ctx context.Context, entities []znode.ConfigEntity) error {
	own, all := znode.BrokerConfig(w.o.BrokerID), znode.BrokerDefaultConfig()
	var wanted []znode.ConfigEntity
	for _, e := range entities {
		switch {
		case e == own || e == all: // they are validated together
			wanted = append(wanted, own, all)
		case e.Type == znode.TopicEntity || len(w.subscriptions[e.Type]) > 0:
			wanted = append(wanted, e)
		}
	}

	found, err := w.read(ctx, wanted)
	if err != nil {
		return err
	}

	for e, s := range found {
		switch e.Type {
		case znode.BrokerEntity:
		case znode.TopicEntity:
			w.applyTopic(e.Name, s)
		case znode.GroupEntity: // the defaults would drop dead letters and deliver aborted records
			w.deliver(e, s.orLast(stored{props: w.delivered[e]}).props)
			w.noteGroup(e.Name, s.err)
		default:
			w.deliver(e, s.props)
		}
	}

	if _, ok := found[own]; ok {
		w.applyBroker(found[own], found[all])
	}
	return nil
}

// read reads entities and schedules a retry of those that fail (invariant 3).
// The caller holds w.serial.
func (w *Watcher) read(ctx context.Context, entities []znode.ConfigEntity) (map[znode.ConfigEntity]stored, error) {
	found, err := readEntities(ctx, w.o.ZooKeeper, entities)
	for e, s := range found {
		if s.err == nil {
			delete(w.failed, e)
			continue
		}
		if w.failed[e] == nil {
			w.o.Logger.Error("failed to read config; retrying", "err", s.err)
		}
		w.failed[e] = s.err
		w.scheduleRetry()
	}
	return found, err
}

// Subscribe calls apply for every stored user, client, IP or group entity of type t
// before it returns, and afterwards for each change. Users include their
// clients. Empty props mean that the entity was removed or is unreadable. Calls
// are serialized; apply must not modify props or call the Watcher.
func (w *Watcher) Subscribe(ctx context.Context, t znode.EntityType, apply func(e znode.ConfigEntity, props map[string]string)) error {
	return w.serial.Do(ctx, func() error {
		if len(w.subscriptions[t]) == 0 {
			if err := w.loadType(ctx, t); err != nil {
				return err
			}
		}
		w.subscriptions[t] = append(w.subscriptions[t], apply)
		for e, props := range w.delivered {
			if e.Type == t {
				apply(e, props)
			}
		}
		return nil
	})
}

func (w *Watcher) loadType(ctx context.Context, t znode.EntityType) error {
	if err := w.o.ZooKeeper.Barrier(ctx); err != nil {
		return err
	}
	entities, err := list(ctx, w.o.ZooKeeper, t)
	if err != nil {
		return err
	}
	found, err := w.read(ctx, entities)
	for e, s := range found {
		if len(s.props) > 0 {
			w.delivered[e] = s.props
		}
		if t == znode.GroupEntity {
			w.noteGroup(e.Name, s.err)
		}
	}
	return err
}

func (w *Watcher) deliver(e znode.ConfigEntity, props map[string]string) {
	if maps.Equal(w.delivered[e], props) {
		return
	}
	w.logChange(e, w.delivered[e], props)
	if w.delivered[e] = props; len(props) == 0 {
		delete(w.delivered, e)
	}
	for _, apply := range w.subscriptions[e.Type] {
		apply(e, props)
	}
}
