//go:build interop

package provision

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/security"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/prometheus/procfs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// listening returns the TCP addresses on which a node's process listens.
func listening(t *testing.T, n *fixture.Node) (addresses []string) {
	proc, err := procfs.NewDefaultFS()
	fixture.Check(t, err)
	process, err := proc.Proc(n.PID())
	fixture.Check(t, err)
	descriptors, err := process.FileDescriptorTargets()
	fixture.Check(t, err)
	//lint:ignore SA1019 the replacement is a netlink client, which one test does not justify
	v4, err := proc.NetTCP()
	fixture.Check(t, err)
	//lint:ignore SA1019 as above
	v6, err := proc.NetTCP6()
	if !errors.Is(err, os.ErrNotExist) {
		fixture.Check(t, err)
	}
	const listen = 0x0A
	for _, socket := range append(v4, v6...) {
		if socket.St == listen && slices.Contains(descriptors, fmt.Sprintf("socket:[%d]", socket.Inode)) {
			addresses = append(addresses, fmt.Sprintf("%s:%d", socket.LocalAddr, socket.LocalPort))
		}
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// responds sends one request on a new connection, and reports whether a response comes.
func responds(t *testing.T, address string, secure *tls.Config, request kmsg.Request) bool {
	t.Helper()
	conn, err := net.DialTimeout("tcp", address, timeout)
	fixture.Check(t, err)
	defer conn.Close()
	fixture.Check(t, conn.SetDeadline(time.Now().Add(timeout)))
	if secure != nil {
		conn = tls.Client(conn, secure)
	}
	const correlationID = 7
	var header [8]byte
	_, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, correlationID))
	if err == nil {
		_, err = io.ReadFull(conn, header[:])
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("%s neither responds nor closes the connection", address)
	}
	return err == nil && binary.BigEndian.Uint32(header[4:]) == correlationID
}

// presenting returns a client that shows the certificate in a file, whichever CAs the server asks for.
func presenting(t *testing.T, file string) *tls.Config {
	pair, err := tls.LoadX509KeyPair(file, file)
	fixture.Check(t, err)
	return &tls.Config{
		InsecureSkipVerify:   true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil },
	}
}

func TestOnlyCredentialsOpenAPort(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 3, quick)
	c.Produce("salaries", "ann=1")
	c.Run("schemas --set-compatibility FULL")
	stranger := fixture.NewSecured(t, 1, nil)
	anonymous := &tls.Config{InsecureSkipVerify: true}
	describe := kmsg.NewPtrDescribeClusterRequest()

	t.Run("no port but these is open", func(t *testing.T) {
		for _, n := range c.Nodes {
			var want []string
			for _, port := range []int{
				fixture.UIPort, fixture.RegistryPort, fixture.ClientPort, fixture.ControllerPort, fixture.InternalPort, fixture.MetricsPort,
			} {
				want = append(want, c.Address(n.ID, port))
			}
			slices.Sort(want)
			fixture.Equal(t, listening(t, n), want...)
		}
	})

	t.Run("the client port gives only handshakes", func(t *testing.T) {
		handshakes := []kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate}
		for key := range int16(kmsg.MaxKey + 1) {
			request := kmsg.RequestForKey(key)
			if request == nil || slices.Contains(handshakes, kmsg.Key(key)) {
				continue
			}
			if responds(t, c.Nodes[int(key)%3].Addr, anonymous, request) {
				t.Errorf("%s has a response without a login", kmsg.NameForKey(key))
			}
		}
		if !responds(t, c.Node(1).Addr, anonymous, kmsg.NewPtrApiVersionsRequest()) {
			t.Error("ApiVersions has no response")
		}
		if responds(t, c.Node(1).Addr, nil, kmsg.NewPtrApiVersionsRequest()) {
			t.Error("the port responds without TLS")
		}
	})

	t.Run("the nodes' ports take only their certificates", func(t *testing.T) {
		for _, n := range c.Nodes {
			for _, address := range []string{n.Controller, c.Address(n.ID, fixture.InternalPort)} {
				if !responds(t, address, presenting(t, filepath.Join(n.Home(), "node.pem")), describe) {
					t.Errorf("%s rejects a node", address)
				}
				for who, secure := range map[string]*tls.Config{
					"a client without TLS":             nil,
					"a client without a certificate":   anonymous,
					"the certificate that clients see": presenting(t, filepath.Join(n.Home(), "server.pem")),
					"a node of another cluster":        presenting(t, filepath.Join(stranger.Node(1).Home(), "node.pem")),
				} {
					if responds(t, address, secure, describe) {
						t.Errorf("%s responds to %s, want a rejection", address, who)
					}
				}
			}
		}
	})

	t.Run("the registry and the UI need a login", func(t *testing.T) {
		for _, n := range c.Nodes {
			for port, requests := range map[int][]string{
				fixture.RegistryPort: {"GET /subjects", "GET /schemas/ids/1", "GET /config", "PUT /config", "POST /subjects/a/versions"},
				fixture.UIPort:       {"GET /api/overview", "GET /api/topics", "GET /api/groups", "GET /api/acls", "POST /api/delete-topic"},
			} {
				for _, line := range requests {
					method, path, _ := strings.Cut(line, " ")
					if status, body := fetch(t, method, c.Address(n.ID, port)+path, "{}", ""); status != http.StatusUnauthorized {
						t.Errorf("%s without credentials = %d %s, want 401", line, status, body)
					}
				}
			}
			status, page := fetch(t, "GET", c.Address(n.ID, fixture.UIPort)+"/", "", "")
			if status != http.StatusOK || strings.Contains(page, "salaries") {
				t.Errorf("the login page: %d %s", status, page)
			}
		}
	})

	t.Run("an application's user is no node", func(t *testing.T) {
		setPassword(t, c.User, "app", "secret")
		app := c.Login("app", "secret")
		awaitLogin(t, app, c.Nodes...)
		fixture.Lacks(t, app.Run("topics list"), "salaries")
		client := app.Client()
		broker := client.SeedBrokers()[0]
		ids, err := kmsg.NewPtrAllocateProducerIDsRequest().RequestWith(app.Context(), broker)
		fixture.Check(t, err)
		update, err := kmsg.NewPtrUpdateMetadataRequest().RequestWith(app.Context(), broker)
		fixture.Check(t, err)
		if denied := kerr.ClusterAuthorizationFailed.Code; ids.ErrorCode != denied || update.ErrorCode != denied {
			t.Errorf("the requests of a controller have the errors %d and %d", ids.ErrorCode, update.ErrorCode)
		}
	})

	t.Run("no password gives the nodes' principal", func(t *testing.T) {
		change := kadm.UpsertSCRAM{User: security.NodeUser, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "secret"}
		results, err := c.Admin().AlterUserSCRAMs(c.Context(), nil, []kadm.UpsertSCRAM{change})
		fixture.Check(t, err)
		if !errors.Is(results.Error(), kerr.UnacceptableCredential) {
			t.Errorf("creating the user: %v", results.Error())
		}
	})

	t.Run("check-config finds a node that would lock out its peers", func(t *testing.T) {
		n := c.Node(1)
		real.Until(t, timeout, "a node that can be replaced", func() bool {
			return barnabas(t, n.Home(), "check-config", "server.properties", "--cluster").Run() == nil
		})
		// With this, the inter-broker listener admits the nodes, and only the controller listener does not.
		fails(t, barnabas(t, n.Home(), "check-config", "server.properties", "--cluster",
			"--override", "super.users=User:admin", "--override", "allow.everyone.if.no.acl.found=true"),
			"blocker: super.users: nodes with the same credentials will be rejected: User:CN=barnabas-node is not in super.users")
	})
}
