package preflight

import (
	"context"
	"log/slog"
)

// loggedFindings is a log handler that collects the warnings a component would
// log at startup.
type loggedFindings struct{ into *Findings }

func (loggedFindings) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}
func (l loggedFindings) WithAttrs([]slog.Attr) slog.Handler { return l }
func (l loggedFindings) WithGroup(string) slog.Handler      { return l }

func (l loggedFindings) Handle(_ context.Context, r slog.Record) error {
	text := r.Message
	for a := range r.Attrs {
		text += ", " + a.String()
	}
	l.into.addf("", "%s", text)
	return nil
}
