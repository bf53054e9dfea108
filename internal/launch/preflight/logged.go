package preflight

import (
	"context"
	"log/slog"
	"strings"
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
	var text strings.Builder
	text.WriteString(r.Message)
	for a := range r.Attrs {
		text.WriteString(", " + a.String())
	}
	l.into.addf("", "%s", text.String())
	return nil
}
