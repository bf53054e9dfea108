package main

import (
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
)

func TestSystemdLearnsWhyStartupWaits(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	systemd, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	t.Setenv("NOTIFY_SOCKET", socket)
	status := startupStatus{slog.NewTextHandler(io.Discard, nil), new(atomic.Bool)}
	logger := slog.New(status).With("part", "zookeeper")
	logger.Info("progress")
	logger.Warn("failed to connect", "server", "zk:2181")
	status.started.Store(true)
	logger.Warn("later")
	notifySystemd(logger, "READY=1")
	for _, want := range []string{"STATUS=starting: failed to connect server=zk:2181", "READY=1"} {
		message := make([]byte, 100)
		if n, _, err := systemd.ReadFrom(message); string(message[:n]) != want {
			t.Errorf("notification %q, %v; want %q", message[:n], err, want)
		}
	}
}
