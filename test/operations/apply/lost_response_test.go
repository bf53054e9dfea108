//go:build interop

package apply

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"barnabas/internal/tool/apply"
	"barnabas/internal/tool/cli"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// losingConn ends in place of the response to the first request with a key, which the broker has then carried out.
type losingConn struct {
	net.Conn
	key           kmsg.Key
	hasLost       *atomic.Bool // shared by all connections of a command
	losesResponse atomic.Bool
}

func (c *losingConn) Write(frame []byte) (int, error) {
	if kmsg.Key(binary.BigEndian.Uint16(frame[4:])) == c.key && c.hasLost.CompareAndSwap(false, true) {
		c.losesResponse.Store(true)
	}
	return c.Conn.Write(frame)
}

func (c *losingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.losesResponse.Load() {
		return 0, io.EOF
	}
	return n, err
}

// A run that ended at a lost response would leave the user's connections open, and the next run finds no password to revoke.
func TestARunCompletesAndRevokesAfterALostResponse(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, withACLs...)
	before := "apply --prune " + file(t, "users: [{name: billing, password: secret}]")
	after := file(t, "topics: [{name: orders}]\nusers: [{name: billing, mechanisms: [], acls: [{resource: {type: cluster}, operations: [describe]}]}]")

	for _, key := range []kmsg.Key{kmsg.CreateTopics, kmsg.CreateACLs, kmsg.AlterUserSCRAMCredentials} {
		c.Run(before)
		var hasLost atomic.Bool
		ctx := cli.WithDialer(t.Context(), func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return &losingConn{Conn: conn, key: key, hasLost: &hasLost}, nil
		})

		var output strings.Builder
		call := &cli.Call{Context: ctx, Out: &output, Err: &output}
		err := apply.ApplyCommand().Execute(call, []string{after, "--prune", "--bootstrap-server", c.Bootstrap})
		if err != nil || !hasLost.Load() || !strings.Contains(output.String(), "Ended the connections") {
			t.Errorf("%s: error = %v, response lost = %t, want a revocation despite a lost response; output:\n%s", key.Name(), err, hasLost.Load(), &output)
		}
		c.Succeeds("apply --prune "+after, noChanges)
	}
}
