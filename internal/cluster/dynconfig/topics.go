package dynconfig

import (
	"context"
	"errors"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// errNoConfig applies to a log whose topic has no config znode. Every tool creates one
// with the topic, so it was deleted, or ZooKeeper was restored from a backup.
var errNoConfig = errors.New("the topic has no config in ZooKeeper")

// topic is a topic that existed at startup or has a log on this broker. It is
// guarded by Watcher.mu.
type topic struct {
	stored
	resolved *config.Topic // nil until a log needs it
	against  *defaults     // the basis of resolved; nil once the overrides change
	invalid  string        // the last reported validation error
	unknown  []string      // the last reported unknown keys
}

// LoadTopics reads the overrides of topics whose logs are about to be opened: topic
// creation sends no notification. The controller may have used another ZooKeeper
// server, hence the barrier (invariant 1).
func (w *Watcher) LoadTopics(ctx context.Context, names []string) error {
	if len(names) == 0 {
		return nil
	}
	entities := make([]znode.ConfigEntity, len(names))
	for i, name := range names {
		entities[i] = znode.TopicConfig(name)
	}
	return w.serial.Do(ctx, func() error {
		if err := w.o.ZooKeeper.Barrier(ctx); err != nil {
			return err
		}
		found, err := w.read(ctx, entities)
		for e, s := range found {
			if w.setTopic(e.Name, s, true) {
				w.o.TopicChanged(e.Name)
			}
		}
		return err
	})
}

// ForgetTopic stops tracking a topic that no longer has a replica on this broker.
func (w *Watcher) ForgetTopic(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.mu.topics, name)
}

// applyTopic applies a topic that was read again. The caller holds w.serial.
func (w *Watcher) applyTopic(name string, s stored) {
	w.mu.Lock()
	tracked := w.mu.topics[name] != nil
	w.mu.Unlock()
	// The controller must also be notified of topics that have no replica here.
	if changed := w.setTopic(name, s, !w.opened); w.opened && (changed || !tracked && s.err == nil) {
		w.o.TopicChanged(name)
	}
}

// setTopic stores a topic's overrides and reports whether they replace different
// ones. An untracked topic is ignored unless track is set.
func (w *Watcher) setTopic(name string, s stored, track bool) (changed bool) {
	if s.props == nil && s.err == nil {
		s.err = errNoConfig
	}
	var old stored
	w.mu.Lock()
	if t := w.mu.topics[name]; t != nil {
		old, s = t.stored, s.orLast(t.stored)
		if t.stored, changed = s, !s.equal(old); changed {
			t.against = nil
		}
	} else if track {
		w.mu.topics[name] = &topic{stored: s}
	}
	w.mu.Unlock()
	if changed {
		w.logChange(znode.TopicConfig(name), old.props, s.props)
	}
	return changed
}

// Topic returns the configuration for a topic's logs (invariant 2).
func (w *Watcher) Topic(name string) *config.Topic {
	w.mu.Lock()
	t := w.mu.topics[name]
	if t == nil {
		t = &topic{err: errNoConfig}
		w.mu.topics[name] = t
	}
	before := *t
	if t.against != w.mu.defaults {
		t.resolve(w.mu.defaults)
	}
	now := *t
	w.mu.Unlock()

	if now.invalid != "" && now.invalid != before.invalid {
		w.o.Logger.Warn("ignoring invalid topic config", "topic", name, "err", now.invalid)
	}
	if len(now.unknown) > 0 && !slices.Equal(now.unknown, before.unknown) {
		w.o.Logger.Info("ignoring unknown topic config keys", "topic", name, "keys", now.unknown)
	}
	switch reason := now.suspended(); reason {
	case before.suspended():
	case "":
		w.o.Logger.Info("retention and compaction resumed", "topic", name)
	default:
		w.o.Logger.Warn("retention and compaction suspended", "topic", name, "reason", reason)
	}
	return now.resolved
}

// ReadableTopic is Topic, or nil if ZooKeeper has denied every read of the
// topic's overrides. Such a topic must not be served: its min.insync.replicas,
// for one, is unknown.
func (w *Watcher) ReadableTopic(name string) *config.Topic {
	w.mu.Lock()
	t := w.mu.topics[name]
	denied := t != nil && t.props == nil && t.resolved == nil && errors.Is(t.err, jute.ErrNoAuth)
	w.mu.Unlock()
	if denied {
		return nil
	}
	return w.Topic(name)
}

// TopicsInDoubt returns the number of topics on this broker whose retention and
// compaction are suspended.
func (w *Watcher) TopicsInDoubt() (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.mu.topics {
		if t.suspended() != "" || t.resolved != nil && w.stale.Load() {
			n++
		}
	}
	return n
}

// TopicsWhere returns the sorted names of the tracked topics whose overrides match. match must be brief.
func (w *Watcher) TopicsWhere(match func(overrides map[string]string) bool) (names []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, t := range w.mu.topics {
		if match(t.props) {
			names = append(names, name)
		}
	}

	slices.Sort(names)
	return names
}

func (t *topic) resolve(d *defaults) {
	c, err := d.broker.StoredTopic(t.props, d.doubtful)
	if t.invalid = ""; err != nil {
		t.invalid = err.Error()
	}
	if t.unknown = nil; len(t.props) > 0 {
		_, all := d.broker.Topic(t.props)
		t.unknown = keysOf(all, func(e *config.Error) bool { return e.Kind == config.UnknownKey })
	}
	if t.err != nil {
		c = c.SuspendCleanup(t.err.Error())
	}
	if c.MinInsyncReplicas < 2 && t.minISRInDoubt(err) {
		careful := *c
		careful.MinInsyncReplicas = 2 // or the replication factor, if that is less
		c = &careful
	}
	t.resolved, t.against = c, d
}

// minISRInDoubt reports whether min.insync.replicas is invalid, or may be hidden in an
// unreadable znode. The default of 1 would then acknowledge unreplicated records.
func (t *topic) minISRInDoubt(invalid error) bool {
	const key = "min.insync.replicas"
	if _, set := t.props[key]; !set {
		return t.err != nil && !errors.Is(t.err, errNoConfig)
	}
	return slices.Contains(keysOf(invalid, func(*config.Error) bool { return true }), key)
}

// keysOf returns the keys of the matching validation errors.
func keysOf(err error, match func(*config.Error) bool) (keys []string) {
	all, _ := err.(config.Errors)
	for _, e := range all {
		if match(e) {
			keys = append(keys, e.Key)
		}
	}
	return keys
}

func (t *topic) suspended() string {
	if t.resolved == nil {
		return ""
	}
	return t.resolved.CleanupSuspended
}
