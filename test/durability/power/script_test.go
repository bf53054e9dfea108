//go:build interop

package power

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/bank"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// shortSessions shortens the wait of a rebooted node for its old session.
var shortSessions = fixture.With("zookeeper.session.timeout.ms=6000", real.PatientPeers)

// step is a transaction, named after its end.
type step string

const (
	commit    step = "commit"
	abort     step = "abort"
	leaveOpen step = "open"
)

const scriptPartitions = 2

// script is a producer that takes the same steps before each outage, and never initializes again.
// Each transaction has a record in every partition of its topic, and an offset.
type script struct {
	t        *testing.T
	c        *fixture.Cluster
	name     string // of its topic, group and transactional id
	steps    []step
	producer *bank.Transactor

	transactions int64    // the number of the latest, which is also its offset
	pending      []string // the keys of the open transaction
	wantKeys     []string
	wantOffset   int64
}

func newScript(t *testing.T, c *fixture.Cluster, protocol int, steps ...step) *script {
	t.Helper()
	name := fmt.Sprint("v", protocol)
	for _, s := range steps {
		name += "-" + string(s)
	}
	c.Run(fmt.Sprintf("topics create --topic %s --partitions %d --replication-factor %d", name, scriptPartitions, len(c.Nodes)))
	return &script{t: t, c: c, name: name, steps: steps, producer: c.Transactor(name, protocol)}
}

func (s *script) run() {
	s.t.Helper()
	for _, how := range s.steps {
		s.transactions++
		s.write(fmt.Sprint(s.name, "-", s.transactions))
		fixture.Check(s.t, s.producer.SendOffset(s.name, s.name, s.transactions, -1))
		if how != leaveOpen {
			s.end(how)
		}
	}
}

func (s *script) write(key string) {
	s.t.Helper()
	fixture.Check(s.t, s.producer.Write(s.name, scriptPartitions, key))
	s.pending = append(s.pending, key)
}

func (s *script) end(how step) {
	s.t.Helper()
	fixture.Check(s.t, s.producer.End(how == commit))
	if how == commit {
		s.wantKeys = append(s.wantKeys, s.pending...)
		s.wantOffset = s.transactions
	}
	s.pending = nil
}

// resume continues and commits the open transaction, or else repeats the last EndTxn. It then checks all results so far.
func (s *script) resume() {
	s.t.Helper()
	if len(s.pending) > 0 {
		s.write("continued")
		s.end(commit)
	} else {
		fixture.Check(s.t, s.producer.RepeatEnd())
	}
	for partition := range int32(scriptPartitions) {
		// A new leader's high watermark may be behind at first, so the reader can miss the last keys.
		var keys []string
		real.Until(s.t, time.Minute, fmt.Sprint("the keys ", s.wantKeys), func() bool {
			keys = committedKeys(s.c, s.name, partition)
			return len(keys) >= len(s.wantKeys)
		})
		fixture.Equal(s.t, keys, s.wantKeys...)
	}
	real.Until(s.t, time.Minute, fmt.Sprintf("offset %d of %s", s.wantOffset, s.name), func() bool {
		return s.c.Committed(s.name, s.name, 0) == s.wantOffset
	})
}

// committedKeys waits until a partition has no open transaction.
func committedKeys(c *fixture.Cluster, topic string, partition int32) (keys []string) {
	for _, record := range c.Read(topic, partition) {
		_, pair, _ := strings.Cut(record, ":")
		keys = append(keys, strings.TrimSuffix(pair, "="))
	}
	return keys
}

// markTail returns a function that drops what partition 0 of a topic gets from now on. A power loss
// alone would not do that reliably, since the kernel may write back at any time.
func markTail(t *testing.T, n *fixture.Node, topic string) (drop func()) {
	t.Helper()
	segment := filepath.Join(n.Dir, topic+"-0", "00000000000000000000.log")
	info, err := os.Stat(segment)
	fixture.Check(t, err)
	return func() { fixture.Check(t, os.Truncate(segment, info.Size())) }
}
