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
	"barnabas/internal/tool/cli"
)

// The options of the commands that keep running.
var (
	logFormatOption = cli.Option{Name: "log-format", Arg: "format", Default: "text", Values: []string{"text", "json"},
		Text: "Log as text or json, to standard error."}
	logLevelOption = cli.Option{Name: "log-level", Arg: "level", Default: "info", Values: []string{"debug", "info", "warn", "error"},
		Text: "Log from this level on: debug, info, warn or error."}
)

// newLogger returns the logger, and its level, which may change while it is used.
func newLogger(a *cli.Args) (*slog.Logger, *slog.LevelVar, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(a.Text("log-level"))); err != nil {
		return nil, nil, fmt.Errorf("invalid --log-level %q: expected debug, info, warn or error", a.Text("log-level"))
	}
	current := &slog.LevelVar{}
	current.Set(level)
	options := &slog.HandlerOptions{Level: current, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr { return bounded(a) }}
	// A broker whose log shares a hung disk must still hand over its partitions.
	var logger *slog.Logger
	out := logburst.NewWriter(os.Stderr, func(lines int) { logger.Warn("log output was stalled; lines were dropped", "lines", lines) })
	flushLog = func() { out.Flush(10 * time.Second) }
	lines := io.MultiWriter(&recentLog, journal.ForLog(out, os.Stderr))
	switch a.Text("log-format") {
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
		return nil, nil, fmt.Errorf("invalid --log-format %q: expected text or json", a.Text("log-format"))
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
