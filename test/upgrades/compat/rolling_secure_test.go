//go:build interop && release

package compat

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/test/support/bank"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const (
	ordersTopic      = "shop.orders"
	ordersPartitions = 24 // whose fsyncs overlap, so that each node creates a redo file
	feedTopic        = "feed"
	diskMegabytes    = 2048 // a much smaller disk gets no redo file
)

// The steps are those of docs/operate/upgrade.md. The bank has the transactions, a plain producer and the queue.
func TestNothingIsLostThroughAnUpgradeAndRollbackOfASecureCluster(t *testing.T) {
	c := startBusyCluster(t, real.PreviousRelease)
	c.declareTeam()
	c.startLinks()
	c.Await("backup now", "complete up to")

	nodes := c.controllerLast()
	c.losePowerAndStart(nodes[0])
	for _, n := range nodes[1:] {
		c.replace(n, real.Binary(t))
	}
	c.checkTeam()
	c.Run("configs alter --broker-defaults --add-config warnings.silenced=disk-filling")
	c.writeThroughRedo(c.Nodes...)
	c.Await("backup now", "complete up to")
	c.crashAndRecoverANode()

	c.losePowerAndStart(c.Nodes...)
	c.Run("configs alter --broker-defaults --delete-config warnings.silenced")
	for _, n := range c.controllerLast() {
		c.writeThroughRedo(n)
		c.replace(n, c.released)
	}

	c.checkLedger()
	c.checkTeam()
	fixture.Equal(t, c.readOrders(c.User), c.orders...)
	c.promoteLinks()
	c.Succeeds("acknowledge-loss --all-topics", "nothing to acknowledge")
	c.Succeeds("configs describe --broker 1 --all", "log.flush.visible.topics=.*")

	c.Await("backup now", "complete up to")
	c.Destroy(c.Nodes...)

	for _, program := range []string{c.released, real.Binary(t)} {
		restored := c.restore(program)
		fixture.Equal(t, c.readOrders(restored.User), c.orders...)
		must(t, c.bank.Check(t.Context(), restored.ForBank()).Err())
	}
}

// busyCluster is three nodes from a release's barnabas init, with a backup and two links, on which the bank is at work.
type busyCluster struct {
	*fixture.Secured
	t        *testing.T
	released string // the release's binary
	bank     *bank.Bank
	work     *bank.Run

	backup []string         // its properties
	other  *fixture.Cluster // stays on the release, copies the orders, and has a feed that this cluster copies
	feeder *kgo.Client      // writes each order to that feed too

	producer *kgo.Client // of the orders
	orders   []string    // of each partition, as Read returns them
}

func startBusyCluster(t *testing.T, commit string) *busyCluster {
	c := &busyCluster{t: t, bank: bank.New(bank.Options{Sink: true})}
	c.backup = []string{"backup.encryption.secret=0123456789abcdef", "backup.storage.root=" + t.TempDir()}
	_, c.released = real.ReleaseAt(t, commit)
	c.Secured = fixture.NewSecuredBy(t, c.released, 3, nil, fixture.OfRelease(commit), fixture.OnDisks(diskMegabytes), fixture.With(c.backup...))
	for _, n := range c.Nodes {
		n.Disk.Sync() // or a power loss would take the files that were copied from init
	}
	c.Start(c.Nodes...)
	c.other = fixture.Start(t, 1, fixture.OfRelease(commit), fixture.With("password.encoder.secret=0123456789abcdef"))
	c.other.CreateTopic(feedTopic, 1)
	c.feeder = c.other.Client()

	target := bank.Cluster{Bootstrap: c.Bootstrap, Dial: c.dialAsAdmin}
	must(t, c.bank.Create(t.Context(), target))
	c.work = c.bank.Start(t.Context(), target)
	t.Cleanup(c.work.Stop)

	c.Run(fmt.Sprint("topics create ", ordersTopic, " --partitions ", ordersPartitions))
	c.producer = c.Client()
	c.awaitProgress()
	return c
}

// controllerLast returns the nodes in the order in which to restart them.
func (c *busyCluster) controllerLast() []*fixture.Node {
	metadata, err := c.SharedAdmin().BrokerMetadata(c.Context())
	must(c.t, err)
	controller := c.Node(int(metadata.Controller))
	others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *fixture.Node) bool { return n == controller })
	return append(others, controller)
}

// replace restarts a node with another binary. The node stops while transactions are open, and misses some commits.
func (c *busyCluster) replace(n *fixture.Node, program string) {
	c.t.Helper()
	c.awaitReplaceable(n, program)

	must(c.t, c.work.Hold())
	if status := n.Stop(); status != 0 {
		c.t.Errorf("exit status of node %d = %d, want 0", n.ID, status)
	}
	c.work.Release()
	c.awaitProgress()

	n.Binary = program
	c.Start(n)
	c.Succeeds("status --wait=1m", "The cluster is healthy")
	c.awaitProgress()
}

// awaitReplaceable waits until a binary accepts the node's configuration, and finds that the cluster can do without the node.
func (c *busyCluster) awaitReplaceable(n *fixture.Node, program string) {
	c.t.Helper()
	args := []string{"check-config", "server.properties", "--cluster"}
	for _, property := range n.Properties {
		args = append(args, "--override", property)
	}

	c.Eventually(func() error {
		check := exec.Command(program, args...)
		check.Dir = n.Home()
		if output, err := check.CombinedOutput(); err != nil {
			return fmt.Errorf("check-config on node %d: %w\n%s", n.ID, err, output)
		}
		return nil
	})
}

func (c *busyCluster) awaitProgress() {
	c.t.Helper()
	c.writeOrder()
	must(c.t, c.work.Await(2))
}

// writeOrder writes the same record to every partition.
func (c *busyCluster) writeOrder() {
	c.t.Helper()
	number := len(c.orders)
	var records []*kgo.Record
	for p := range int32(ordersPartitions) {
		records = append(records, &kgo.Record{Topic: ordersTopic, Partition: p, Key: []byte("k"), Value: fmt.Append(nil, number)})
	}
	c.SendRecords(c.producer, records...)
	c.other.Send(c.feeder, feedTopic, 0, fmt.Sprint("k=", number))
	c.orders = append(c.orders, fmt.Sprintf("%d:k=%[1]d", number))
}

// readOrders returns the orders that every partition has.
func (c *busyCluster) readOrders(u fixture.User) []string {
	c.t.Helper()
	common := u.Read(ordersTopic, 0)
	for p := int32(1); p < ordersPartitions; p++ {
		orders := u.Read(ordersTopic, p)
		length := min(len(common), len(orders))
		fixture.Equal(c.t, orders[:length], common[:length]...)
		common = common[:length]
	}
	return common
}

// writeThroughRedo returns once each of the nodes has a redo file in use.
func (c *busyCluster) writeThroughRedo(nodes ...*fixture.Node) {
	c.t.Helper()
	for _, n := range nodes {
		real.Until(c.t, 2*time.Minute, fmt.Sprintf("node %d uses a redo file", n.ID), func() bool {
			c.writeOrder()
			marks, _ := os.ReadFile(filepath.Join(n.Dir, layout.HighWatermarkFile))
			return strings.Contains(string(marks), "#redo")
		})
	}
	c.writeOrder()
}

// declareTeam gives the orders to a team, whose application writes them from then on.
func (c *busyCluster) declareTeam() {
	const team = "teams: [{name: shop, limits: {min.replicas: 3}, applications: [User:shop-app]}]"
	file := filepath.Join(c.t.TempDir(), "teams.yaml")
	must(c.t, os.WriteFile(file, []byte(team), 0o600))
	c.runReleased(c.User, "configs alter --user shop-app --add-config SCRAM-SHA-512=[password=shop-password]")
	c.runReleased(c.User, "apply "+file)
	c.checkTeam()

	application := c.Login("shop-app", "shop-password")
	for _, n := range c.Nodes {
		application.At(n.Addr).Await("topics list", ordersTopic)
	}
	c.producer = application.Client()
}

// checkTeam waits until the team's limit rejects a topic.
func (c *busyCluster) checkTeam() {
	c.t.Helper()
	c.Await("topics create shop.single --replication-factor 1 --dry-run", "(min.replicas)")
}

// runReleased runs a command of the release, which must succeed.
func (c *busyCluster) runReleased(u fixture.User, line string) {
	c.t.Helper()
	real.Run(c.t, 3*time.Minute, exec.Command(c.released, u.Command(line).Args[1:]...))
}

func (c *busyCluster) startLinks() {
	login := filepath.Join(c.Out, "admin.properties")
	c.runReleased(c.other.User, fmt.Sprint("mirror create --name out --topics ", ordersTopic, " --source ", c.Bootstrap, " --source-config ", login))
	c.runReleased(c.User, fmt.Sprint("mirror create --name in --topics ", feedTopic, " --source ", c.other.Bootstrap))
}

// promoteLinks checks that both links have copied every order.
func (c *busyCluster) promoteLinks() {
	c.runReleased(c.other.User, "mirror promote --name out")
	fixture.Equal(c.t, c.readOrders(c.other.User), c.orders...)
	c.runReleased(c.User, "mirror promote --name in")
	fixture.Equal(c.t, c.Read(feedTopic, 0), c.orders...)
}

// losePowerAndStart cuts the power of some nodes while transactions are open, and starts them with this tree's binary.
func (c *busyCluster) losePowerAndStart(nodes ...*fixture.Node) {
	c.t.Helper()
	c.writeThroughRedo(nodes...)
	must(c.t, c.work.Hold())
	c.LosePower(nodes...)
	c.work.Release()

	for _, n := range nodes {
		n.Binary = ""
	}
	c.Start(nodes...)
	c.Succeeds("status --wait=2m", "The cluster is healthy")
	for _, n := range nodes {
		fixture.Contains(c.t, n.Output(), "replayed the redo file")
	}
	c.awaitProgress()
}

func (c *busyCluster) crashAndRecoverANode() {
	crashed := c.controllerLast()[0]
	crashed.Kill()
	c.awaitProgress()
	c.Start(crashed)
	fixture.Contains(c.t, crashed.Output(), "replayed the redo file")
}

// restore returns a new node of a binary, on which the backup has been restored.
func (c *busyCluster) restore(program string) *fixture.Cluster {
	restored := fixture.New(c.t, 1, fixture.With("authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"))
	restored.Node(1).Binary = program
	restored.Start(restored.Nodes...)

	store := fixture.PropertiesFile(c.t, c.backup...)
	restored.Succeeds("restore --from "+store, "It is a consistent cut")
	return restored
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
