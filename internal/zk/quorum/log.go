package quorum

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"path/filepath"

	pb "go.etcd.io/raft/v3/raftpb"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"
)

// The log is a sequence of frames, each written with one fsync, and then zeros:
//
//	byte   frameMark
//	uint32 length of the payload
//	uint32 CRC-32C of the payload
//	uint32 CRC-32C of the 9 bytes above and the frame's salted position
//	payload
//	byte   frameMark
//
// The first payload is a logHeader in JSON. Every other is
//
//	uint64 term, vote, commit index
//	of each entry: uint64 index, uint64 term, byte type, uint32 length, data
//
// An entry replaces any earlier entries from its index on.
const (
	formatVersion = 1
	frameMark     = 0xb7
	frameHead     = 1 + 3*4
	stateSize     = 3 * 8
	entryHead     = 8 + 8 + 1 + 4
	sectorSize    = 512
	// preallocation bounds the zeros that are written ahead, so that most fsyncs change no
	// file metadata.
	preallocation = 256 << 10
)

// position identifies a log entry.
type position struct{ Index, Term uint64 }

// logHeader identifies the directory. Base is the entry before the log's first.
type logHeader struct {
	Version int
	NodeID  int32
	Dir     uint64
	Quorum  string
	Base    position
}

// hardState is the part of Raft's state that is stored with the entries.
type hardState struct{ term, vote, commit uint64 }

// logContent is a log in memory.
type logContent struct {
	logHeader
	state   hardState
	entries []*pb.Entry
	size    int // of the intact frames that were parsed
}

func (c *logContent) last() uint64 { return c.Base.Index + uint64(len(c.entries)) }

// rebase drops the entries that a snapshot covers, or all if they conflict with it.
func (c *logContent) rebase(to position) {
	if n := to.Index - c.Base.Index; n > 0 && (to.Index > c.last() || c.entries[n-1].GetTerm() != to.Term) {
		c.entries = nil
	} else {
		c.entries = c.entries[n:]
	}
	if c.state.term < to.Term {
		c.state.term, c.state.vote = to.Term, 0
	}
	c.Base, c.state.commit = to, max(c.state.commit, to.Index)
}

// checksum's table is built on first use, which keeps it out of a single node's startup.
func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// headChecksum includes where the frame belongs, so that znode data cannot pass for one.
func headChecksum(head []byte, place uint64) uint32 {
	var b [9 + 8]byte
	copy(b[:], head[:9])
	binary.BigEndian.PutUint64(b[9:], place)
	return checksum(b[:])
}

// appendFrame appends a frame whose payload is what fill appends.
func appendFrame(b []byte, place uint64, fill func([]byte) []byte) []byte {
	start := len(b)
	b = fill(append(b, make([]byte, frameHead)...))
	head, payload := b[start:], b[start+frameHead:]
	head[0] = frameMark
	binary.BigEndian.PutUint32(head[1:], uint32(len(payload)))
	binary.BigEndian.PutUint32(head[5:], checksum(payload))
	binary.BigEndian.PutUint32(head[9:], headChecksum(head, place))
	return append(b, frameMark)
}

// frameSize returns the size of the frame that b starts with, or 0 if its head is invalid.
func frameSize(b []byte, place uint64) int {
	if len(b) < frameHead || b[0] != frameMark || binary.BigEndian.Uint32(b[9:]) != headChecksum(b, place) {
		return 0
	}
	return frameHead + int(binary.BigEndian.Uint32(b[1:])) + 1
}

// framePayload returns the payload of the frame that b starts with, or nil if it is invalid.
func framePayload(b []byte, place uint64) []byte {
	n := frameSize(b, place)
	if n == 0 || n > len(b) || b[n-1] != frameMark || checksum(b[frameHead:n-1]) != binary.BigEndian.Uint32(b[5:]) {
		return nil
	}
	return b[frameHead : n-1]
}

// headerFrame encodes the first frame of a file.
func headerFrame(header any) []byte {
	return appendFrame(nil, 0, func(b []byte) []byte { return append(b, encodeJSON(header)...) })
}

// parseHeader decodes the first frame of a file and returns its size.
func parseHeader(b []byte, header any) (int, error) {
	payload := framePayload(b, 0)
	var v struct{ Version int }
	switch {
	case json.Unmarshal(payload, &v) == nil && v.Version > formatVersion:
		return 0, fmt.Errorf("%w: file format %d", ErrUnsupported, v.Version)
	case json.Unmarshal(payload, header) != nil:
		return 0, fmt.Errorf("%w: invalid header", keeper.ErrCorrupt)
	}
	return frameHead + len(payload) + 1, nil
}

func encodeJSON(v any) []byte {
	b, _ := json.Marshal(v) // this package's types always encode
	return b
}

func appendRecords(b []byte, state hardState, entries []*pb.Entry) []byte {
	be := binary.BigEndian
	b = be.AppendUint64(be.AppendUint64(be.AppendUint64(b, state.term), state.vote), state.commit)
	for _, e := range entries {
		b = append(be.AppendUint64(be.AppendUint64(b, e.GetIndex()), e.GetTerm()), byte(e.GetType()))
		b = append(be.AppendUint32(b, uint32(len(e.Data))), e.Data...)
	}
	return b
}

// add applies the payload of a frame, and reports whether it is well formed.
func (c *logContent) add(b []byte) bool {
	be := binary.BigEndian
	if len(b) < stateSize {
		return false
	}
	c.state = hardState{be.Uint64(b), be.Uint64(b[8:]), be.Uint64(b[16:])}
	for b = b[stateSize:]; len(b) >= entryHead; {
		index, end := be.Uint64(b), entryHead+int(be.Uint32(b[17:]))
		if end > len(b) || index <= c.Base.Index || index > c.last()+1 {
			return false
		}
		e := &pb.Entry{Index: &index, Term: new(be.Uint64(b[8:])), Type: pb.EntryType(b[16]).Enum(), Data: bytes.Clone(b[entryHead:end])}
		c.entries, b = append(c.entries[:index-c.Base.Index-1], e), b[end:]
	}
	return len(b) == 0 && c.state.commit <= c.last()
}

// parseLog decodes a log. It drops a torn last frame, which was never acknowledged. With
// an error it returns what precedes the corruption.
func parseLog(b []byte) (c logContent, err error) {
	first, err := parseHeader(b, &c.logHeader)
	if err != nil {
		return logContent{}, err
	}
	for at := first; ; {
		payload := framePayload(b[at:], c.Dir+uint64(at))
		switch {
		case payload == nil && at > first && torn(b[at:], at, c.Dir): // a log is created with two frames
			c.size = at
			return c, nil
		case payload == nil || !c.add(payload):
			return c, fmt.Errorf("%w: invalid frame at byte %d", keeper.ErrCorrupt, at)
		}
		at += frameHead + len(payload) + 1
	}
}

// torn reports whether a crash during the last write explains the end of a log, which
// starts at byte at. A crash shortens a write or leaves sectors of it as zeros.
func torn(rest []byte, at int, salt uint64) bool {
	size := frameSize(rest, salt+uint64(at))
	written := len(bytes.TrimRight(rest, "\x00"))
	for i := 1; i < written; i++ {
		if frameSize(rest[i:], salt+uint64(at+i)) > 0 {
			return false // a later frame was written, so this one had been fsynced
		}
	}
	switch {
	case size == 0:
		size = frameHead
	case written > size:
		return false
	}
	if written < size {
		return true
	}
	for from := 0; from < size; {
		to := min(len(rest), from+sectorSize-(at+from)%sectorSize)
		if len(bytes.TrimLeft(rest[from:to], "\x00")) == 0 {
			return true
		}
		from = to
	}
	return false
}

func readLog(fsys vfs.FS, dir string) (logContent, error) {
	name := filepath.Join(dir, logFile)
	b, err := vfs.ReadFile(fsys, name, math.MaxInt)
	if err != nil {
		return logContent{}, missingIsCorrupt(err)
	}
	c, err := parseLog(b)
	if err != nil {
		err = fmt.Errorf("%s: %w", name, err)
	}
	return c, err
}

// logWriter appends to a log. After an error it must be closed.
type logWriter struct {
	f              vfs.File
	salt           uint64
	end, allocated int64
	buf            []byte
}

// createLog atomically replaces the log in dir.
func createLog(fsys vfs.FS, dir string, c logContent) (*logWriter, error) {
	w, commit, err := prepareLog(fsys, dir, c)
	if err != nil {
		return nil, err
	}
	if err := commit(); err != nil {
		return nil, errors.Join(err, w.f.Close())
	}
	return w, nil
}

// overwriteLog has the effect of createLog with the present content, but needs little space. It
// writes every intact byte again where it is, so a crash changes none.
func overwriteLog(fsys vfs.FS, dir string) (*logWriter, error) {
	name := filepath.Join(dir, logFile)
	b, err := vfs.ReadFile(fsys, name, math.MaxInt)
	if err != nil {
		return nil, err
	}
	c, err := parseLog(b)
	if err != nil {
		return nil, err
	}
	f, err := fsys.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	end := int64(c.size)
	if _, err = f.WriteAt(b[:end], 0); err == nil {
		err = f.Truncate(end)
	}
	if err == nil { // without room for entries, the member would only fail again
		_, err = f.WriteAt(zeros[:], end)
	}
	if err == nil {
		err = f.Sync()
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &logWriter{f: f, salt: c.Dir, end: end, allocated: end + preallocation}, nil
}

// prepareLog writes a new log under a temporary name, with no fsync. commit must be called
// once, and replaces the log in dir durably. The new log can be appended to meanwhile.
func prepareLog(fsys vfs.FS, dir string, c logContent) (w *logWriter, commit func() error, err error) {
	name := filepath.Join(dir, logFile)
	discard := func(err error) error {
		if err != nil {
			_ = fsys.Remove(name + tmpSuffix) // frees space; the next attempt overwrites it anyway
		}
		return err
	}

	f, err := fsys.OpenFile(name+tmpSuffix, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, nil, err
	}
	c.Version = formatVersion
	head := headerFrame(c.logHeader)
	w = &logWriter{f: f, salt: c.Dir, end: int64(len(head))}
	own, err := fsys.OpenFile(name+tmpSuffix, os.O_RDWR, 0) // a failed write is reported once per descriptor
	if err != nil {
		return nil, nil, discard(errors.Join(err, f.Close()))
	}

	if _, err = f.WriteAt(head, 0); err == nil {
		err = w.write(c.state, c.entries)
	}
	if err != nil {
		return nil, nil, discard(errors.Join(err, f.Close(), own.Close()))
	}

	return w, func() error {
		err := errors.Join(own.Sync(), own.Close())
		if err == nil {
			err = publish(fsys, name+tmpSuffix, name)
		}
		return discard(err)
	}, nil
}

// append writes and fsyncs one frame.
func (w *logWriter) append(state hardState, entries []*pb.Entry) error {
	if err := w.write(state, entries); err != nil {
		return err
	}
	return w.f.Sync()
}

func (w *logWriter) write(state hardState, entries []*pb.Entry) error {
	b := appendFrame(w.buf[:0], w.salt+uint64(w.end), func(b []byte) []byte { return appendRecords(b, state, entries) })
	if w.buf = b; cap(b) > preallocation {
		w.buf = nil
	}
	if _, err := w.f.WriteAt(b, w.end); err != nil {
		return err
	}
	if w.end += int64(len(b)); w.end > w.allocated {
		ahead := min(max(w.end, preallocation/16), preallocation)
		if _, err := w.f.WriteAt(zeros[:ahead], w.end); err != nil {
			return err
		}
		w.allocated = w.end + ahead
	}
	return nil
}

// zeros is never written to, so it occupies no memory.
var zeros [preallocation]byte
