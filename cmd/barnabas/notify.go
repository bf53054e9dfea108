package main

import (
	"context"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync/atomic"
)

// notifySystemd sends a state to the manager of a Type=notify unit, if there is
// one. See sd_notify(3).
func notifySystemd(logger *slog.Logger, state string) {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return
	}
	conn, err := net.Dial("unixgram", socket)
	if err == nil {
		defer conn.Close()
		_, err = conn.Write([]byte(state))
	}
	if err != nil {
		logger.Warn("systemd notification failed", "state", state, "err", err)
	}
}

// notifyFailure leaves the cause of the exit in "systemctl status".
func notifyFailure(logger *slog.Logger, err error) {
	// systemd drops a message that exceeds 4 KiB, and a status that is not UTF-8.
	const longestStatus = 2048
	cause := strings.Join(strings.Fields(err.Error()), " ")
	cause = strings.ToValidUTF8(cause[:min(len(cause), longestStatus)], "")
	notifySystemd(logger, "STATUS=failed: "+cause)
}

// startupStatus shows the warnings of a starting broker in "systemctl status", since
// "systemctl start" waits without a word.
type startupStatus struct {
	slog.Handler
	started *atomic.Bool
}

func (h startupStatus) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn && !h.started.Load() {
		status := "STATUS=starting: " + r.Message
		r.Attrs(func(a slog.Attr) bool { status += " " + a.String(); return true })
		notifySystemd(slog.New(h.Handler), strings.ReplaceAll(status, "\n", " "))
	}
	return h.Handler.Handle(ctx, r)
}

func (h startupStatus) WithAttrs(attrs []slog.Attr) slog.Handler {
	return startupStatus{h.Handler.WithAttrs(attrs), h.started}
}
