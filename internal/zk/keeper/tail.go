package keeper

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/adler32"
)

// sectorSize is the smallest unit that a disk writes atomically.
const sectorSize = 512

// logTail is the part of a transaction log that follows its last valid entry.
type logTail struct {
	b   []byte // nil if it holds only zeros
	pos int64  // file position of b[0]
}

func (t logTail) empty() bool { return len(t.b) == 0 }

func allZero(b []byte) bool { return len(bytes.TrimLeft(b, "\x00")) == 0 }

// checkTorn returns nil if a crash during the last commit can explain the tail,
// and otherwise the evidence of corruption. lastZxid is that of the last valid
// entry.
//
// A commit is written only after the previous one was fsynced. A crash cuts it
// short or leaves any of its sectors as zeros; it never changes a written sector.
func (t logTail) checkTorn(lastZxid int64) error {
	for i := 0; i < len(t.b); i++ {
		body := validEntry(t.b[i:])
		if body == nil {
			continue
		}
		if h, _, ok := decodeEntry(body); !ok || h.zxid <= lastZxid {
			continue // znode data that resembles an entry
		}
		if !continuesCommit(body) || !t.hasZeroSector(i) {
			return fmt.Errorf("a valid entry follows at byte %d", t.pos+int64(i))
		}
		i += len(body) + entryFixed - 1
	}

	if len(t.b) < entryFixed {
		return nil
	}
	sum, length := binary.BigEndian.Uint64(t.b), int64(binary.BigEndian.Uint32(t.b[8:]))
	if n := t.lengthWithChecksum(sum); n > 0 && int64(n) != length && !t.hasZeroSector(entryPrefix) {
		return fmt.Errorf("its length is %d, expected %d", length, n)
	}

	if length == 0 || length > int64(len(t.b)-entryFixed) {
		return nil
	}
	end := entryPrefix + int(length)
	intact := uint64(adler32.Checksum(t.b[entryPrefix:end])) == sum
	switch {
	case intact && t.b[end] != 0:
		return fmt.Errorf("it ends with byte %#x, expected %#x", t.b[end], entryEnd)
	case t.b[end] == entryEnd && !t.hasZeroSector(end):
		return fmt.Errorf("it is complete and does not match its checksum %x", sum)
	}
	return nil
}

// hasZeroSector reports whether one of the sectors that overlap b[:n] holds
// only zeros of the tail.
func (t logTail) hasZeroSector(n int) bool {
	for from := 0; from < n; {
		to := min(len(t.b), from+sectorSize-int((t.pos+int64(from))%sectorSize))
		// Every entry starts with four zeros, the upper half of its checksum.
		if to > 4 && allZero(t.b[from:to]) {
			return true
		}
		from = to
	}
	return false
}

// lengthWithChecksum returns the length at which the first entry has the given
// checksum and is followed by the end marker, or 0 if there is none.
func (t logTail) lengthWithChecksum(sum uint64) int {
	h, hashed := adler32.New(), entryPrefix
	for i := entryPrefix; i < len(t.b); i++ {
		if t.b[i] == entryEnd {
			_, _ = h.Write(t.b[hashed:i]) // never fails
			if hashed = i; uint64(h.Sum32()) == sum {
				return i - entryPrefix
			}
		}
	}
	return 0
}

// validEntry returns the header and record of the entry that b starts with, or
// nil if it is incomplete or fails its checksum.
func validEntry(b []byte) []byte {
	if len(b) <= entryFixed || binary.BigEndian.Uint32(b) != 0 {
		return nil
	}
	n := int64(binary.BigEndian.Uint32(b[8:]))
	if n == 0 || n > int64(len(b)-entryFixed) || b[entryPrefix+n] != entryEnd {
		return nil
	}
	body := b[entryPrefix : entryPrefix+n]
	if adler32.Checksum(body) != binary.BigEndian.Uint32(b[4:]) {
		return nil
	}
	return body
}
