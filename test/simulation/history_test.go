package simulation

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
)

// history is what happened in one run, in order of virtual time.
type history struct {
	start time.Time

	mu         sync.Mutex
	events     []event
	violations []string
	quiet      *quietTime
}

// quietTime is the time from one fault to the next.
type quietTime struct{ next chan struct{} } // closed at its end

// faults returns the present quietTime.
func (h *history) faults() *quietTime {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.quiet == nil {
		h.quiet = &quietTime{make(chan struct{})}
	}
	return h.quiet
}

func (h *history) noteFault() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.quiet != nil {
		close(h.quiet.next)
		h.quiet = nil
	}
}

// event is formatted only if the history is printed.
type event struct {
	at     time.Duration
	source string
	detail bool // left out of the summary
	format string
	args   []any
}

func brief(d time.Duration) time.Duration { return d.Round(time.Millisecond) }

func (h *history) record(e event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	e.at = time.Since(h.start)
	h.events = append(h.events, e)
}

func (h *history) add(source, format string, args ...any) {
	if source == "fault" {
		h.noteFault()
	}
	h.record(event{source: source, format: format, args: args})
}

func (h *history) detail(source, format string, args ...any) {
	h.record(event{source: source, detail: true, format: format, args: args})
}

// The invariants, by the names that violations are reported under.
const (
	durability   = "durability"
	ordering     = "ordering"
	atomicity    = "atomicity"
	agreement    = "agreement"
	retention    = "retention"
	compaction   = "compaction"
	progress     = "progress"
	liveness     = "liveness"
	availability = "availability"
	space        = "space"
	validation   = "validation"
	falseAlarm   = "false alarm"
	panics       = "panic"
)

// violate records a violation; only the first few are kept.
func (h *history) violate(invariant, format string, args ...any) {
	text := invariant + ": " + fmt.Sprintf(format, args...)
	h.mu.Lock()
	keep := len(h.violations) < 5 && !slices.Contains(h.violations, text)
	if keep {
		h.violations = append(h.violations, text)
	}
	h.mu.Unlock()
	if keep {
		h.add("VIOLATION", "%s", text)
	}
}

func (h *history) text(details bool) string { return h.textFrom(0, details) }

func (h *history) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.events)
}

// textFrom leaves out the events before an earlier result of count.
func (h *history) textFrom(first int, details bool) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var b strings.Builder
	for _, e := range h.events[first:] {
		if details || !e.detail {
			fmt.Fprintf(&b, "%9.4f %-9s %s\n", e.at.Seconds(), e.source, fmt.Sprintf(e.format, e.args...))
		}
	}
	return b.String()
}

// logHandler adds a broker's log to the history for as long as its process lives.
type logHandler struct {
	history *history
	source  string
	net     *endpoint
	attrs   []slog.Attr
}

func (h logHandler) Enabled(context.Context, slog.Level) bool { return !h.net.dead.Load() }

func (h logHandler) Handle(_ context.Context, r slog.Record) error {
	attrs := slices.Clone(h.attrs)
	r.Attrs(func(a slog.Attr) bool {
		if a.Value.Kind() == slog.KindAny { // it may change before it is printed
			a.Value = slog.StringValue(a.Value.String())
		}
		attrs = append(attrs, a)
		return true
	})

	// A failure is explained by each partition's changes of leader and ISR, which are at debug level.
	if r.Level < slog.LevelInfo && !slices.ContainsFunc(attrs, func(a slog.Attr) bool { return a.Key == "partition" }) {
		return nil
	}

	h.history.detail(h.source, "%v %s %v", r.Level, r.Message, attrs)
	if slices.ContainsFunc(attrs, func(a slog.Attr) bool { return a.Key == "panic" }) {
		h.history.violate(panics, "%s: %s %v", h.source, r.Message, attrs)
	}
	return nil
}

func (h logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.attrs = slices.Concat(h.attrs, attrs)
	return h
}

func (h logHandler) WithGroup(string) slog.Handler { return h }
