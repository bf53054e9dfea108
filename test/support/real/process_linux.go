package real

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// dieWithParent makes the kernel end a program when the test that started it
// dies, so that nothing is left behind.
func dieWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}

// stopped reports whether all threads of a child process have stopped or ended.
func stopped(pid int) bool {
	var info unix.Siginfo
	err := unix.Waitid(unix.P_PID, pid, &info, unix.WSTOPPED|unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	return info.Signo != 0 || err == unix.ECHILD
}
