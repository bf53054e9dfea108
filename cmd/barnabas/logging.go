package main

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"barnabas/internal/diagnosis/bundle"
	"barnabas/internal/sys/journal"
	"barnabas/internal/sys/logburst"

	"github.com/spf13/cobra"
)

// logFlags are the flags of the subcommands that keep running.
type logFlags struct{ format, level string }

func (f *logFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.format, "log-format", "text", "log as text or json, to standard error")
	cmd.Flags().StringVar(&f.level, "log-level", "info", "log from this level on: debug, info, warn or error")
}

// logger returns the logger, and its level, which may change while it is used.
func (f *logFlags) logger() (*slog.Logger, *slog.LevelVar, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(f.level)); err != nil {
		return nil, nil, fmt.Errorf("invalid --log-level %q: expected debug, info, warn or error", f.level)
	}
	current := &slog.LevelVar{}
	current.Set(level)
	options := &slog.HandlerOptions{Level: current, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr { return bounded(a) }}
	// A broker whose log shares a hung disk must still hand over its partitions.
	var logger *slog.Logger
	out := logburst.NewWriter(os.Stderr, func(lines int) { logger.Warn("log output was stalled; lines were dropped", "lines", lines) })
	flushLog = func() { out.Flush(10 * time.Second) }
	lines := io.MultiWriter(&recentLog, journal.ForLog(out, os.Stderr))
	switch f.format {
	case "text":
		logger = slog.New(slog.NewTextHandler(lines, options))
	case "json":
		options.ReplaceAttr = func(_ []string, a slog.Attr) slog.Attr {
			if a.Value.Kind() == slog.KindDuration { // as in text, not a number of nanoseconds
				a.Value = slog.StringValue(a.Value.Duration().String())
			}
			return bounded(a)
		}
		logger = slog.New(slog.NewJSONHandler(lines, options))
	default:
		return nil, nil, fmt.Errorf("invalid --log-format %q: expected text or json", f.format)
	}
	return logger, current, nil
}

// recentLog has the last lines of this process, for debug-bundle.
var recentLog bundle.RecentLog

// flushLog waits for the log lines that are still pending at exit.
var flushLog = func() {}

// longest bounds a value in the log: it may hold what anybody wrote into a znode
// or a request.
const longest = 1024

// bounded truncates a long string or error, but not a stack trace.
func bounded(a slog.Attr) slog.Attr {
	text := ""
	switch v := a.Value.Any().(type) {
	case string:
		text = v
	case error:
		text = v.Error()
	default:
		return a
	}
	if len(text) > longest && a.Key != "stack" {
		a.Value = slog.StringValue(fmt.Sprintf("%s... (%d bytes)", strings.ToValidUTF8(text[:longest], ""), len(text)))
	}
	return a
}
