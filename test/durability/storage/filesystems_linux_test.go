//go:build interop

package storage

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/sys/vfs"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// mountNew mounts a file system until the test ends, and returns its path.
func mountNew(t *testing.T, kind, options, source string) string {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("mounting needs root")
	}
	path := t.TempDir()
	real.Run(t, time.Minute, exec.Command("mount", "-t", kind, "-o", options, source, path))
	t.Cleanup(func() { _ = exec.Command("umount", "--lazy", path).Run() }) // it ends with the mount namespace too
	return path
}

// overlayOf mounts a writable layer over a directory, as a container runtime does over an image.
func overlayOf(t *testing.T, lower string) string {
	t.Helper()
	layer := mountNew(t, "tmpfs", "size=512m", "tmpfs")
	for _, name := range []string{"upper", "work"} {
		fixture.Check(t, os.Mkdir(filepath.Join(layer, name), 0o755))
	}
	options := fmt.Sprintf("lowerdir=%s,upperdir=%s/upper,workdir=%[2]s/work,redirect_dir=off", lower, layer)
	return mountNew(t, "overlay", options, "overlay")
}

// fileOperations are what a broker does to a directory that holds a file and a subdirectory.
var fileOperations = map[string]func(dir, file string) error{
	"append":    withFile(func(f vfs.File) error { _, err := f.WriteAt([]byte("more"), 4); return err }),
	"truncate":  withFile(func(f vfs.File) error { return f.Truncate(1) }),
	"reserve":   withFile(func(f vfs.File) error { return f.Reserve(0, 1<<20) }),
	"writeback": withFile(func(f vfs.File) error { return f.StartWriteback(4) }),
	"fsync":     withFile(vfs.File.Sync),

	"replace":          func(_, file string) error { return vfs.WriteFileAtomic(vfs.OS, file, nil, 0o644, true) },
	"rename":           func(_, file string) error { return vfs.OS.Rename(file, file+".deleted") },
	"remove":           func(_, file string) error { return vfs.OS.Remove(file) },
	"set time":         func(_, file string) error { return vfs.OS.SetModTime(file, time.Now()) },
	"fsync directory":  func(dir, _ string) error { return vfs.OS.SyncDir(dir) },
	"remove directory": func(dir, _ string) error { return vfs.OS.RemoveAll(dir) },
	"free space":       func(dir, _ string) error { _, _, err := vfs.OS.Free(dir); return err },

	"rename directory": func(dir, _ string) error {
		if err := vfs.OS.Rename(dir, dir+"-delete"); err != nil {
			return err
		}
		if left, err := vfs.Exists(vfs.OS, dir); left || err != nil {
			return fmt.Errorf("the old name exists: %t, %v", left, err)
		}
		_, err := vfs.ReadFile(vfs.OS, filepath.Join(dir+"-delete", "sub", "file"), 4)
		return err
	},
	"lock": func(_, file string) error {
		lock, err := vfs.OS.Lock(file)
		if err != nil {
			return err
		}
		return lock.Close()
	},
	"uncached read": func(_, file string) error {
		f, err := vfs.OpenUncached(vfs.OS, file)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = f.ReadAt(make([]byte, 3), 1)
		return err
	},
}

func withFile(use func(vfs.File) error) func(dir, file string) error {
	return func(_, file string) error {
		f, err := vfs.OS.OpenFile(file, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		defer f.Close()
		return use(f)
	}
}

func TestEachFileOperationWorksOnTmpfsAndOverlayfs(t *testing.T) {
	fill := func(root string) string {
		for name := range fileOperations {
			fixture.Check(t, os.MkdirAll(filepath.Join(root, name, "sub"), 0o755))
			for _, file := range []string{"file", "sub/file"} {
				fixture.Check(t, os.WriteFile(filepath.Join(root, name, file), []byte("data"), 0o644))
			}
		}
		return root
	}
	tmpfs := func() string { return mountNew(t, "tmpfs", "size=16m", "tmpfs") }
	for place, root := range map[string]string{
		"tmpfs":                fill(tmpfs()),
		"upper layer":          fill(overlayOf(t, tmpfs())),
		"lower layer on tmpfs": overlayOf(t, fill(tmpfs())),
		"lower layer on ext4":  overlayOf(t, fill(fixture.NewDisk(t, 16).Path)),
	} {
		for name, operation := range fileOperations {
			if err := operation(filepath.Join(root, name), filepath.Join(root, name, "file")); err != nil {
				t.Errorf("%s: the operation %q failed: %v", place, name, err)
			}
		}
	}
}

func stopCleanly(t *testing.T, n *fixture.Node) {
	t.Helper()
	if status := n.Stop(); status != 0 {
		t.Fatalf("exit status %d", status)
	}
	_, err := os.Stat(filepath.Join(n.Dir, ".kafka_cleanshutdown"))
	fixture.Check(t, err)
}

//tier:release runs a cluster for a rarer case
func TestABrokerWorksOnTheDataOfItsImage(t *testing.T) {
	image := mountNew(t, "tmpfs", "size=512m", "tmpfs")
	c := fixture.New(t, 1)
	n := c.Node(1)
	n.Dir = filepath.Join(image, "data")
	c.Start(n)
	for _, topic := range []string{"kept", "deleted"} {
		c.Run("topics create --topic " + topic)
		c.Produce(topic, "a=1")
	}
	stopCleanly(t, n)

	n.Dir = filepath.Join(overlayOf(t, image), "data")
	c.Start(n)
	c.Run("topics delete --topic deleted")
	c.Await("topics create --topic deleted", "Created")
	c.Produce("deleted", "b=2")
	c.Produce("kept", "b=2")
	fixture.Equal(t, c.Read("deleted", 0), "0:b=2")
	fixture.Equal(t, c.Read("kept", 0), "0:a=1", "1:b=2")
	stopCleanly(t, n)
}

//tier:release runs a cluster for a rarer case
func TestABrokerOutlastsANeighborThatUsesUpTheInodes(t *testing.T) {
	disk := mountNew(t, "tmpfs", "size=512m,nr_inodes=1000", "tmpfs")
	c := fixture.New(t, 1, fixture.With("replica.high.watermark.checkpoint.interval.ms=100", "log.flush.interval.ms=100"))
	n := c.Node(1)
	n.Dir = filepath.Join(disk, "data")
	c.Start(n)
	c.Run("topics create --topic t")
	c.Produce("t", "a=1")

	neighbor := filepath.Join(disk, "neighbor")
	fixture.Check(t, os.Mkdir(neighbor, 0o755))
	for i := 0; os.WriteFile(filepath.Join(neighbor, fmt.Sprint(i)), nil, 0o644) == nil; i++ {
	}
	impatient := c.Client(kgo.DisableIdempotentWrite(), kgo.RecordRetries(0))
	accepted := 1
	n.UntilRunning(time.Minute, "a rejected write", func() bool {
		err := impatient.ProduceSync(c.Context(), &kgo.Record{Topic: "t"}).FirstErr()
		if err == nil {
			accepted++
		}
		return err != nil
	})
	c.Await("why t", "out of inodes")
	c.Try("topics create --topic late") // its log cannot be made
	if got := c.Read("t", 0); len(got) != accepted {
		t.Fatalf("records read = %d, want %d", len(got), accepted)
	}

	fixture.Check(t, os.RemoveAll(neighbor))
	c.Produce("t", "b=2")
	stopCleanly(t, n)
	c.Start(n)
	c.Produce("late", "c=3")
	if got := c.Read("t", 0); len(got) != accepted+1 {
		t.Fatalf("records read = %d, want %d", len(got), accepted+1)
	}
}

// largeBlockDisk mounts ext4 on a device that takes direct I/O only in blocks of 16 KiB.
func largeBlockDisk(t *testing.T) string {
	image := filepath.Join(mountNew(t, "tmpfs", "size=400m", "tmpfs"), "image")
	fixture.Check(t, os.WriteFile(image, nil, 0o600))
	fixture.Check(t, os.Truncate(image, 384<<20))
	device := strings.TrimSpace(real.Run(t, time.Minute, exec.Command("losetup", "--find", "--show", "--sector-size", "16384", image)))
	defer real.Run(t, time.Minute, exec.Command("losetup", "--detach", device)) // it stays until it is unmounted

	real.Run(t, time.Minute, exec.Command("mkfs.ext4", "-q", "-F", "-b", "16384", device))
	return mountNew(t, "ext4", "defaults", device)
}

//tier:release needs a kernel whose ext4 has blocks that are larger than a page
func TestUncachedFilesWorkOnADeviceWithLargeBlocks(t *testing.T) {
	disk := largeBlockDisk(t)

	// The redo file is written in blocks of 4 KiB.
	name, content := filepath.Join(disk, "file"), vfs.AlignedBuffer(101<<12)
	for i := range content {
		content[i] = byte(i % 251)
	}
	written, err := vfs.CreateUncached(vfs.OS, name)
	fixture.Check(t, err)
	_, err = written.WriteAt(content, 0)
	fixture.Check(t, errors.Join(err, written.Sync(), written.Close()))

	read, err := vfs.OpenUncached(vfs.OS, name)
	fixture.Check(t, err)
	defer read.Close()
	for _, offset := range []int{0, 1, 4096, 20_000, len(content) - 1} {
		got := make([]byte, len(content)-offset)
		if _, err := read.ReadAt(got, int64(offset)); err != nil || !bytes.Equal(got, content[offset:]) {
			t.Errorf("reading from byte %d to the end: error = %v, want the file's content", offset, err)
		}
	}

	// A reassignment that only removes a replica waits until the remaining one has scrubbed its log.
	c := fixture.NewOn(t, fixture.Standalone, 2)
	c.Node(1).Dir = filepath.Join(disk, "data")
	c.Start(c.Nodes...)
	c.AwaitLiveBrokers(2)
	c.CreateTopicOn("t", []int32{1, 2}, "segment.bytes=1048576")
	for range 3 {
		c.Produce("t", "k="+strings.Repeat("v", 600_000))
	}
	c.Reassign("t", 1)
	c.AwaitISR("t", 1, 1)
	fixture.Lacks(t, c.Node(1).Output(), "invalid argument")
}

// The kernel reports a failed write to the next syncfs, whichever program calls it and however late.
func TestAnotherProgramsEarlierWriteErrorStopsNoBroker(t *testing.T) {
	pool := mountNew(t, "tmpfs", "size=32m", "tmpfs")
	image := filepath.Join(pool, "image")
	fixture.Check(t, os.WriteFile(image, nil, 0o600))
	fixture.Check(t, os.Truncate(image, 256<<20))
	// Without a journal, the file system stays writable after the error.
	real.Run(t, time.Minute, exec.Command("mkfs.ext4", "-q", "-F", "-O", "^has_journal", "-E", "lazy_itable_init=0", image))
	disk := mountNew(t, "ext4", "loop,errors=continue", image)
	large := filepath.Join(disk, "large")
	if vfs.WriteFileAtomic(vfs.OS, large, make([]byte, 48<<20), 0o644, true) == nil {
		t.Fatal("the thin disk took more than its pool holds")
	}
	real.Run(t, time.Minute, exec.Command("mount", "-o", "remount,size=300m", pool))
	fixture.Check(t, os.Remove(large+".tmp"))

	const partitions = 70 // enough for one syncfs to replace their fsyncs
	c := fixture.New(t, 1, fixture.WithoutFsync)
	n := c.Node(1)
	n.Dir = filepath.Join(disk, "data")
	c.Start(n)
	c.Run(fmt.Sprint("topics create --topic t --partitions ", partitions))
	client := c.Client()
	for p := range int32(partitions) {
		c.Send(client, "t", p, "a=1")
	}
	stopCleanly(t, n)
	fixture.Contains(t, n.Output(), "syncfs failed; fsyncing each log")
}
