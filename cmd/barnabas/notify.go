package main

import (
	"log/slog"
	"net"
	"os"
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
