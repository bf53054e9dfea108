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
	ctx, cancel := context.WithCancel(context.Background())
	signals, hangups := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		signal.Notify(hangups, syscall.SIGHUP)
	}
	go func() {
		select {
		case <-signals:
		case <-hangups:
		}
		cancel()
		for window := time.NewTimer(together).C; window != nil; {
			select {
			case <-signals:
			case <-window:
				window = nil
			}
		}
		fmt.Fprintln(os.Stderr, "barnabas: still stopping; a second signal forces an exit")
		<-signals
		fmt.Fprintln(os.Stderr, "barnabas: second signal, stopping at once")
		os.Exit(1)
	}()
	return ctx, cancel
}
