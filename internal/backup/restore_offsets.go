package backup

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// A topic's newer offsets (round_offsets.go) stand for work whose results may be in no snapshot yet. So a restore
// advances groups to them only where those results still exist: in the cluster that wrote the snapshot, and only if the
// operator does not go back in time (invariant 16).

// contentsFor returns the part of a snapshot that a plan restores. A single topic gets its newer group offsets in
// full only if this cluster wrote the snapshot and the plan selects neither a cut nor a time.
func (d Destination) contentsFor(ctx context.Context, s *snapshot, plan znode.Restore) (*contents, error) {
	c := selectContents(s, plan)
	t := c.Topics[plan.TopicID]
	goesBack := plan.Cut || strings.Contains(plan.Selection, " --time=")
	if t == nil || t.NewerOffsets == nil || goesBack {
		return c, nil
	}

	wrote, err := d.wroteSnapshot(ctx, plan.Backup, s)
	if err != nil {
		return nil, err
	}
	if wrote {
		t.Offsets = t.NewerOffsets // t is the copy that withLowerOffsets has made
	}
	return c, nil
}

// wroteSnapshot reports whether a snapshot of the named backup counts as this cluster's, by the announcements in its
// znode. The cluster id does not show that: an empty cluster may have been given the id of a lost one, and a cluster on
// copied disks has the backup's name too. The read needs no barrier, since a stale one only makes groups repeat work.
func (d Destination) wroteSnapshot(ctx context.Context, name string, s *snapshot) (bool, error) {
	data, _, err := d.ZooKeeper.Get(ctx, znode.BackupPath)
	if errors.Is(err, jute.ErrNoNode) {
		return false, nil
	} else if err != nil {
		return false, err
	}

	own, err := znode.DecodeBackup(data)
	return err == nil && own.Name == name && wasAnnounced(own, s), nil
}

// withLowerOffsets returns a view of the snapshot in which a topic's NewerOffsets are applied only where they skip
// no work: they can add, remove or rewind a group, but never advance one. It does not change s.
func (s *snapshot) withLowerOffsets(id string) *snapshot {
	if s.Topics[id] == nil || s.Topics[id].NewerOffsets == nil {
		return s
	}

	t := *s.Topics[id]
	t.Offsets = t.NewerOffsets
	t.Offsets = t.safeOffsets(s.Topics[id])

	view := *s
	view.Topics = maps.Clone(s.Topics)
	view.Topics[id] = &t
	return &view
}

// rewoundGroups returns the groups that a restore of one topic puts before their newer offsets.
func (c *contents) rewoundGroups() (names []string) {
	if !c.single {
		return nil
	}

	type position struct {
		group     group
		partition int32
	}
	restored := map[position]int64{}
	for g, offsets := range c.offsets() {
		for _, o := range offsets {
			restored[position{g, o.Partition}] = o.Offset
		}
	}

	for _, id := range c.ids {
		for _, newer := range c.Topics[id].NewerOffsets {
			if offset, ok := restored[position{newer.group, newer.Partition}]; ok && offset < newer.Offset {
				names = append(names, newer.Name)
			}
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}
