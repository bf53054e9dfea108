package zookeeper

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"time"

	"barnabas/internal/sys/pacing"
)

// versionAttempts bounds how often the server of one connection is asked for its version. The first
// pause is a second, and each doubles.
const versionAttempts = 6

// ServerVersion sends the command srvr on a new connection, and returns the server's version, such as
// 3.8.4, or "" if the response has none. The command needs no session or login, and ZooKeeper allows it
// whatever 4lw.commands.whitelist says.
func ServerVersion(conn net.Conn) (string, error) {
	if _, err := io.WriteString(conn, "srvr"); err != nil {
		return "", err
	}

	response, _ := io.ReadAll(io.LimitReader(conn, 4096)) // old servers reset the connection after responding
	if m := regexp.MustCompile(`version: (\d+(\.\d+)+)`).FindSubmatch(response); m != nil {
		return string(m[1]), nil
	}
	return "", nil
}

// hasMultiRead reports whether a version is 3.6 or later.
func hasMultiRead(version string) bool {
	var major, minor int
	_, err := fmt.Sscanf(version, "%d.%d", &major, &minor)
	return err == nil && (major > 3 || major == 3 && minor >= 6)
}

// detectMultiRead allows multiRead on the current connection if its server has it. A server without it
// closes the connection on one, so the session must not find that out by trying (invariant 11).
//
// The connection's owner ends ctx and waits for this before it connects again. So the result cannot
// apply to the next server, which may be older even if it has the same address.
func (c *Client) detectMultiRead(ctx context.Context, host, addr string) {
	version, err := c.askVersion(ctx, host, addr)
	for retry := 0; err != nil && retry < versionAttempts-1; retry++ {
		if !pacing.Sleep(ctx, time.Second<<retry) {
			return
		}
		version, err = c.askVersion(ctx, host, addr)
	}
	if err != nil {
		c.options.Logger.Info("ZooKeeper server's version is unknown; reading znodes one by one", "server", addr, "err", err)
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.hasMultiRead = hasMultiRead(version)
}

func (c *Client) askVersion(ctx context.Context, host, addr string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.options.ConnectTimeout)
	defer cancel()

	socket, err := c.options.Dial(ctx, addr)
	if err != nil {
		return "", err
	}
	stop := context.AfterFunc(ctx, func() { socket.Close() })
	defer stop()
	defer socket.Close()

	conn := socket
	if c.options.TLS != nil {
		conn = tls.Client(socket, c.options.TLS(host))
	}
	version, err := ServerVersion(conn)
	if err == nil && version == "" { // also how a server at its maxClientCnxns responds
		err = errors.New("no version in the response to srvr")
	}
	return version, err
}
