// Package logburst limits the rate of log lines. [Logger] summarizes a burst, such
// as the thousands of leader changes of one failover. [Limiter] thins out a line
// that recurs indefinitely, such as the error of a client that keeps retrying.
// [Writer] absorbs the lines that arrive while the output is stalled.
package logburst

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

const (
	window      = time.Second
	maxSubjects = 100
)

// Logger summarizes bursts of similar lines. Lines are similar if they have the
// same message and the same "reason" attribute, so both must come from a fixed set.
// Within one window the first lines of a kind are logged unchanged. The rest are
// lowered to debug level and summarized in one line, which counts them and lists
// their subjects: the values of their first attribute.
//
// Routine changes of partitions go to [Logger.Count] instead, which logs only the summary.
//
// It is safe for concurrent use. Its owner calls Flush when it shuts down.
type Logger struct {
	out   *slog.Logger
	limit int

	// mu is a leaf, and is not held while a line is written.
	mu struct {
		sync.Mutex
		bursts map[kind]*burst
		causes causes
		timer  *time.Timer // ends the window; nil while none is open
	}
}

type kind struct {
	level           slog.Level
	message, reason string
}

type burst struct {
	lines    int
	subjects []string // of the lines beyond the limit
}

// New returns a Logger that writes up to limit similar lines per second to out.
func New(out *slog.Logger, limit int) *Logger { return &Logger{out: out, limit: limit} }

// Info logs like [slog.Logger.Info]; args are keys and values.
func (l *Logger) Info(message string, args ...any) { l.Log(slog.LevelInfo, message, args...) }

// Warn logs like [slog.Logger.Warn]; args are keys and values.
func (l *Logger) Warn(message string, args ...any) { l.Log(slog.LevelWarn, message, args...) }

// Log logs at the given level; args are keys and values.
func (l *Logger) Log(level slog.Level, message string, args ...any) {
	if !l.out.Enabled(context.Background(), level) {
		return
	}
	k := kind{level: level, message: message}
	var subject string
	for i := 0; i+1 < len(args); i += 2 {
		if args[i] == "reason" {
			k.reason, _ = args[i+1].(string)
		} else if i == 0 {
			subject = fmt.Sprint(args[1])
		}
	}
	if !l.admit(k, subject) {
		level = slog.LevelDebug
	}
	l.out.Log(context.Background(), level, message, args...)
}

// admit counts a line and reports whether it is within the limit.
func (l *Logger) admit(k kind, subject string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.openWindowLocked()
	b := l.mu.bursts[k]
	if b == nil {
		b = new(burst)
		l.mu.bursts[k] = b
	}
	if b.lines++; b.lines <= l.limit {
		return true
	}
	if len(b.subjects) < maxSubjects {
		b.subjects = append(b.subjects, subject)
	}
	return false
}

func (l *Logger) openWindowLocked() {
	if l.mu.timer == nil {
		l.mu.bursts, l.mu.timer = map[kind]*burst{}, time.AfterFunc(window, l.Flush)
	}
}

// Flush ends the window and writes its summaries.
func (l *Logger) Flush() {
	l.mu.Lock()
	bursts, counted := l.mu.bursts, l.mu.causes
	if l.mu.timer != nil {
		l.mu.timer.Stop()
	}
	l.mu.bursts, l.mu.causes, l.mu.timer = nil, causes{}, nil
	l.mu.Unlock()

	counted.log(l.out)
	for k, b := range bursts {
		if b.lines <= l.limit {
			continue
		}
		args := []any{"similar_events", b.lines - l.limit}
		if k.reason != "" {
			args = append(args, "reason", k.reason)
		}
		l.out.Log(context.Background(), k.level, k.message, append(args, "including", b.subjects)...)
	}
}
