package dynconfig

import "strings"

// TieredTopics returns the set of known topics that have remote.storage.enable.
func (w *Watcher) TieredTopics() map[string]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	tiered := map[string]bool{}
	for name, t := range w.mu.topics {
		if strings.EqualFold(strings.TrimSpace(t.props["remote.storage.enable"]), "true") {
			tiered[name] = true
		}
	}
	return tiered
}
