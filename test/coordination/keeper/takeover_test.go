//go:build interop

package keeper

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/keeper/keepertest"
	"barnabas/internal/zk/quorum"
	"barnabas/test/support/real"
)

// startQuorum runs a voter on each directory, and returns their client addresses.
func startQuorum(t testing.TB, dirs []string) (nodes []*quorum.Node, addrs []string) {
	t.Helper()
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	var peers []net.Listener
	var voters []quorum.Voter
	for i := range dirs {
		peers = append(peers, listen())
		voters = append(voters, quorum.Voter{ID: int32(i + 1), Addr: peers[i].Addr().String()})
	}
	for i, dir := range dirs {
		n, err := quorum.Open(quorum.Options{NodeID: int32(i + 1), Dir: dir, LogDir: filepath.Join(dir, "logs"), Voters: voters,
			Keeper: keeper.Options{Logger: slog.New(slog.NewTextHandler(t.Output(), nil))},
			Dial: func(ctx context.Context, addr string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "tcp", addr)
			}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = n.Close() })
		go func() {
			for nc, err := peers[i].Accept(); err == nil; nc, err = peers[i].Accept() {
				n.ServePeer(nc)
			}
		}()
		clients := listen()
		go n.Serve(clients)
		nodes, addrs = append(nodes, n), append(addrs, clients.Addr().String())
	}
	return nodes, addrs
}

// startApacheEnsemble configures a server for each directory, and starts the last ones.
func startApacheEnsemble(t testing.TB, dirs []string, running int) (servers []*real.ZooKeeperServer) {
	t.Helper()
	lines := []string{"initLimit=30", "syncLimit=30"}
	for i, dir := range dirs {
		lines = append(lines, fmt.Sprintf("server.%d=127.0.0.1:%s:%s", i+1, real.FreePort(t), real.FreePort(t)))
		if err := os.WriteFile(filepath.Join(dir, "myid"), fmt.Append(nil, i+1), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, dir := range dirs[len(dirs)-running:] {
		servers = append(servers, real.StartZooKeeper(t, append(lines, "dataDir="+dir, "dataLogDir="+filepath.Join(dir, "logs"))...))
	}
	return servers
}

func TestQuorumTakesOverAnApacheEnsembleAndHandsBack(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	// create retries through elections. It returns nil if the session has expired.
	create := func(addr string, session jute.ConnectRequest, path string, mode jute.CreateMode) (c *keepertest.Client) {
		t.Helper()
		session.Timeout = 40000
		real.Until(t, 2*time.Minute, "a session on "+addr, func() bool {
			nc, err := net.Dial("tcp", addr)
			if err == nil {
				c, err = keepertest.Connect(nc, session)
			}
			if err != nil {
				return errors.Is(err, jute.ErrSessionExpired)
			}
			t.Cleanup(c.Close)
			session.SessionID, session.Password = c.Resp.SessionID, c.Resp.Password
			f, _, err := c.Call(jute.OpCreate, &jute.CreateRequest{Path: path, ACL: jute.WorldACL(), Mode: mode})
			return err == nil && (f.Err == jute.OK || f.Err == jute.ErrNodeExists)
		})
		return c
	}
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	apache := startApacheEnsemble(t, dirs, 2) // the first server has no files, and must not be the seed
	old := create(apache[0].Addr, jute.ConnectRequest{}, "/ephemeral", jute.Ephemeral).Resp
	for _, z := range apache {
		z.Kill()
	}

	nodes, addrs := startQuorum(t, dirs)
	session := jute.ConnectRequest{SessionID: old.SessionID, Password: old.Password}
	resumed := create(addrs[0], session, "/written", jute.Persistent)
	if resumed == nil {
		t.Fatal("Apache's session was not resumed")
	}
	if create(addrs[1], session, "/written", jute.Persistent) != nil {
		t.Error("Apache's password still works after the client has received a new one")
	}
	for i, n := range nodes {
		real.Until(t, time.Minute, "every member to apply the write", func() bool {
			return strings.Contains(real.FourLetterWord(addrs[i], "mntr"), "zk_znode_count\t7\n")
		})
		if s := n.Status(); s.DigestMismatches > 0 {
			t.Errorf("node status = %+v, want no digest mismatches", s)
		}
	}
	for _, n := range nodes {
		must(n.Close())
	}

	back := t.TempDir()
	_, err := quorum.Export(dirs[0], back)
	must(err)
	c := create(real.StartZooKeeper(t, "dataDir="+back).Addr, jute.ConnectRequest{}, "/written/child", jute.Persistent)
	if f, _, err := c.Call(jute.OpExists, &jute.PathWatchRequest{Path: "/written"}); err != nil || f.Body.(*jute.Stat).Czxid>>32 < 2 {
		t.Errorf("stat after the export = %+v, %v; want a creation in epoch 2 or later", f.Body, err)
	}
}
