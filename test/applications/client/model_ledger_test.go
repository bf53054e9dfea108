//go:build interop

package client

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"barnabas/client"

	"github.com/twmb/franz-go/pkg/kgo"
)

type place struct {
	partition int32
	offset    int64
}

// entry is what a program knows about one record.
type entry struct {
	value string

	// set before the record is sent
	idempotent bool // nothing excuses a duplicate
	healthy    bool // only an election excuses one
	mustArrive bool // nothing excuses a failure, except Close

	// guarded by ledger.mu
	rejected bool // the producer did not accept it
	silent   bool // only a failure is reported
	results  []client.Result
}

// ledger records what the package has told the programs of one seed.
type ledger struct {
	t  *testing.T
	mu struct {
		sync.Mutex
		entries map[string]*entry // by value
		handled map[place]bool
	}
}

func newLedger(t *testing.T) *ledger {
	l := &ledger{t: t}
	l.mu.entries = map[string]*entry{}
	l.mu.handled = map[place]bool{}
	return l
}

// add gives e a value of its own.
func (l *ledger) add(e *entry, padding int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.value = fmt.Sprint(len(l.mu.entries), strings.Repeat(" ", padding))
	l.mu.entries[e.value] = e
}

func (l *ledger) reject(e *entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.rejected = true
}

func (l *ledger) report(r client.Result) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.mu.entries[string(r.Record.Value.([]byte))]
	if e == nil {
		l.t.Errorf("a result has the value %.20q, which nobody sent", r.Record.Value)
		return
	}
	e.results = append(e.results, r)
	if e.mustArrive && r.Err != nil && !errors.Is(r.Err, client.ErrClosed) {
		l.t.Errorf("record %.6s failed without a fault or a cancellation of its own: %v", e.value, r.Err)
	}
}

// reportFailures notes the records in an error of OnFailed, Flush or Close.
func (l *ledger) reportFailures(err error) {
	if failure, ok := errors.AsType[*client.SendError](err); ok {
		for _, r := range failure.Failed {
			l.report(r)
		}
	}
}

func (l *ledger) checkReported(call string, entries []*entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range entries {
		if !e.rejected && !e.silent && len(e.results) == 0 {
			l.t.Errorf("%s returned before record %.6s was reported", call, e.value)
			return
		}
	}
}

// checkStored compares every entry with the log.
func (l *ledger) checkStored(stored []*kgo.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	places := map[string][]place{}
	epochs := map[string][]int32{}
	for _, r := range stored {
		value := string(r.Value)
		if l.mu.entries[value] == nil || string(r.Headers[0].Value) != value {
			l.t.Fatalf("the log has the record %.20q, which nobody sent", value)
		}
		places[value] = append(places[value], place{r.Partition, r.Offset})
		epochs[value] = append(epochs[value], r.LeaderEpoch)
	}
	for value, e := range l.mu.entries {
		if e.healthy && len(places[value]) > 1 {
			l.t.Logf("record %.6s was stored in the leader epochs %v; idempotent: %v", value, epochs[value], e.idempotent)
		}
		if problem := e.problem(places[value], epochs[value]); problem != "" {
			l.t.Errorf("record %.6s %s: it is stored at %v, and has the results %v", value, problem, places[value], e.results)
		}
	}
	l.t.Logf("%d records were sent, and %d are stored", len(l.mu.entries), len(stored))
}

func (e *entry) problem(stored []place, epochs []int32) string {
	// A restarted broker gets its partitions back during a later round. The former leader then fails
	// the writes that it has appended, and without idempotence their retry is a second copy.
	twiceInOneEpoch := len(slices.Compact(slices.Clone(epochs))) < len(epochs)
	switch {
	case e.rejected && len(stored)+len(e.results) > 0:
		return "was rejected"
	case e.rejected:
		return ""
	case len(e.results) > 1:
		return "was reported twice"
	case e.idempotent && len(stored) > 1, e.healthy && twiceInOneEpoch:
		return "was duplicated"
	case len(e.results) == 0 && len(stored) == 0:
		return "was lost silently"
	}
	for _, r := range e.results {
		if r.Err == nil && !slices.Contains(stored, place{r.Partition, r.Offset}) {
			return "is not where it was acknowledged"
		}
	}
	return ""
}

func (l *ledger) handle(m client.Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.handled[place{m.Partition, m.Offset}] = true
}

func (l *ledger) isHandled(p place) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.handled[p]
}

func (l *ledger) allHandled(stored []*kgo.Record) bool {
	return !slices.ContainsFunc(stored, func(r *kgo.Record) bool { return !l.isHandled(place{r.Partition, r.Offset}) })
}
