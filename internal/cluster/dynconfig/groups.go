package dynconfig

import (
	"context"
	"fmt"
	"sync"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/zk/znode"
)

// Groups holds the resolved configs of groups. It is safe for concurrent use.
type Groups struct {
	w        *Watcher
	defaults *config.Group
	byID     sync.Map // *config.Group; only groups with overrides
	longKeys sync.Map // []string; only groups that have some
}

// Groups reads the configs of all groups and keeps them current. Their defaults are
// read-only broker properties.
func (w *Watcher) Groups(ctx context.Context) (*Groups, error) {
	c, g := w.o.Config.Load(), &Groups{w: w}
	g.defaults, _ = c.Group(nil) // only overrides can be invalid
	if !c.GroupConfigs() {
		return g, nil
	}
	return g, w.Subscribe(ctx, znode.GroupEntity, func(e znode.ConfigEntity, props map[string]string) {
		if keys := c.LongGroupKeys(props); keys != nil {
			g.longKeys.Store(e.Name, keys)
		} else {
			g.longKeys.Delete(e.Name)
		}

		if len(props) == 0 {
			g.byID.Delete(e.Name)
			return
		}
		resolved, err := c.Group(props)
		if err != nil {
			w.o.Logger.Warn("invalid group config", "group", e.Name, "err", err)
		}
		g.byID.Store(e.Name, resolved)
	})
}

// Of returns a group's config.
func (g *Groups) Of(id string) *config.Group {
	if c, ok := g.byID.Load(id); ok {
		return c.(*config.Group)
	}
	return g.defaults
}

// Delays returns the share.delivery.delay.ms of each group that has one.
func (g *Groups) Delays() map[string]time.Duration {
	delays := map[string]time.Duration{}
	for id, c := range g.byID.Range {
		if delay := c.(*config.Group).Delay; delay > 0 {
			delays[id.(string)] = delay
		}
	}
	return delays
}

// LongKeys returns, by group, the keys of the configs that no response can carry.
func (g *Groups) LongKeys() map[string][]string {
	byGroup := map[string][]string{}
	for id, keys := range g.longKeys.Range {
		byGroup[id.(string)] = keys.([]string)
	}
	return byGroup
}

// Check returns an error if a group's config is unreadable and no earlier overrides are
// known. Of returns the defaults then, which may be far from what was set.
func (g *Groups) Check(id string) error {
	if _, known := g.byID.Load(id); known {
		return nil
	}
	return g.w.groupError(id)
}

// Confirm returns nil once Of reflects every change announced before the call. It
// precedes decisions that cannot be undone.
func (g *Groups) Confirm(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	select {
	case <-g.w.running: // callbacks must not fire during startup
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := g.w.CatchUp(ctx); err != nil {
		return fmt.Errorf("confirming the group config with ZooKeeper: %w", err)
	}
	return g.w.groupError(id)
}

// noteGroup records the outcome of reading a group's config, after it is applied.
func (w *Watcher) noteGroup(id string, err error) {
	if err == nil {
		w.unreadableGroups.Delete(id)
	} else {
		w.unreadableGroups.Store(id, err)
	}
}

func (w *Watcher) groupError(id string) error {
	if err, ok := w.unreadableGroups.Load(id); ok {
		return fmt.Errorf("the group config is unreadable: %w", err.(error))
	}
	return nil
}
