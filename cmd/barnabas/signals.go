package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/heap"
	"barnabas/internal/sys/timerslack"
)

// prepareServer sets up a long-running process. It must be called first, because
// it may execute the program again.
func prepareServer() {
	timerslack.Raise()
	signal.Ignore(syscall.SIGPIPE) // Go would exit when the reader of stdout or stderr does
	admission.LimitHeap()
	go heap.Trim(context.Background()) // ends with the process
}

// together is the window in which two signals count as one: timeout(1), and shells
// and process managers that forward a Ctrl-C, deliver it twice.
const together = 500 * time.Millisecond

// untilSignal returns a context that ends with the first SIGTERM, SIGINT or SIGHUP.
// A later SIGTERM or SIGINT exits the process at once.
func untilSignal() (context.Context, context.CancelFunc) {
	return watchSignals(func(signalError) int { return 1 })
}

// signalError is the cause of a context that a signal has ended.
type signalError struct{ os.Signal }

// Error names the signal.
func (s signalError) Error() string { return "signal: " + s.String() }

// Unwrap serves callers of libraries that return a context's cause in place of its error.
func (signalError) Unwrap() error { return context.Canceled }

// status returns the exit status by the shell's convention.
func (s signalError) status() int { return 128 + int(s.Signal.(syscall.Signal)) }

// watchSignals is untilSignal with the exit status for the later signal.
func watchSignals(forcedStatus func(signalError) int) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals, hangups := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		signal.Notify(hangups, syscall.SIGHUP)
	}
	go func() {
		var first os.Signal
		select {
		case first = <-signals:
		case first = <-hangups:
		}
		cancel(signalError{first})
		for window := time.NewTimer(together).C; window != nil; {
			select {
			case <-signals:
			case <-window:
				window = nil
			}
		}
		fmt.Fprintln(os.Stderr, "barnabas: still stopping; a second signal forces an exit")
		second := <-signals
		fmt.Fprintln(os.Stderr, "barnabas: second signal, stopping at once")
		os.Exit(forcedStatus(signalError{second}))
	}()
	return ctx, func() { cancel(nil) }
}
