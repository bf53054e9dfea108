//go:build interop

package power

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/redo"
	"barnabas/internal/sys/vfs"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	redoDiskMegabytes = 1536 // a smaller disk gets no redo file
	redoTopic         = "orders"
	redoPartitions    = 48
)

// evenWriter writes the same records to every partition.
type evenWriter struct {
	t       *testing.T
	c       *fixture.Cluster
	written []string
}

// dirOf returns the directory of a partition on a node.
func dirOf(n *fixture.Node, partition int) string {
	return filepath.Join(n.Dir, fmt.Sprint(redoTopic, "-", partition))
}

func startEvenWriter(t *testing.T, nodes int) *evenWriter {
	c := fixture.Start(t, nodes, fixture.OnDisks(redoDiskMegabytes), shortSessions)
	c.CreateTopic(redoTopic, redoPartitions)
	return &evenWriter{t: t, c: c}
}

// writeThroughRedo returns once each node has acknowledged records that only its redo file makes durable.
func (w *evenWriter) writeThroughRedo() {
	producer := w.c.Client()
	defer producer.Close()
	write := func() {
		var records []*kgo.Record
		for p := range int32(redoPartitions) {
			records = append(records, &kgo.Record{Topic: redoTopic, Partition: p, Key: []byte("k"), Value: fmt.Append(nil, len(w.written))})
		}
		w.c.SendRecords(producer, records...)
		w.written = append(w.written, fmt.Sprintf("%d:k=%[1]d", len(w.written)))
	}

	for _, n := range w.c.Nodes {
		real.Until(w.t, time.Minute, "the node uses a redo file", func() bool {
			write()
			marks, _ := os.ReadFile(filepath.Join(n.Dir, layout.HighWatermarkFile))
			return strings.Contains(string(marks), "#redo")
		})
	}
	for range 10 {
		write()
	}
}

func (w *evenWriter) verifyWhole() {
	w.t.Helper()
	for p := range int32(redoPartitions) {
		fixture.Equal(w.t, w.c.Read(redoTopic, p), w.written...)
	}
	fixture.Contains(w.t, w.c.Run("acknowledge-loss --all-topics"), "nothing to acknowledge")
}

func TestThreeNodesReplayTheirRedoFilesAfterAPowerLoss(t *testing.T) {
	w := startEvenWriter(t, 3)
	w.writeThroughRedo()
	w.c.LosePowerUnevenly(rand.New(rand.NewPCG(testseed.New(t), 0)), w.c.Nodes...)
	w.c.Start(w.c.Nodes...)
	w.verifyWhole()
	for _, n := range w.c.Nodes {
		fixture.Contains(t, n.Output(), "replayed the redo file")
	}
}

func TestTheRedoFileOfRelease013IsReplayedWhole(t *testing.T) {
	_, release13 := real.ReleaseAt(t, real.Release0_13)
	w := startEvenWriter(t, 1)
	node := w.c.Node(1)
	w.writeThroughRedo()
	w.c.Roll(release13)
	w.verifyWhole()

	w.writeThroughRedo()
	w.c.LosePower(node)
	node.Binary = ""
	w.c.Start(node)
	w.verifyWhole()
	fixture.Contains(t, node.Output(), "replayed the redo file")
	fixture.Lacks(t, w.c.Run("status"), "late-replica-records")
}

func TestRelease013ReportsALossAndLeavesTheRecordsOfTheRedoFile(t *testing.T) {
	_, release13 := real.ReleaseAt(t, real.Release0_13)
	w := startEvenWriter(t, 1)
	node := w.c.Node(1)
	w.writeThroughRedo()
	w.c.LosePower(node)
	node.Binary = release13
	w.c.Start(node)
	w.c.Await("status", "may have lost acknowledged records")

	w.c.Roll("")
	w.restoreSetAside(0)
}

func TestFreeingSpaceAndMovingADirectoryAfterAPowerLossLoseNothing(t *testing.T) {
	w := startEvenWriter(t, 1)
	node := w.c.Node(1)
	w.writeThroughRedo()

	// A deleted topic has entries too, and must not be set aside.
	w.c.CreateTopic("deleted", 1)
	producer := w.c.Client()
	for range 3 {
		w.c.SendRecords(producer, &kgo.Record{Topic: "deleted", Value: []byte("v")})
	}
	producer.Close()
	w.c.Run("topics --delete --topic deleted")
	w.writeThroughRedo()

	w.c.LosePower(node)
	real.Run(t, time.Minute, exec.Command("find", node.Dir, "-name", "*.deleted", "-delete"))
	away := filepath.Join(node.Disk.Path, "away")
	fixture.Check(t, os.Rename(dirOf(node, 0), away))
	w.c.Start(node)
	for p := int32(1); p < redoPartitions; p++ {
		fixture.Equal(t, w.c.Read(redoTopic, p), w.written...)
	}
	if files, _ := filepath.Glob(filepath.Join(node.Dir, "set-aside.*")); len(files) != 1 {
		t.Errorf("set-aside files = %q, want one of the missing partition", files)
	}

	node.Stop()
	fixture.Check(t, os.RemoveAll(dirOf(node, 0)))
	fixture.Check(t, os.Rename(away, dirOf(node, 0)))
	w.c.Start(node)
	w.restoreSetAside(0)
}

// restoreSetAside takes the steps of docs/recover/set-aside.md for a partition, which must then be whole.
func (w *evenWriter) restoreSetAside(partition int32) {
	w.t.Helper()
	files, _ := filepath.Glob(filepath.Join(w.c.Node(1).Dir, fmt.Sprintf("set-aside.%s-%d.*.held.records", redoTopic, partition)))
	if len(files) != 1 {
		w.t.Fatalf("set-aside files of partition %d = %q, want one", partition, files)
	}
	// As text, status lists only ten problems of a kind.
	w.c.Await("status --output json", "late-replica-records", files[0], "restore-records")

	end := len(w.c.Read(redoTopic, partition))
	w.c.Run(fmt.Sprintf("restore-records --topic %s --from-offset %d --files %s", redoTopic, end, files[0]))
	fixture.Equal(w.t, w.c.Read(redoTopic, partition), w.written...)
}

func TestALogDirectoryInMemoryGetsNoRedoFile(t *testing.T) {
	for dir, want := range map[string]bool{"/dev/shm": true, fixture.NewDisk(t, 16).Path: false} {
		logs, err := os.MkdirTemp(dir, "logs")
		fixture.Check(t, err)
		t.Cleanup(func() { _ = os.RemoveAll(logs) })
		fixture.Check(t, os.WriteFile(filepath.Join(logs, layout.MetaFile), nil, 0o644))
		if got := redo.InMemory(vfs.OS, logs); got != want {
			t.Errorf("InMemory(%s) = %t, want %t", logs, got, want)
		}
	}
}
