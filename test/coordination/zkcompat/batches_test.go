//go:build interop

package zkcompat

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"
)

// Random lists of ordinary, empty, missing and denied znodes are read both ways, below a chroot.
func TestBatchedReadsEqualSingleOnes(t *testing.T) {
	for name, server := range map[string]struct {
		start        func(testing.TB) string
		hasMultiRead bool
	}{
		"3.4":      {func(t testing.TB) string { return real.StartZooKeeper34(t).Addr }, false},
		"3.5":      {func(t testing.TB) string { return real.StartZooKeeper35(t).Addr }, false},
		"3.8":      {func(t testing.TB) string { return real.StartZooKeeper(t, "4lw.commands.whitelist=ruok").Addr }, true},
		"embedded": {func(t testing.TB) string { return real.StartKeeper(t).Addr }, true},
	} {
		if name == "3.4" && !load.EveryVariant() { // it takes the same path as 3.5
			continue
		}
		t.Run(name, func(t *testing.T) {
			addr := server.start(t)
			zk := batchingClient(t, addr, server.hasMultiRead)
			paths := createNodesOfEachKind(t, zk)

			rng := rand.New(rand.NewPCG(testseed.New(t), 0))
			for range 30 {
				list := make([]string, rng.IntN(5*batchSize))
				for i := range list {
					list[i] = paths[rng.IntN(len(paths))]
				}
				wantEqualReads(t, zk, list)
			}
			if got := readsInBatches(t, zk, addr); got != server.hasMultiRead {
				t.Errorf("reads are batched = %v, want %v", got, server.hasMultiRead)
			}
			if lost := zk.Counters().Disconnects.Load(); lost != 0 {
				t.Errorf("lost connections = %d, want 0", lost)
			}

			// These fail a whole batch: above the client's limit, above the embedded server's, and invalid.
			for _, list := range [][]string{batchWith("/large", 5), batchWith("/large", batchSize), batchWith("relative", 1)} {
				wantEqualReads(t, batchingClient(t, addr, server.hasMultiRead), list)
			}
		})
	}
}

// The batch breaks the connection, and the watches that the next one restores are above the limit too.
//
//tier:release starts a JVM for a rare setting
func TestABatchAboveTheServersLimitCostsOneConnection(t *testing.T) {
	zk := batchingClient(t, real.StartZooKeeper(t, "-Djute.maxbuffer=8192").Addr, true)
	var paths []string
	for i := range batchSize {
		paths = append(paths, fmt.Sprintf("/%0500d", i))
	}
	must(t, zk.EnsurePaths(t.Context(), paths...))
	want, err := zk.GetMany(t.Context(), paths, true)
	must(t, err)

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if got, err := zk.GetManySmall(ctx, paths); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("GetManySmall = %+v, %v; want %+v", got, err, want)
	}
	if lost := zk.Counters().Disconnects.Load(); lost != 1 {
		t.Errorf("lost connections = %d, want 1", lost)
	}
}

const batchSize = 20

// batchWith returns two batches, of which the second names a path n times.
func batchWith(path string, n int) (paths []string) {
	for range 2*batchSize - n {
		paths = append(paths, "/0")
	}
	for range n {
		paths = append(paths, path)
	}
	return paths
}

// batchingClient returns a client that has learned of its server's multiRead, if there is one.
func batchingClient(t *testing.T, addr string, hasMultiRead bool) *zookeeper.Client {
	zk, err := zookeeper.New(zookeeper.Options{Connect: addr + "/a/chroot", BatchSize: batchSize})
	must(t, err)
	t.Cleanup(zk.Close)
	must(t, zk.Start(t.Context()))

	if hasMultiRead {
		real.Until(t, patience, "batched reads", func() bool { return readsInBatches(t, zk, addr) })
	}
	return zk
}

func readsInBatches(t *testing.T, zk *zookeeper.Client, addr string) bool {
	before, _ := real.ZooKeeperWork(t, addr)
	_, err := zk.GetManySmall(t.Context(), batchWith("/0", 0))
	must(t, err)
	after, _ := real.ZooKeeperWork(t, addr)
	return after-before < batchSize
}

// createNodesOfEachKind returns the paths of the small ones.
func createNodesOfEachKind(t *testing.T, zk *zookeeper.Client) []string {
	create := func(path string, data []byte, acl ...jute.ACL) string {
		_, err := zk.Do(t.Context(), zookeeper.CreateOp(path, data, zookeeper.Persistent, acl...))
		must(t, err)
		return path
	}

	create("/large", make([]byte, 1_000_000))
	stranger := jute.ACL{Perms: jute.PermAll, ID: jute.ID{Scheme: "digest", ID: "other:secret"}}
	paths := []string{"/", "/missing", create("/null", nil), create("/empty", []byte{}), create("/denied", []byte("x"), stranger)}
	for i := range 5 {
		paths = append(paths, create(fmt.Sprint("/", i), fmt.Append(nil, "state ", i)))
	}
	return paths
}

func wantEqualReads(t *testing.T, zk *zookeeper.Client, paths []string) {
	t.Helper()
	want, err := zk.GetMany(t.Context(), paths, false)
	must(t, err)
	got, err := zk.GetManySmall(t.Context(), paths)
	must(t, err)

	if len(got) != len(want) {
		t.Fatalf("results = %d, want %d", len(got), len(want))
	}
	for i := range want {
		if !reflect.DeepEqual(got[i], want[i]) {
			t.Fatalf("read %d of %s = %.20q, %+v, %v; want %.20q, %+v, %v",
				i, paths[i], got[i].Data, got[i].Stat, got[i].Err, want[i].Data, want[i].Stat, want[i].Err)
		}
	}
}
