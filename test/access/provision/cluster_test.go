//go:build interop

package provision

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) { real.Main(m) }

const timeout = 2 * time.Minute

// quick shortens the waits, and keeps the disk of the test's machine out of the verdict.
var quick = fixture.With("certificate.reload.interval.ms=200", "balance.disk.limit.percent=100", real.PatientPeers)

func read(t *testing.T, path ...string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	fixture.Check(t, err)
	return data
}

// barnabas returns a command that runs in a directory.
func barnabas(t *testing.T, dir string, args ...string) *exec.Cmd {
	cmd := exec.Command(real.Binary(t), args...)
	cmd.Dir = dir
	return cmd
}

// fails runs a command that must fail and print each of the parts.
func fails(t *testing.T, cmd *exec.Cmd, parts ...string) {
	t.Helper()
	stdout, stderr, err := real.Try(t, timeout, cmd)
	if err == nil {
		t.Fatalf("%s succeeded, want a failure:\n%s%s", cmd, stdout, stderr)
	}
	fixture.Contains(t, stdout+stderr, parts...)
}

func setPassword(t *testing.T, admin fixture.User, user, password string) {
	t.Helper()
	change := kadm.UpsertSCRAM{User: user, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}
	results, err := admin.Admin().AlterUserSCRAMs(admin.Context(), nil, []kadm.UpsertSCRAM{change})
	fixture.Check(t, err)
	fixture.Check(t, results.Error())
}

// logIn returns the error of one request to one node.
func logIn(u fixture.User, n *fixture.Node) error {
	client := u.At(n.Addr).Client(kgo.RequestRetries(0))
	defer client.Close()
	ctx, cancel := context.WithTimeout(u.Context(), 10*time.Second)
	defer cancel()
	_, err := client.SeedBrokers()[0].Request(ctx, kmsg.NewPtrMetadataRequest())
	return err
}

func awaitLogin(t *testing.T, u fixture.User, nodes ...*fixture.Node) {
	t.Helper()
	for _, n := range nodes {
		real.Until(t, timeout, "a login at "+n.Addr, func() bool { return logIn(u, n) == nil })
	}
}

func awaitNoLogin(t *testing.T, u fixture.User, nodes ...*fixture.Node) {
	t.Helper()
	for _, n := range nodes {
		real.Until(t, timeout, "a rejected login at "+n.Addr, func() bool {
			return errors.Is(logIn(u, n), kerr.SaslAuthenticationFailed)
		})
	}
}

// presented returns the certificate that a port shows, whoever has issued it.
func presented(t *testing.T, address string) string {
	t.Helper()
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: timeout}, "tcp", address, &tls.Config{InsecureSkipVerify: true})
	fixture.Check(t, err)
	defer conn.Close()
	return string(conn.ConnectionState().PeerCertificates[0].Raw)
}
