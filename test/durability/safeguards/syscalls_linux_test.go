//go:build interop

package safeguards

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
	"unsafe"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

// filterVariable makes this test binary run its arguments under a seccomp filter. Its value
// lists pairs of a system call's number and the filter's action.
const filterVariable = "BARNABAS_TEST_SECCOMP"

func init() {
	rules := strings.NewReader(os.Getenv(filterVariable))
	if rules.Len() == 0 {
		return
	}
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // the call's number
	for call, action := uint32(0), uint32(0); ; {
		if _, err := fmt.Fscan(rules, &call, &action); err != nil {
			break
		}
		filter = append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: call, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET, K: action})
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW})
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	runtime.LockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		panic(err)
	}
	_, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		panic(errno)
	}
	panic(unix.Exec(os.Args[1], os.Args[1:], os.Environ()))
}

// runFiltered writes and reads 70 logs, enough for syncfs, on a broker under a seccomp filter.
// It expects a clean shutdown, and returns the broker's output.
func runFiltered(t *testing.T, dir string, action uint32, calls ...uint32) string {
	self, err := os.Executable()
	fixture.Check(t, err)
	rules, script := "", filepath.Join(t.TempDir(), "barnabas")
	for _, call := range calls {
		rules += fmt.Sprintf("%d %d ", call, action)
	}
	text := fmt.Sprintf("#!/bin/sh\n%s=%q exec %q %q \"$@\"\n", filterVariable, rules, self, real.Binary(t))
	fixture.Check(t, os.WriteFile(script+".txt", []byte(text), 0o600))
	// Executing a file fails while any child of a parallel test has inherited it open for writing.
	real.Run(t, time.Minute, exec.Command("install", script+".txt", script))
	c := fixture.NewOn(t, fixture.Embedded, 1, fixture.InDir(dir))
	c.User = c.Using(quickRetries...)
	b := c.Node(1)
	b.RestartAs(t, script)
	const partitions = 70
	load.CreateTopic(t, c.SharedAdmin(), "t", partitions, []int32{1}, nil)
	value := bytes.Repeat([]byte("0123456"), 100_000)
	var records []*kgo.Record
	for i := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: "t", Partition: i, Value: value[:100]})
	}
	for range 8 { // enough for writeback and fallocate
		records = append(records, &kgo.Record{Topic: "t", Value: value})
	}
	client := c.Client(kgo.ConsumeTopics("t"))
	c.SendRecords(client, records...)
	for ctx, n := c.Context(), 0; n < len(records); fixture.Check(t, ctx.Err()) {
		for _, r := range client.PollFetches(ctx).Records() {
			if n++; !bytes.Equal(r.Value, value) && !bytes.Equal(r.Value, value[:100]) {
				t.Fatalf("offset %d of partition %d differs", r.Offset, r.Partition)
			}
		}
	}
	if code := b.Stop(); code != 0 {
		t.Errorf("exit code %d", code)
	}
	_, err = os.Stat(filepath.Join(dir, ".kafka_cleanshutdown"))
	fixture.Check(t, err)
	return b.Output()
}

//tier:release runs a cluster for a rarer case
func TestOptionalSystemCallsMayBeUnavailable(t *testing.T) {
	t.Parallel()
	for _, errno := range []unix.Errno{unix.EINVAL, unix.EPERM, unix.EACCES} {
		t.Run(unix.ErrnoName(errno), func(t *testing.T) {
			t.Parallel()
			out := runFiltered(t, filepath.Join(t.TempDir(), "data"), unix.SECCOMP_RET_ERRNO|uint32(errno),
				unix.SYS_SENDFILE, unix.SYS_SYNCFS, unix.SYS_SYNC_FILE_RANGE, unix.SYS_FALLOCATE)
			if n := strings.Count(out, "sendfile is unavailable"); n != 1 {
				t.Errorf("%d warnings about sendfile", n)
			}
		})
	}
}

// ramfs stands for FUSE here: neither is among the file systems that are known to honor syncfs.
func TestShutdownDoesNotRelyOnSyncfsOfAnUnknownFileSystem(t *testing.T) {
	t.Parallel()
	disk := t.TempDir()
	if _, errOut, err := real.Try(t, time.Minute, exec.Command("mount", "-t", "ramfs", "ramfs", disk)); err != nil {
		t.Skip("cannot mount a ramfs: ", errOut)
	}
	t.Cleanup(func() { real.Run(t, time.Minute, exec.Command("umount", "-l", disk)) })
	runFiltered(t, filepath.Join(disk, "data"), unix.SECCOMP_RET_KILL_PROCESS, unix.SYS_SYNCFS)
}
