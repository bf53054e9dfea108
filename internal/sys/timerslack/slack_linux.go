package timerslack

// Each further import would be initialized before the exec, and again after it.
import (
	"os"
	"runtime"
	"syscall"
)

// timerSlack is how many nanoseconds the kernel may delay a server's timers. Linux's
// default is 50,000.
const timerSlack = 1_000_000

// slackSet is in the environment of a process that Raise has re-executed, so that a
// kernel that resets the slack does not cause a loop.
const slackSet = "BARNABAS_TIMER_SLACK_SET"

// Go initializes the first package, by import path, whose imports are ready. This one
// therefore follows os, and "barnabas start" initializes the others only once.
func init() {
	if len(os.Args) > 1 && os.Args[1] == "start" {
		Raise()
	}
}

// Raise re-executes the process with the higher slack, unless it has it already.
func Raise() {
	runtime.LockOSThread() // prctl sets the slack of one thread, and exec keeps that of the thread that calls it
	defer runtime.UnlockOSThread()
	slack, _, errno := syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_GET_TIMERSLACK, 0, 0)
	if errno != 0 || slack >= timerSlack || os.Getenv(slackSet) != "" {
		return
	}
	path, err := os.Executable()
	if err != nil {
		return
	}
	if _, _, errno := syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, timerSlack, 0); errno == 0 {
		_ = syscall.Exec(path, os.Args, append(os.Environ(), slackSet+"=1")) // on failure, continue in this process
	}
}
