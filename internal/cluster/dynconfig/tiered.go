package dynconfig

import "barnabas/internal/config"

// TieredTopics returns the set of known topics that have remote.storage.enable.
func (w *Watcher) TieredTopics() map[string]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	tiered := map[string]bool{}
	for name, t := range w.mu.topics {
		if config.Tiered(t.props) {
			tiered[name] = true
		}
	}
	return tiered
}
