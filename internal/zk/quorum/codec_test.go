package quorum

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"barnabas/internal/zk/keeper"
)

// sampleLog has three entries, each in a frame of its own. last is where the last begins.
func sampleLog() (b []byte, last int) {
	const dir = 77
	b = headerFrame(logHeader{Version: formatVersion, Dir: dir, Base: position{1, 1}})
	for i, size := range []int{10, 10, 1100} {
		last = len(b)
		e := &pb.Entry{Index: new(uint64(i + 2)), Term: new(uint64(1)), Data: bytes.Repeat([]byte{'x'}, size)}
		b = appendFrame(b, dir+uint64(len(b)), func(b []byte) []byte { return appendRecords(b, hardState{1, 0, 1}, []*pb.Entry{e}) })
	}
	return b, last
}

func TestEveryFlippedBitOfALogIsCorruption(t *testing.T) {
	log, _ := sampleLog()
	padded := append(slices.Clone(log), make([]byte, 600)...)
	for i := range len(log) * 8 {
		padded[i/8] ^= 1 << (i % 8)
		if c, err := parseLog(padded); !errors.Is(err, keeper.ErrCorrupt) {
			t.Fatalf("byte %d, bit %d: %d entries, %v", i/8, i%8, len(c.entries), err)
		}
		padded[i/8] ^= 1 << (i % 8)
	}
}

func TestOnlyATornLastFrameIsDropped(t *testing.T) {
	log, last := sampleLog()
	zeroed := func(from, to int) []byte {
		b := slices.Clone(log)
		clear(b[from:min(to, len(b))])
		return b
	}
	var torn [][]byte
	for end := last; end < len(log); end++ {
		torn = append(torn, log[:end], zeroed(end, len(log)))
	}
	for at := 0; at < len(log); at += sectorSize {
		torn = append(torn, zeroed(max(at, last), at+sectorSize))
	}
	for i, b := range torn {
		if c, err := parseLog(b); err != nil || len(c.entries) != 2 {
			t.Fatalf("case %d: %d entries, %v", i, len(c.entries), err)
		}
	}
	if _, err := parseLog(zeroed(last-20, last)); !errors.Is(err, keeper.ErrCorrupt) {
		t.Fatalf("zeros before a valid frame: %v", err)
	}
	if _, err := parseLog(headerFrame(logHeader{Version: formatVersion + 1})); !errors.Is(err, ErrUnsupported) {
		t.Fatalf("a newer format: %v", err)
	}
}

func FuzzLog(f *testing.F) {
	log, _ := sampleLog()
	f.Add(log)
	f.Fuzz(func(t *testing.T, b []byte) {
		c, _ := parseLog(b)
		c.add(b) // as a payload, past the checksums
		for i, e := range c.entries {
			if e.GetIndex() != c.Base.Index+uint64(i)+1 {
				t.Fatalf("entry %d has index %d after %d", i, e.GetIndex(), c.Base.Index)
			}
		}
	})
}

func FuzzPeerFrames(f *testing.F) {
	msg, _ := proto.Marshal(&pb.Message{Type: pb.MsgApp.Enum(), From: new(uint64(7)), Term: new(uint64(2)), Index: new(uint64(1)), LogTerm: new(uint64(1)),
		Entries: []*pb.Entry{{Index: new(uint64(2)), Term: new(uint64(2)), Data: []byte{entryBatch, 0, 0, 0, 0, 0, 0, 0, 0, 1}}}})
	hello := appendJSONFrame([]byte(Magic), request{Version: oldestProtocol, Kind: kindLink, From: peer{NodeID: 1, Dir: 7}})
	f.Add(append(binary.BigEndian.AppendUint32(hello, uint32(len(msg))), msg...))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := bytes.NewReader(b)
		req, err := readRequest(r)
		decide(peer{NodeID: 2, Voters: []int32{1, 2}}, []probe{{ID: 1, from: req.From}}, 2)
		for err == nil {
			var frame []byte
			if frame, err = readFrame(r, maxMessage); cap(frame) > 4*len(b)+1024 {
				t.Fatalf("a buffer of %d bytes for an input of %d", cap(frame), len(b))
			}
			if len(frame) == 0 {
				continue
			}
			decoded, _ := decodeLinkFrame(frame, req.From.Dir)
			for _, e := range decoded.msg.GetEntries() {
				if c, _ := decodeEntry(e); c.batch != nil {
					_ = keeper.NewState().Apply(c.batch)
				}
			}
		}
	})
}
