//go:build interop && release

package compat

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"testing"

	"barnabas/test/support/bank"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func TestTransactionsStayExactThroughAnUpgradeAndRollbackOfASecureCluster(t *testing.T) {
	c := startBusyCluster(t, real.PreviousRelease)
	for _, program := range []string{real.Binary(t), c.released} {
		for _, n := range c.Nodes {
			c.replace(n, program)
		}
		c.Await("status", "The cluster is healthy")
	}
	c.checkLedger()
}

// busyCluster is three nodes from a release's barnabas init, on which the bank is at work.
type busyCluster struct {
	*fixture.Secured
	t        *testing.T
	released string // the release's binary
	bank     *bank.Bank
	work     *bank.Run
}

func startBusyCluster(t *testing.T, commit string) *busyCluster {
	c := &busyCluster{t: t, bank: bank.New(bank.Options{Sink: true})}
	_, c.released = real.ReleaseAt(t, commit)
	c.Secured = fixture.NewSecuredBy(t, c.released, 3, nil, fixture.OfRelease(commit))
	c.Start(c.Nodes...)

	target := bank.Cluster{Bootstrap: c.Bootstrap, Dial: c.dialAsAdmin}
	must(t, c.bank.Create(t.Context(), target))
	c.work = c.bank.Start(t.Context(), target)
	t.Cleanup(c.work.Stop)
	must(t, c.work.Await(2))
	return c
}

// replace restarts a node with another binary. The node stops while transactions are open, and misses some commits.
func (c *busyCluster) replace(n *fixture.Node, program string) {
	c.t.Helper()
	must(c.t, c.work.Hold())
	if status := n.Stop(); status != 0 {
		c.t.Errorf("exit status of node %d = %d, want 0", n.ID, status)
	}
	c.work.Release()
	must(c.t, c.work.Await(2))

	n.Binary = program
	c.Start(n)
	must(c.t, c.work.Await(2))
}

// checkLedger ends the bank's work, and fails the test for whatever was lost, duplicated or left open.
func (c *busyCluster) checkLedger() {
	c.t.Helper()
	if err := c.work.Finish().Err(); err != nil {
		c.t.Errorf("the bank's findings = %v, want none", err)
	}
	transfers, transactions := c.bank.Acknowledged()
	c.t.Logf("checked %d transfers and %d transactions", transfers, transactions)
}

// dialAsAdmin returns a connection that has logged in, because the bank has neither TLS nor SASL.
func (c *busyCluster) dialAsAdmin(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := c.DialTLS(ctx, network, address)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	if err := logIn(ctx, conn, scram.Auth{User: "admin", Pass: c.Password}); err != nil {
		conn.Close()
		return nil, fmt.Errorf("log in at %s: %w", address, err)
	}
	return conn, nil
}

func logIn(ctx context.Context, conn net.Conn, auth scram.Auth) error {
	mechanism := auth.AsSha512Mechanism()
	handshake := &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism.Name()}
	if err := exchange(conn, handshake, handshake.ResponseKind()); err != nil {
		return err
	}

	session, message, err := mechanism.Authenticate(ctx, "")
	for done := false; err == nil && !done; {
		var response kmsg.SASLAuthenticateResponse
		if err := exchange(conn, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: message}, &response); err != nil {
			return err
		}
		if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
			return err
		}
		done, message, err = session.Challenge(response.SASLAuthBytes)
	}
	return err
}

// exchange sends a request of a version without tagged fields, and reads its response.
func exchange(conn net.Conn, request kmsg.Request, response kmsg.Response) error {
	if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, 0)); err != nil {
		return err
	}

	var header struct{ Size, CorrelationID int32 }
	if err := binary.Read(conn, binary.BigEndian, &header); err != nil {
		return err
	}
	body, err := io.ReadAll(io.LimitReader(conn, int64(header.Size)-4))
	if err != nil {
		return err
	}
	return response.ReadFrom(body)
}
