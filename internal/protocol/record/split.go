package record

import "encoding/binary"

// Splitter walks the complete entries of a set. Use:
//
//	s := record.Split(set)
//	for s.Next() {
//		b := s.Batch()
//		...
//	}
//	if err := s.Err(); err != nil { ... s.Whole() ... }
//
// It trusts no length: an entry that it returns lies inside the set and has
// at least the header of its format. It does not look at CRCs. It allocates
// nothing unless the set is corrupt.
type Splitter struct {
	set  []byte
	pos  int // where the current entry begins
	next int // where it ends
	err  error
	done bool
}

// Split returns a Splitter at the start of set.
func Split(set []byte) Splitter { return Splitter{set: set} }

// Next moves to the next entry and reports whether there is one.
func (s *Splitter) Next() bool {
	if s.done {
		return false
	}
	n, err := EntrySize(s.set[s.next:])
	if err != nil {
		s.done = true
		if e, ok := err.(*Error); ok {
			e.Position = s.next
		}
		s.err = err
		return false
	}
	if n == 0 || n > len(s.set)-s.next {
		s.done = true
		if s.next < len(s.set) {
			s.err = ErrTorn
		}
		return false
	}
	s.pos, s.next = s.next, s.next+n
	return true
}

// Batch returns the current entry. It aliases the set.
func (s *Splitter) Batch() Batch { return s.set[s.pos:s.next:s.next] }

// Position returns where in the set the current entry begins.
func (s *Splitter) Position() int { return s.pos }

// Whole returns the total size of the entries that Next has returned so far.
func (s *Splitter) Whole() int { return s.next }

// Err returns why Next returned false: nil at the end of the set, ErrTorn before an
// incomplete entry, or an [Error] with CorruptMessage before an invalid one.
func (s *Splitter) Err() error { return s.err }

// EntrySize returns the size of the entry that starts at p, which may exceed len(p).
// It needs MinEntryPrefix bytes and returns 0 if p is too short. An invalid length or
// magic is an [Error] with CorruptMessage.
func EntrySize(p []byte) (int, error) {
	if len(p) < entryOverhead {
		return 0, nil
	}
	length := int32(binary.BigEndian.Uint32(p[lengthAt:]))
	if length < minEntryLengthV0 {
		return 0, corrupt("entry length %d is below the minimum of %d", length, minEntryLengthV0)
	}
	if int64(length)+entryOverhead > 1<<31-1 {
		return 0, corrupt("entry length %d is too large", length)
	}
	if len(p) < upToMagic {
		return 0, nil
	}
	least := int32(minEntryLengthV0)
	switch p[magicAt] {
	case 0:
	case 1:
		least = legacyHeaderV1 - entryOverhead
	case 2:
		least = minBatchLengthV2
	default:
		return 0, corrupt("entry has unknown magic %d", int8(p[magicAt]))
	}
	if length < least {
		return 0, corrupt("entry length %d is below the minimum of %d for magic %d", length, least, p[magicAt])
	}
	return entryOverhead + int(length), nil
}
