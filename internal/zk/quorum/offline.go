package quorum

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"
)

// Stored describes a quorum directory. Of several, the one with the highest Term, and
// then the highest Index, has the most writes.
type Stored struct {
	NodeID      int32
	QuorumID    string
	Term, Index uint64 // of the last log entry
	Zxid        int64
	Znodes      int
	Voters      []int32
	Corrupt     string // not "": why the end of the log was left out
}

// offline is a stopped member with its whole log applied, since any entry of it may have
// been committed.
type offline struct {
	Stored
	roster roster
	state  *keeper.State
}

// withOffline locks and reads a member's directory, and calls f.
func withOffline(fsys vfs.FS, dir string, f func(*offline) error) (Stored, error) {
	if !IsDir(fsys, dir) {
		return Stored{}, fmt.Errorf("quorum: %s is not the directory of a quorum member (%w)", dir, fs.ErrNotExist)
	}
	lock, err := keeper.Lock(fsys, dir)
	if err != nil {
		return Stored{}, err
	}
	defer lock.Close()
	o, err := readOffline(directory{fsys, dir})
	if err == nil {
		err = f(o)
	}
	if err != nil {
		return Stored{}, err
	}
	return o.Stored, nil
}

func readOffline(d directory) (*offline, error) {
	name := d.quorum()
	if ok, err := vfs.Exists(d.fs, name); err == nil && !ok { // set aside, perhaps by a recovery that crashed
		name += oldSuffix
	}
	c, err := readContents(d.fs, name)
	if err != nil && (c == nil || c.log.Dir == 0 || !errors.Is(err, keeper.ErrCorrupt)) {
		return nil, err
	}

	o := &offline{roster: c.snapshot.Roster, state: c.state}
	if err != nil {
		o.Corrupt = err.Error()
	}
	o.NodeID, o.QuorumID, o.Term, o.Index = c.log.NodeID, o.roster.Quorum, c.log.Base.Term, c.log.last()

	for _, e := range c.log.entries {
		cmd, err := decodeEntry(e)
		switch {
		case err != nil:
		case cmd.batch != nil:
			err = o.state.Apply(cmd.batch)
		case cmd.epoch != nil:
			o.state.NextEpoch()
		case cmd.roster != nil:
			o.roster = *cmd.roster
		}
		if err != nil {
			return nil, fmt.Errorf("%s: log entry %d: %w", name, e.GetIndex(), err)
		}
		o.Term = e.GetTerm()
	}

	o.Zxid, o.Znodes, o.Voters = o.state.Header().Zxid, o.state.Znodes(), o.roster.Wanted
	return o, nil
}

// Inspect describes the directory of a stopped member and does not change it.
func Inspect(fsys vfs.FS, dir string) (Stored, error) {
	return withOffline(fsys, dir, func(*offline) error { return nil })
}

// ReadState returns the znodes of a stopped member.
func ReadState(fsys vfs.FS, dir string) (st *keeper.State, err error) {
	_, err = withOffline(fsys, dir, func(o *offline) error { st = o.state; return nil })
	return st, err
}

// Recover makes a stopped member the only voter of a new quorum, after a majority has been
// lost for good. Committed writes may be missing, and all sessions expire. The other
// voters rejoin once their directories are empty, and it serves once a majority has
// (invariant 12). It returns what it recovered from.
func Recover(fsys vfs.FS, dir string) (Stored, error) {
	return withOffline(fsys, dir, func(o *offline) error {
		own, _ := o.roster.find(func(s rosterEntry) bool { return s.NodeID == o.NodeID })
		r := o.roster.wanting(o.NodeID)
		r.Formed, r.Supersedes = false, append(slices.Clone(r.Supersedes), r.Quorum)
		r.Excluded = nil
		o.state.Fence()
		return directory{fsys, dir}.found(rosterEntry{NodeID: o.NodeID, Dir: randomID(), Addr: own.Addr}, r, o.state)
	})
}

// Export is keeper.Export for the directory of a stopped member.
func Export(dir, to string) (moved keeper.Moved, err error) {
	_, err = withOffline(vfs.OS, dir, func(o *offline) (err error) {
		if o.Corrupt != "" {
			return fmt.Errorf("quorum: export another member, or recover this one first: %s", o.Corrupt)
		}
		moved, err = o.state.Export(to)
		return err
	})
	return moved, err
}
