//go:build interop

package power

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// A file's size can reach the disk before all of its sectors, and the others then read as zeros.
func TestAHalfWrittenBatchAbortsNoTransaction(t *testing.T) {
	c := fixture.Start(t, 1, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync, fixture.With("transaction.state.log.num.partitions=1"))
	s := newScript(t, c, 1, commit, leaveOpen)
	s.run()
	c.LosePower(c.Nodes...)
	for _, topic := range []string{s.name, "__transaction_state"} {
		builder := record.NewBuilder(record.BatchOptions{})
		builder.Append(1, make([]byte, 8192), []byte("unwritten"))
		batch, err := builder.Build()
		fixture.Check(t, err)
		record.AssignOffsets(batch, 1000, 0)
		clear(batch[4096:])
		segment := filepath.Join(c.Node(1).Dir, topic+"-0", "00000000000000000000.log")
		written, err := os.ReadFile(segment)
		fixture.Check(t, err)
		fixture.Check(t, os.WriteFile(segment, append(written, batch...), 0o644))
	}
	c.Start(c.Nodes...)
	s.resume()
}

// A container without a volume gets a new mount of its layers at each start, with the next free device number.
func TestARestartOnOverlayfsAbortsNothingAndReportsNoLoss(t *testing.T) {
	c := fixture.New(t, 1, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync)
	node := c.Node(1)
	shell := func(line string) {
		cmd := exec.Command("sh", "-ec", line)
		cmd.Dir = node.Disk.Path // unmounting the disk detaches these mounts too
		real.Run(t, time.Minute, cmd)
	}
	const mount = "mount -t overlay overlay -o lowerdir=image,upperdir=upper,workdir=work root"
	shell("mkdir image upper work root other; " + mount)
	node.Dir = filepath.Join(node.Disk.Path, "root", "data")
	c.Start(node)
	s := newScript(t, c, 1, commit, leaveOpen)
	s.run()
	node.Kill()
	shell("umount root; mount -t tmpfs tmpfs other; " + mount)
	c.Start(node)
	fixture.Lacks(t, c.Output("status"), "may have lost")
	s.resume()
}

func TestAPowerLossAfterAStartOnAFullDiskAbortsNoTransaction(t *testing.T) {
	c := fixture.Start(t, 1, fixture.OnDisks(64), shortSessions, fixture.With("keeper.dir="+t.TempDir()))
	node := c.Node(1)
	s := newScript(t, c, 1, commit, leaveOpen)
	s.run()
	node.Stop()
	// Startup removes this marker, which must free no block.
	fixture.Check(t, os.Truncate(filepath.Join(node.Dir, ".kafka_cleanshutdown"), 0))
	node.Disk.Fill()
	c.Launch(node)
	node.UntilRunning(time.Minute, "is ready", func() bool { return real.Ready(node.Addr) })
	fixture.Contains(t, node.Output(), "saving the ZooKeeper session failed")
	c.LosePower(node)
	node.Disk.Free()
	c.Start(node)
	s.resume()

	files, err := filepath.Glob(filepath.Join(node.Dir, ".barnabas_session*"))
	fixture.Check(t, err)
	fixture.Equal(t, files, filepath.Join(node.Dir, ".barnabas_session"))
}
