// Package app runs one small application on several client libraries, with the settings that
// "barnabas users create" writes. The application sends numbered records, reads them in a group,
// and commits transactions. A ledger in the test's process notes what arrives, and when.
//
// The ledger drives a client with the lines "send N" and "transact N". The client reports with
// "received N", "committed N" and "failed REASON". Each App has one goroutine that gives those
// orders, which Finish or the end of the test stops.
package app

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

const (
	// Partitions is the size of both topics. Each transaction writes to every partition.
	Partitions = 3

	sendInterval = 100 * time.Millisecond
	patience     = 5 * time.Minute
)

// Options describe one application. Its two topics must exist.
type Options struct {
	Settings         string // the directory of "users create --out"
	Topic            string
	TransactionTopic string
	Group            string
	TransactionalID  string
}

// Result is what an application has seen since the end of WarmUp.
type Result struct {
	LongestRecord      time.Duration // from the send to the receipt
	LongestTransaction time.Duration // from the beginning to the commit
}

// App is a running application.
type App struct {
	Client  Client
	Options Options

	t       testing.TB
	stop    context.CancelFunc
	driving sync.WaitGroup

	mu struct { // guards the ledger
		sync.Mutex
		sent      []time.Time // by the record's number
		receipts  map[int]int // likewise
		begun     []time.Time // by the transaction's number
		committed int
		failures  []string
		result    Result
	}
}

// Start starts an application, which sends until Finish.
func Start(t testing.TB, client Client, o Options) *App {
	ctx, stop := context.WithCancel(t.Context())
	a := &App{Client: client, Options: o, t: t, stop: stop}
	a.mu.receipts = map[int]int{}
	t.Cleanup(a.driving.Wait) // runs after the client's end, which releases a blocked order
	order := client.start(t, o, a.note)
	a.driving.Go(func() {
		for tick := time.Tick(sendInterval); ctx.Err() == nil; <-tick {
			for _, line := range a.nextOrders() {
				order(line)
			}
		}
	})
	return a
}

// nextOrders sends a record whatever has become of the earlier ones, but runs one transaction at a time.
func (a *App) nextOrders() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	orders := []string{fmt.Sprint("send ", len(a.mu.sent))}
	a.mu.sent = append(a.mu.sent, time.Now())
	if a.Client.Transacts && a.mu.committed == len(a.mu.begun) {
		orders = append(orders, fmt.Sprint("transact ", len(a.mu.begun)))
		a.mu.begun = append(a.mu.begun, time.Now())
	}
	return orders
}

// note enters a client's report. Any line but a receipt or a commit is a failure.
func (a *App) note(line string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	result := &a.mu.result
	event, number, _ := strings.Cut(line, " ")
	n, err := strconv.Atoi(number)
	switch {
	case err == nil && event == "received":
		a.mu.receipts[n]++
		if a.mu.receipts[n] == 1 {
			result.LongestRecord = max(result.LongestRecord, time.Since(a.mu.sent[n]))
		}
	case err == nil && event == "committed":
		a.mu.committed++
		result.LongestTransaction = max(result.LongestTransaction, time.Since(a.mu.begun[n]))
	default:
		a.mu.failures = append(a.mu.failures, line)
	}
}

func (a *App) ordered() (records, transactions int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.mu.sent), len(a.mu.begun)
}

// await waits for the first records and transactions. A failure of the client ends the test.
func (a *App) await(records, transactions int) {
	a.t.Helper()
	real.Until(a.t, patience, a.Client.Name+" receives its records and commits its transactions", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		if len(a.mu.failures) > 0 {
			a.t.Fatalf("%s has %d failures, beginning with: %s", a.Client.Name, len(a.mu.failures), a.mu.failures[0])
		}
		for n := range records {
			if a.mu.receipts[n] == 0 {
				return false
			}
		}
		return !a.Client.Transacts || a.mu.committed >= transactions
	})
}

// AwaitProgress waits for all that is in flight, for enough new records to cover every partition, and for a new transaction.
func (a *App) AwaitProgress() {
	a.t.Helper()
	records, transactions := a.ordered()
	a.await(records+10*Partitions, transactions+1)
}

// WarmUp waits until all of the applications work, and then begins their measurements.
func WarmUp(apps []*App) {
	for _, a := range apps {
		a.AwaitProgress()
	}
	for _, a := range apps {
		a.mu.Lock()
		a.mu.result = Result{}
		a.mu.Unlock()
	}
}

// Finish stops sending. It fails the test unless the group has received each record once, and
// the reader finds each transaction once.
func (a *App) Finish(reader fixture.User) Result {
	a.t.Helper()
	a.stop()
	a.driving.Wait()
	records, transactions := a.ordered()
	a.await(records, transactions)
	if a.Client.Transacts {
		a.checkTransactions(reader, transactions)
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	duplicates := 0
	for _, count := range a.mu.receipts {
		duplicates += count - 1
	}
	if duplicates > 0 {
		a.t.Errorf("%s has received %d duplicates of its %d records", a.Client.Name, duplicates, records)
	}
	return a.mu.result
}

func (a *App) checkTransactions(reader fixture.User, count int) {
	a.t.Helper()
	var want []string
	for n := range count {
		want = append(want, strconv.Itoa(n))
	}
	for partition := range int32(Partitions) {
		var stored []string
		for _, record := range reader.Read(a.Options.TransactionTopic, partition) {
			_, value, _ := strings.Cut(record, "=")
			stored = append(stored, value)
		}
		fixture.Equal(a.t, stored, want...)
	}
}
