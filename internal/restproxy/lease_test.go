package restproxy

import (
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// onePartition is an account of a cluster with one partition, whose next batches meet the given faults.
type onePartition struct {
	*fakeCluster
	t      *testing.T
	pool   producers
	faults []fault
}

type fault struct {
	err    error
	stored bool
}

func newOnePartition(t *testing.T) *onePartition {
	c := &onePartition{t: t}
	c.fakeCluster = newFakeCluster(func() (error, bool) {
		if len(c.faults) == 0 {
			return nil, true
		}
		next := c.faults[0]
		c.faults = c.faults[1:]
		return next.err, next.stored
	})
	c.partitions = 1
	return c
}

// post sends one record, and checks its status.
func (c *onePartition) post(position, want int) {
	c.t.Helper()
	entries, status := []entry{numbered(position, 1)}, 200
	if err := deliver(c.t.Context(), c, &c.pool, "t", entries); err != nil {
		status = explain(err).status()
	} else if f := summarize(entries); f != nil {
		status = f.status()
	}
	if status != want {
		c.t.Fatalf("status of record %d = %d, want %d", position, status, want)
	}
}

func (c *onePartition) wantLog(want ...int) {
	c.t.Helper()
	if !slices.Equal(c.logs[0], want) {
		c.t.Errorf("log = %v, want %v", c.logs[0], want)
	}
}

func TestRequestsInTurnShareOneProducerID(t *testing.T) {
	c := newOnePartition(t)
	for i := range 2 * retiredEpoch {
		c.post(i, 200)
	}
	if c.producerIDs != 1 || len(c.logs[0]) != 2*retiredEpoch {
		t.Errorf("%d producer ids stored %d records, want 1 and %d", c.producerIDs, len(c.logs[0]), 2*retiredEpoch)
	}
}

func TestNoRecordIsTakenForTheRepeatOfOneThatWasGivenUp(t *testing.T) {
	lost := fault{io.EOF, true}
	for name, c := range map[string]struct {
		faults []fault
		status int
	}{
		"denied at the retry":   {[]fault{lost, {err: kerr.TopicAuthorizationFailed}}, 403},
		"invalid at the retry":  {[]fault{lost, {err: kerr.InvalidTimestamp}}, 422},
		"too large at it":       {[]fault{lost, {err: kerr.MessageTooLarge}}, 413},
		"an error after append": {[]fault{{kerr.UnknownServerError, true}}, 503},
		"no response in time":   {slices.Repeat([]fault{lost}, 1000), 503},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newOnePartition(t)
				p.faults = c.faults
				p.post(0, c.status)
				p.faults = nil
				p.post(1, 200)
				p.wantLog(0, 1)
			})
		})
	}
}

func TestASequenceBeginsAgainAfterTheLogHasLostABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newOnePartition(t)
		c.post(0, 200)
		at := producerPartition{id: 1}
		survivor := c.lastBatches[at]
		c.post(1, 200)
		c.logs[0], c.lastBatches[at] = c.logs[0][:1], survivor

		c.faults = []fault{{io.EOF, true}}
		c.post(2, 200)
		c.wantLog(0, 2)
	})
}

func TestOnlyAUserWhoMayHaveNoProducerIDWritesWithoutOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := newOnePartition(t), time.Now()
		c.producerIDFault = func() error { return kerr.CoordinatorLoadInProgress }
		c.post(0, 503)
		if waited := time.Since(began); waited != retryFor {
			t.Errorf("the request waited %v for a producer id, want %v", waited, retryFor)
		}

		c.producerIDFault = func() error { return kerr.ClusterAuthorizationFailed }
		c.post(1, 200)
		c.wantLog(1)
	})
}
