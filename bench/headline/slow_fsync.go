//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// injectorCommand is the argument with which this program runs as the injector.
const injectorCommand = "delay-fsyncs"

// withSlowFsyncs calls f on a thread whose fsyncs take longer, as do those of the processes that f starts.
// A seccomp filter holds each such call until the injector lets it continue. Unlike strace, that stops no
// other call and no signal. The injector is a process, so that it does not wait behind the clients' goroutines.
// The caller ends it with stop.
func withSlowFsyncs(delay time.Duration, f func() error) (stop func(), err error) {
	injector := exec.Command("/proc/self/exe", injectorCommand, delay.String())
	injector.Stderr = os.Stderr
	stop = func() {
		if injector.Process != nil {
			_ = injector.Process.Kill() // it may have exited
			_ = injector.Wait()
		}
	}
	filtered := func() error {
		listener, err := holdFsyncs()
		if err != nil {
			return fmt.Errorf("installing a seccomp filter, which needs Linux 5.19: %w", err)
		}
		defer listener.Close()
		injector.Stdin = listener
		if err := injector.Start(); err != nil {
			return err
		}
		return f()
	}
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so no other goroutine gets the filtered thread
		done <- filtered()
	}()
	if err := <-done; err != nil {
		stop()
		return nil, err
	}
	return stop, nil
}

// holdFsyncs filters the calling thread, and returns the listener of seccomp_unotify(2).
func holdFsyncs() (*os.File, error) {
	const ifEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the call
		{Code: ifEqual, K: unix.SYS_FSYNC, Jt: 3},
		{Code: ifEqual, K: unix.SYS_FDATASYNC, Jt: 2},
		{Code: ifEqual, K: unix.SYS_SYNCFS, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	// Without the second flag, a signal of the Go runtime would restart the delay.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return nil, errno
	}
	return os.NewFile(fd, "seccomp listener"), nil
}

// notification is struct seccomp_notif.
type notification struct {
	id uint64
	_  [72]byte
}

// notificationResponse is struct seccomp_notif_resp.
type notificationResponse struct {
	id    uint64
	_     [12]byte
	flags uint32
}

// delayFsyncs is the injector, whose standard input is the listener. Concurrent calls wait concurrently.
// It sleeps in ppoll, because Go's timers can be a millisecond late.
func delayFsyncs(duration string) error {
	delay, err := time.ParseDuration(duration)
	if err != nil {
		return err
	}
	type call struct {
		id  uint64
		due time.Time
	}
	var held []call
	for {
		for len(held) > 0 && time.Until(held[0].due) <= 0 {
			response := notificationResponse{id: held[0].id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
			if _, err := listenerIoctl(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&response)); err != nil {
				return err
			}
			held = held[1:]
		}
		var timeout *unix.Timespec
		if len(held) > 0 {
			timeout = new(unix.NsecToTimespec(max(time.Until(held[0].due).Nanoseconds(), 0)))
		}
		listener := []unix.PollFd{{Fd: int32(unix.Stdin), Events: unix.POLLIN}}
		if _, err := unix.Ppoll(listener, timeout, nil); err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
		if listener[0].Revents&unix.POLLIN == 0 {
			continue
		}
		var n notification
		waiting, err := listenerIoctl(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&n))
		if err != nil {
			return err
		}
		if waiting {
			held = append(held, call{n.id, time.Now().Add(delay)})
		}
	}
}

// listenerIoctl reports false if the held thread was interrupted or killed meanwhile.
func listenerIoctl(request uintptr, argument unsafe.Pointer) (waiting bool, err error) {
	for {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(unix.Stdin), request, uintptr(argument))
		switch errno {
		case 0:
			return true, nil
		case unix.ENOENT:
			return false, nil
		case unix.EINTR:
		default:
			return false, errno
		}
	}
}
