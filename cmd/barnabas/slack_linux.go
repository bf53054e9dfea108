package main

import (
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// timerSlack is how many nanoseconds the kernel may delay a server's timers. Linux's
// default is 50,000.
const timerSlack = 1_000_000

// slackSet is in the environment of a process that setTimerSlack has re-executed, so
// that a kernel that resets the slack does not cause a loop.
const slackSet = "BARNABAS_TIMER_SLACK_SET"

// setTimerSlack re-executes the process with timerSlack, unless it has it already.
// While a server is busy, the Go runtime's monitor thread wakes every 20 µs, which
// took a tenth of a loaded broker's CPU time. That thread starts before any of our
// code and inherits the main thread's slack. See
// docs/decisions/2026-12-24-timer-slack.md.
func setTimerSlack() {
	runtime.LockOSThread() // prctl sets the slack of one thread, and exec keeps that of the thread that calls it
	defer runtime.UnlockOSThread()
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || slack >= timerSlack || os.Getenv(slackSet) != "" {
		return
	}
	path, err := os.Executable()
	if err != nil || unix.Prctl(unix.PR_SET_TIMERSLACK, timerSlack, 0, 0, 0) != nil {
		return
	}
	_ = syscall.Exec(path, os.Args, append(os.Environ(), slackSet+"=1")) // on failure, continue in this process
}
