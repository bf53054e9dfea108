//go:build interop

package power

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/storage/layout"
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

func TestThePreviousReleaseReportsALossUnlessThisOneHasReplayedTheRedoFile(t *testing.T) {
	_, previous := real.ReleaseAt(t, real.PreviousRelease)
	w := startEvenWriter(t, 1)
	node := w.c.Node(1)
	w.writeThroughRedo()
	w.c.LosePower(node)
	w.c.Start(node)
	w.verifyWhole()

	w.writeThroughRedo()
	w.c.Roll(previous)
	w.verifyWhole()

	w.c.Roll("")
	w.writeThroughRedo()
	w.c.LosePower(node)
	node.Binary = previous
	w.c.Start(node)
	w.c.Await("status", "may have lost acknowledged records")
}
