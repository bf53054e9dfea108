package membership

import (
	"bytes"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// transact appends one transactional batch in each of the leader epochs.
func (b *loneBroker) transact(epochs ...int32) *storage.Log {
	b.t.Helper()
	log, _ := b.logs.Log(partition)
	for i, epoch := range epochs {
		builder := record.NewBuilder(record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: 1, Sequence: int32(i)}})
		builder.Append(0, nil, nil)
		batch, err := builder.Build()
		b.must(err)
		_, err = log.Append(storage.AppendRequest{Records: batch, LeaderEpoch: epoch, LogAppendTime: -1})
		b.must(err)
	}
	return log
}

func (b *loneBroker) announceRestore() { b.must(b.disk.Remove("/d/" + layout.BootFile)) }

func TestWhichPowerLossesSpareTransactions(t *testing.T) {
	for name, c := range map[string]struct {
		then   func(b *loneBroker)
		spared bool
	}{
		"one": {spared: true, then: func(*loneBroker) {}},
		"another before the election": {spared: true, then: func(b *loneBroker) {
			b.start()
			b.cutPower()
		}},
		"more during startup": {spared: true, then: func(b *loneBroker) {
			b.openLogs()
			b.cutPower()
			b.openLogs()
			b.member.logs = b.logs
			b.member.updateStartupMarkers()
			b.cutPower()
		}},
		"a restore": {then: (*loneBroker).announceRestore},
		"a restore and another during startup": {then: func(b *loneBroker) {
			b.announceRestore()
			b.openLogs()
			b.cutPower()
		}},
		"a restore and another before the election": {then: func(b *loneBroker) {
			b.announceRestore()
			b.start()
			b.cutPower()
		}},
		"an earlier release wrote no checkpoint yet": {then: func(b *loneBroker) {
			data, err := vfs.ReadFile(b.disk, "/d/"+sessionFile, 4096)
			b.must(err)
			data, _, _ = bytes.Cut(data, []byte("fsync."))
			b.must(vfs.WriteFile(b.disk, "/d/"+sessionFile, data, 0o600))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			b := startLoneBroker(t, nil)
			b.transact(1, 1)
			b.cutPower()
			c.then(b)
			b.start()
			if _, reported := b.member.Losses().Of(partition, wire.UUID{}); !reported {
				t.Error("the possible loss of plain records is not reported")
			}
			if spared := b.member.Losses().Transactions().Empty(); spared != c.spared {
				t.Errorf("transactions are spared: %t", spared)
			}
			end := b.state().TransactionsEnd
			if (end != nil) != c.spared || end != nil && *end != (wire.TransactionsEnd{Epoch: 1, Offset: 2}) {
				t.Errorf("the transactions end at %+v", end)
			}
		})
	}
}

func TestAnElectedLogMustReachTheEndOfTheTransactions(t *testing.T) {
	log := startLoneBroker(t, nil).transact(1, 1, 3, 3)
	for name, c := range map[string]struct {
		end             *wire.TransactionsEnd
		unclean, spared bool
	}{
		"unknown":                      {},
		"equal":                        {end: &wire.TransactionsEnd{Epoch: 3, Offset: 4}, spared: true},
		"a prefix, unclean":            {end: &wire.TransactionsEnd{Epoch: 1, Offset: 2}, unclean: true, spared: true},
		"beyond":                       {end: &wire.TransactionsEnd{Epoch: 3, Offset: 5}},
		"beyond, without an epoch":     {end: &wire.TransactionsEnd{Epoch: -1, Offset: 5}},
		"in a later epoch":             {end: &wire.TransactionsEnd{Epoch: 4, Offset: 3}},
		"in a replaced epoch":          {end: &wire.TransactionsEnd{Epoch: 1, Offset: 9}, spared: true},
		"in a replaced epoch, unclean": {end: &wire.TransactionsEnd{Epoch: 1, Offset: 3}, unclean: true},
	} {
		if spared := electedSparesTransactions(log, replica.IncompleteLeader{TransactionsEnd: c.end, Unclean: c.unclean}); spared != c.spared {
			t.Errorf("%s: transactions are spared: %t", name, spared)
		}
	}
}
