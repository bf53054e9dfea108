package configs

import (
	"context"

	"barnabas/internal/operation/topics"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// SegmentWarner warns of topics whose retention.bytes is below the size of their segments. Such a setting
// deletes nothing unexpected, so it asks no question. One goroutine uses it, for one command.
type SegmentWarner struct {
	Call   *cli.Call
	Client *kgo.Client

	defaults *topics.SegmentDefaults // nil until a topic needs them
}

// Check prints the warning, if any, for a topic as it is after a change.
func (w *SegmentWarner) Check(topic string, change topics.ConfigChange) {
	if w.Call.Script || !change.AffectsSegmentFit() {
		return
	}

	if w.defaults == nil {
		ctx, cancel := context.WithTimeout(w.Call.Context, lookupTimeout)
		defer cancel()
		w.defaults = new(topics.ReadSegmentDefaults(ctx, w.Client))
	}
	if warning := w.defaults.Warning(topic, change); warning != "" {
		w.Call.Warnf("%s", warning)
	}
}
