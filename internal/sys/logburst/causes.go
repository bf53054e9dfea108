package logburst

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
)

// Count logs what has happened to one partition at debug level. At the end of the window, each
// message and cause gets one line at info level, which counts the partitions and has the details
// of the first as an example.
//
// cause and details are keys and values. cause has what all partitions of one event share, such
// as the broker that has failed. details names the partition. Neither may change after the call.
func (l *Logger) Count(message string, cause []any, details ...any) {
	if !l.out.Enabled(context.Background(), slog.LevelInfo) {
		return
	}
	if l.out.Enabled(context.Background(), slog.LevelDebug) {
		l.out.Debug(message, slices.Concat(details, cause)...)
	}

	// A failover calls this for each partition, so the key is built on the stack.
	key := fmt.Appendln(append(make([]byte, 0, 256), message...), cause...)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.openWindowLocked()
	l.mu.causes.add(key, summary{message: message, cause: cause, example: details})
}

// causes are the summaries of one window.
type causes struct {
	inOrder []*summary // of their first lines, so that an ISR's shrink precedes its expansion
	byKey   map[string]*summary
}

type summary struct {
	message        string
	cause, example []any
	partitions     int
}

func (c *causes) add(key []byte, first summary) {
	if c.byKey == nil {
		c.byKey = map[string]*summary{}
	}
	s := c.byKey[string(key)]
	if s == nil {
		s = new(first)
		c.byKey[string(key)] = s
		c.inOrder = append(c.inOrder, s)
	}
	s.partitions++
}

func (c *causes) log(out *slog.Logger) {
	for _, s := range c.inOrder {
		out.Info(s.message, slices.Concat([]any{"partitions", s.partitions}, s.cause, []any{slog.Group("example", s.example...)})...)
	}
}
