package kraft

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// errEmpty is returned for the metadata log of a node that has never joined its cluster.
var errEmpty = errors.New("the metadata log is empty")

// The types of the control records that are read.
const (
	leaderChange   = 2
	snapshotFooter = 4
	votersRecord   = 6
)

// snapshot is a file OFFSET-EPOCH.checkpoint. The zero value is the state before offset 0.
type snapshot struct {
	path  string
	end   int64
	epoch int32
}

// replay is the result of reading a metadata log.
type replay struct {
	*image
	epoch  int32
	end    int64
	voters map[int32]string // with host:port, if the quorum is dynamic
	torn   error            // what was left out at the end

	dynamic       bool // a record lists the voters (KIP-853)
	sealed        bool // the snapshot's footer was read
	inTransaction bool
	pending       [][]byte // the records of that transaction
}

// readLog replays the newest snapshot and the records after it. If that snapshot is corrupt,
// an older one will do where the log bridges the gap.
func readLog(fsys vfs.FS, dir string) (*replay, error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, err
	}

	snapshots := []snapshot{{}}
	for _, e := range entries {
		s := snapshot{path: filepath.Join(dir, e.Name())}
		_, err := fmt.Sscanf(e.Name(), "%d-%d.", &s.end, &s.epoch)
		// The first leader copies the snapshot at offset 0 into the log.
		if err == nil && s.end > 0 && strings.HasSuffix(e.Name(), ".checkpoint") {
			snapshots = append(snapshots, s)
		}
	}

	segments, err := listSegments(fsys, dir)
	if err != nil {
		return nil, err
	}

	newest := snapshots[len(snapshots)-1]
	var failure error
	for _, s := range slices.Backward(snapshots) {
		r := &replay{image: newImage(), epoch: s.epoch, end: s.end}
		if err := r.readSnapshot(fsys, s); errors.Is(err, errUnknown) {
			return nil, err
		} else if err != nil {
			failure = cmp.Or(failure, err)
			continue
		}

		if err := r.readSegments(fsys, segments, s); err != nil || r.end < newest.end || r.epoch < newest.epoch {
			return nil, cmp.Or(failure, err)
		}
		if r.end > 0 {
			r.dropOrphanedConfigs()
			return r, nil
		}
	}
	return nil, errEmpty
}

func (r *replay) readSnapshot(fsys vfs.FS, s snapshot) error {
	if s.path == "" {
		return nil
	}
	err := eachBatch(fsys, s.path, r.applyBatch)
	if err == nil && !r.sealed {
		return fmt.Errorf("%s is truncated", s.path)
	}
	return err
}

func (r *replay) readSegments(fsys vfs.FS, segments []segmentFile, after snapshot) error {
	for i, s := range segments {
		last := i == len(segments)-1
		if !last && segments[i+1].base <= after.end {
			continue
		}

		err := eachBatch(fsys, s.path, func(b record.Batch) error {
			if b.Magic() != 2 {
				return fmt.Errorf("%s is not a metadata log", s.path)
			}
			// A follower that has fetched a snapshot may not have truncated its diverged log yet.
			covered := b.NextOffset() <= after.end || b.LeaderEpoch() < after.epoch
			if covered && r.end == after.end {
				return nil
			}

			// Neither value has a checksum. Each epoch begins with a control batch.
			begins := b.LeaderEpoch() > r.epoch && b.Control()
			if b.BaseOffset() != r.end || (b.LeaderEpoch() != r.epoch && !begins) {
				return fmt.Errorf("%s is corrupt or follows a gap: expected offset %d in epoch %d, found offset %d in epoch %d",
					s.path, r.end, r.epoch, b.BaseOffset(), b.LeaderEpoch())
			}
			r.epoch, r.end = b.LeaderEpoch(), b.NextOffset()
			return r.applyBatch(b)
		})

		if last && s.isTorn(fsys, err) {
			r.torn = err
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (r *replay) applyBatch(b record.Batch) error {
	return b.Each(record.DefaultLimit, func(rec *record.Record) (err error) {
		if b.Control() {
			err = r.applyControl(rec)
		} else {
			err = r.applyData(rec.Value)
		}
		if err != nil {
			return fmt.Errorf("metadata record %d: %w", rec.Offset, err)
		}
		return nil
	})
}

// applyData holds back the records of a metadata transaction (KIP-868) until it ends.
func (r *replay) applyData(value []byte) error {
	m, err := openMessage(value)
	switch {
	case err != nil:
		return err
	case m.kind == beginTransaction, m.kind == abortTransaction:
		r.inTransaction, r.pending = m.kind == beginTransaction, nil
	case m.kind == endTransaction:
		pending := r.pending
		r.inTransaction, r.pending = false, nil
		for _, value := range pending {
			if err := r.applyData(value); err != nil {
				return err
			}
		}
	case r.inTransaction:
		r.pending = append(r.pending, bytes.Clone(value))
	default:
		return r.apply(m)
	}
	return nil
}

// applyControl reads the voters. The key is a version and a type, and the value is flexible:
//
//	2  version int16 | leader int32 | voters []{id int32 | [1+] directory uuid} | ...
//	6  version int16 | voters []{id int32 | directory uuid | []{name | host | port uint16} | {int16 | int16}}
func (r *replay) applyControl(rec *record.Record) error {
	key, m := wire.NewReader(rec.Key), message{Reader: wire.NewReader(rec.Value)}
	key.Int16()
	kind, version := key.Int16(), m.Int16()

	switch {
	case kind == snapshotFooter:
		r.sealed = true
	case kind == leaderChange && !r.dynamic:
		m.Int32()
		r.voters = map[int32]string{}
		m.eachStruct(func() {
			if r.voters[m.Int32()] = ""; version >= 1 {
				m.UUID()
			}
		})
	case kind == votersRecord:
		r.voters, r.dynamic = map[int32]string{}, true
		m.eachStruct(func() {
			id, _, address := m.Int32(), m.UUID(), ""
			m.eachStruct(func() {
				_, host, port := m.text(), m.text(), uint16(m.Int16())
				address = cmp.Or(address, net.JoinHostPort(host, strconv.Itoa(int(port))))
			})
			r.voters[id] = address
			m.Take(4)
			m.Tags(true)
		})
	}
	return m.Err()
}
