//go:build bench

package bench

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"golang.org/x/sys/unix"
)

// blockDevice holds the directories of all nodes.
type blockDevice struct {
	t            testing.TB
	dir          string // on the device
	major, minor uint32
}

func deviceOf(t testing.TB, dir string) blockDevice {
	var stat unix.Stat_t
	fixture.Check(t, unix.Stat(dir, &stat))
	return blockDevice{t, dir, unix.Major(uint64(stat.Dev)), unix.Minor(uint64(stat.Dev))}
}

// newLoopDevice mounts a new file system until the test ends. Its image bypasses the page cache, as a disk does.
func newLoopDevice(t testing.TB, mkfs []string) blockDevice {
	run := func(args ...string) string { return real.Run(t, roundLimit, exec.Command(args[0], args[1:]...)) }
	image := filepath.Join(t.TempDir(), "image")
	run("truncate", "--size=20G", image)
	run(slices.Concat(mkfs, []string{image})...)

	dir := t.TempDir()
	run("mount", "-o", "loop", image, dir)
	t.Cleanup(func() { run("umount", dir) })
	run("losetup", "--direct-io=on", strings.TrimSpace(run("findmnt", "-no", "SOURCE", dir)))
	return deviceOf(t, dir)
}

// mkfsExt4 leaves the kernel no tables to initialize during a measurement.
func mkfsExt4(feature string) []string {
	return []string{"mkfs.ext4", "-q", "-O", feature, "-E", "lazy_itable_init=0,lazy_journal_init=0"}
}

// diskWrites are those of the whole machine to one device.
type diskWrites struct{ writes, bytes float64 }

func (w diskWrites) minus(before diskWrites) diskWrites {
	return diskWrites{w.writes - before.writes, w.bytes - before.bytes}
}

func (d blockDevice) written() diskWrites {
	const writesColumn, sectorsColumn, sectorBytes = 7, 9, 512
	stats, err := os.ReadFile("/proc/diskstats")
	fixture.Check(d.t, err)

	for line := range strings.Lines(string(stats)) {
		fields := strings.Fields(line)
		if fields[0] == fmt.Sprint(d.major) && fields[1] == fmt.Sprint(d.minor) {
			var writes, sectors float64
			_, err := fmt.Sscan(fields[writesColumn]+" "+fields[sectorsColumn], &writes, &sectors)
			fixture.Check(d.t, err)
			return diskWrites{writes, sectors * sectorBytes}
		}
	}
	d.t.Fatalf("%s is on no device of /proc/diskstats; set TMPDIR to a directory on a disk", d.dir)
	return diskWrites{}
}

func (d blockDevice) sync() { real.Run(d.t, roundLimit, exec.Command("sync", "-f", d.dir)) }

// writeLimit is a cgroup that limits the writes of its processes to a device.
type writeLimit struct {
	device blockDevice
	dir    string
}

// newWriteLimit creates a cgroup, which is removed with the test.
func (d blockDevice) newWriteLimit() writeLimit {
	dir, err := os.MkdirTemp("/sys/fs/cgroup/blkio", "barnabas-bench-")
	if err != nil {
		d.t.Fatalf("a limited disk needs root and the blkio controller of cgroup v1: %v", err)
	}
	d.t.Cleanup(func() { fixture.Check(d.t, os.Remove(dir)) })
	return writeLimit{d, dir}
}

func (l writeLimit) write(file, text string) {
	fixture.Check(l.device.t, os.WriteFile(filepath.Join(l.dir, file), []byte(text), 0))
}

func (l writeLimit) add(pid int) { l.write("cgroup.procs", strconv.Itoa(pid)) }

// command makes a command run under the limit.
func (l writeLimit) command(cmd *exec.Cmd) *exec.Cmd {
	return exec.Command("sh", append([]string{"-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, l.dir}, cmd.Args...)...)
}

// diskLimits are what may be written in a second. 0 is no limit.
type diskLimits struct{ writes, bytes int }

func (l writeLimit) set(limits diskLimits) {
	l.write("blkio.throttle.write_iops_device", fmt.Sprintf("%d:%d %d", l.device.major, l.device.minor, limits.writes))
	l.write("blkio.throttle.write_bps_device", fmt.Sprintf("%d:%d %d", l.device.major, l.device.minor, limits.bytes))
}

// checkWriteLimit prints what a program that fsyncs achieves without and with the limit, and fails if it exceeds that.
func (d blockDevice) checkWriteLimit(iops int) {
	const tolerance = 1.25 // the kernel allows a tenth of a second's writes at once
	limit := d.newWriteLimit()
	probe := func() (writesPerSecond float64) {
		d.sync()
		before := d.written()
		began := time.Now()
		real.Run(d.t, roundLimit, limit.command(exec.Command("dd", "if=/dev/zero",
			"of="+filepath.Join(d.dir, "probe"), "bs=4096", fmt.Sprint("count=", max(iops/3, 1)), "oflag=dsync")))
		return d.written().minus(before).writes / time.Since(began).Seconds()
	}

	free := probe()
	limit.set(diskLimits{writes: iops})
	limited := probe()
	fmt.Printf("appends with O_DSYNC make %.0f writes/s, and %.0f under the limit of %d\n", free, limited, iops)
	if limited > tolerance*float64(iops) {
		d.t.Fatalf("writes a second under the limit = %.0f, want at most %d; does another program write to the disk?", limited, iops)
	}
}
