package storage

import (
	"bytes"
	"fmt"
	"testing"

	"barnabas/internal/protocol/record"
)

// oldFormat is a message format before v2.
type oldFormat struct {
	magic int8
	codec record.Codec
}

func eachOldFormat(t *testing.T, test func(*testing.T, oldFormat)) {
	for _, f := range []oldFormat{{0, record.None}, {1, record.None}, {0, record.Gzip}, {1, record.Gzip}} {
		t.Run(fmt.Sprint("v", f.magic, " ", f.codec), func(t *testing.T) { test(t, f) })
	}
}

// replica has a message at each offset. A compressed one wraps that offset and the one before.
func (f oldFormat) replica(t *testing.T, offsets ...int64) *testReplica {
	r := newTestReplica(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")
	for _, offset := range offsets {
		first := offset
		if f.codec != record.None {
			first--
		}
		b := record.NewBuilder(record.BatchOptions{BaseOffset: first, Codec: f.codec})
		for i := first; i <= offset; i++ {
			b.Append(1000, fmt.Append(nil, "key ", i), []byte("v"))
		}
		modern, err := b.Build()
		must(t, err)
		set, err := record.ConvertDown(modern, record.ConvertOptions{Magic: f.magic})
		must(t, err)
		_, err = r.l.AppendFollower(set)
		must(t, err)
	}
	r.l.SetHighWatermark(r.l.EndOffset())
	return r
}

func TestADigestRestoresTheOffsetOfAnOldMessage(t *testing.T) {
	eachOldFormat(t, func(t *testing.T, f oldFormat) {
		for name, prepare := range map[string]func(*testReplica){
			"copied": func(*testReplica) {},
			"compacted": func(r *testReplica) {
				r.restart(func() { r.removeFile(offsetSumsFile) })
				must(t, r.l.ready())
				r.compactAll()
			},
			"scrubbed": func(r *testReplica) { r.restart(func() { r.removeFile(offsetSumsFile) }); r.scrub() },
		} {
			for i, by := range []int64{2, -2, 4, -1} {
				r := f.replica(t, 1, 11, 21, 31)
				prepare(r)
				want := r.bytes()
				r.restart(func() { r.moveBatch(i, by) })
				if readAll(t, r.l, 0, 32, 1000); !bytes.Equal(r.bytes(), want) {
					t.Errorf("%s: message %d is still wrong", name, i)
				}
			}
		}
	})
}

func TestTheOffsetOfAnOldMessageIsRepairedFromThePeers(t *testing.T) {
	eachOldFormat(t, func(t *testing.T, f oldFormat) {
		peer := f.replica(t, 1, 11, 21, 31, 41)
		for name, notice := range map[string]func(*testReplica, func()){
			"scrub":    func(r *testReplica, change func()) { r.restart(change); r.scrub() },
			"recovery": func(r *testReplica, change func()) { must(t, r.l.saveOffsetSums(nil)); r.crash(change) },
		} {
			for i, by := range []int64{2, -2, 4, -1} {
				r := f.replica(t, 1, 11, 21, 31, 41)
				notice(r, func() { r.removeFile(offsetSumsFile); r.moveBatch(i, by) })
				wrong := r.bytes()
				if r.compare(peer, downPeer{}) || !bytes.Equal(r.bytes(), wrong) {
					t.Errorf("%s: message %d was settled without a third replica", name, i)
				}
				if !r.compare(peer, peer) || !bytes.Equal(r.bytes(), peer.bytes()) {
					t.Errorf("%s: message %d is still wrong", name, i)
				}
			}
		}
	})
}

func TestAnUncompactedPeerDecidesOnAnOldMessage(t *testing.T) {
	eachOldFormat(t, func(t *testing.T, f oldFormat) {
		var dense []int64
		for offset := range int64(22) {
			if f.codec == record.None || offset%2 == 1 {
				dense = append(dense, offset)
			}
		}
		r, peer := f.replica(t, 1, 11, 21), f.replica(t, dense...)
		r.restart(func() { r.removeFile(offsetSumsFile); r.moveBatch(1, 4) })
		if r.scrub(); !r.compare(peer) {
			t.Error("a doubt is left")
		}
		for _, got := range readAll(t, r.l, 0, 22, 1000) {
			if got.key != fmt.Sprint("key ", got.offset) {
				t.Errorf("offset %d has %q", got.offset, got.key)
			}
		}
		if len(r.bytes()) == len(f.replica(t, 1, 11, 21).bytes()) {
			t.Error("nothing was copied")
		}
	})
}

// The header of a compressed message does not show where it begins.
func TestOldMessagesAreComparedOnceAndLeaveTheReplicaVerified(t *testing.T) {
	eachOldFormat(t, func(t *testing.T, f oldFormat) {
		r, peer := f.replica(t, 1, 3, 5), &countingPeer{Peer: f.replica(t, 1, 3, 5)}
		want := r.bytes()
		if loss := r.crash(func() {}); loss.Reason != "" {
			t.Errorf("%+v", loss)
		}
		r.scrub()
		r.compare(peer)
		fetches := peer.fetches
		r.restart(func() {})
		if r.scrub(); !r.compare(peer) || peer.fetches != fetches || !bytes.Equal(r.bytes(), want) {
			t.Errorf("%d fetches, then %d", fetches, peer.fetches)
		}
	})
}
