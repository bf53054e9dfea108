package dynconfig

import (
	"context"
	"sync"

	"barnabas/internal/config"
	"barnabas/internal/zk/znode"
)

// Groups holds the resolved configs of groups. It is safe for concurrent use.
type Groups struct {
	defaults *config.Group
	byID     sync.Map // *config.Group; only groups with overrides
}

// Groups reads the configs of all groups and keeps them current. Their defaults are
// read-only broker properties.
func (w *Watcher) Groups(ctx context.Context) (*Groups, error) {
	c, g := w.o.Config.Load(), new(Groups)
	g.defaults, _ = c.Group(nil) // only overrides can be invalid
	if !c.GroupConfigs() {
		return g, nil
	}
	return g, w.Subscribe(ctx, znode.GroupEntity, func(e znode.ConfigEntity, props map[string]string) {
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
