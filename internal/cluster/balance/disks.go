package balance

import (
	"cmp"
	"slices"
)

const (
	// diskMargin, in percentage points, keeps an optional move from filling a disk up to
	// the limit, where the next write would move it back.
	diskMargin = 5
	// lastResort is the percentage up to which a move that an operator requires may fill a disk.
	lastResort = 95
)

// disk is a log directory.
type disk struct {
	Dir
	*fileSystem
	logs  int
	bytes int64 // of its logs

	transient     int64 // of bytes
	transientLogs int   // those that are mostly transient
}

// fileSystem is shared by the directories on it, also those of different brokers.
type fileSystem struct {
	final int64 // used bytes after all moves and pending deletions
	peak  int64 // the same while nothing has been deleted
	rise  int64 // what its logs are expected to regain
}

// sharesSpace reports whether two directories draw on the same free space. Their figures
// must agree too, since quotas can divide a file system. Kafka does not name file systems,
// so there the figures alone decide, except that empty disks are alike anyway.
func (d Dir) sharesSpace(other Dir, sameBroker bool) bool {
	gap := max(d.Usable-other.Usable, other.Usable-d.Usable)
	if d.Total <= 0 || d.Total != other.Total || d.FileSystem != other.FileSystem {
		return false
	}
	if d.FileSystem != "" {
		return gap <= d.Total/20 // brokers measure at different times
	}
	return sameBroker && gap <= d.Total/10_000 && d.UsedPercent() > 10
}

// addDisks gives the next node its disks.
func (s *state) addDisks(n *node) {
	for _, dir := range n.Dirs {
		d := disk{Dir: dir, fileSystem: &fileSystem{final: dir.Total - dir.Usable, peak: dir.Total - dir.Usable}}
		join := func(others []disk, sameBroker bool) {
			if i := slices.IndexFunc(others, func(o disk) bool { return dir.sharesSpace(o.Dir, sameBroker) }); i >= 0 {
				d.fileSystem = others[i].fileSystem
			}
		}
		for i := range s.nodes {
			join(s.nodes[i].disks, false)
		}
		join(n.disks, true)

		d.final -= dir.Deleting
		n.disks, n.degraded = append(n.disks, d), n.degraded || dir.Offline
	}
	if len(n.disks) == 0 {
		n.disks = []disk{{fileSystem: &fileSystem{}}}
	}
}

// diskOf returns the directory of a log. One that its broker does not list is in a failed
// directory, if there is one.
func (n *node) diskOf(l *Log) int {
	if len(n.disks) == 1 {
		return 0
	}
	return max(0, slices.IndexFunc(n.disks, func(d disk) bool {
		if l == nil {
			return d.Offline
		}
		return d.Path == l.Dir
	}))
}

func (d disk) accepts() bool { return !d.Cordoned && !d.Offline }

// The space that package storage reserves ahead of an active segment, once that has the smaller size.
const (
	leastReserved = 4 << 20
	mostReserved  = 16 << 20
	// smallestReserving is about the size below which a disk near the limit is too full for that.
	smallestReserving = 160 << 20
)

// footprint estimates the space that a new replica of p takes; none for nil. Brokers report only the
// bytes of its segments, without indexes, partly used blocks and reserved space.
func (d *disk) footprint(p *Partition) int64 {
	if p == nil {
		return 0
	}
	if !d.Ours {
		return p.Size
	}
	size := p.Size + p.Size/32
	if p.Size >= leastReserved && d.Total >= smallestReserving {
		size += min(max(p.Size/4, leastReserved), mostReserved)
	}
	return size
}

// fits reports whether a new replica of p, which may be nil, keeps the disk within percent.
func (d *disk) fits(p *Partition, percent int) bool {
	return d.accepts() && (d.Total <= 0 || d.peak+d.footprint(p) <= d.Total/100*int64(percent))
}

// fitsRisen is fits for the time when the logs have regained what retention took.
func (d *disk) fitsRisen(p *Partition, percent int) bool {
	return d.Total <= 0 || d.final+d.rise+p.Size+p.Rise <= d.Total/100*int64(percent)
}

// diskFor returns the emptiest directory in which p fits, or -1.
func (n *node) diskFor(p *Partition, percent int) int {
	best := -1
	for i := range n.disks {
		d := &n.disks[i]
		if d.fits(p, percent) && (best < 0 || cmp.Or(cmp.Compare(d.bytes, n.disks[best].bytes), d.logs-n.disks[best].logs) < 0) {
			best = i
		}
	}
	return best
}

// optional is the percentage up to which an optional move may fill a disk.
func (s *state) optional() int {
	if s.goal.DiskLimit == 100 {
		return 100
	}
	return s.goal.DiskLimit - diskMargin
}

// ceiling is the percentage up to which a required move of p may fill a disk (invariant 7).
func (s *state) ceiling(p *part) int {
	if r := s.goal.Requested; s.goal.automatic() && r.Factor(p.Partition) == 0 && !slices.ContainsFunc(r.Remove, p.On) {
		return s.goal.DiskLimit
	}
	return max(lastResort, s.goal.DiskLimit)
}

// fitTogether reports whether two optional copies that each fit on their node still do if
// the nodes share a file system.
func (s *state) fitTogether(p *part, to int, q *part, other int) bool {
	d := s.nodes[to].disks[s.slotOn(p, to).disk]
	d.peak += d.footprint(p.Partition)
	defer func() { d.peak -= d.footprint(p.Partition) }()
	return s.nodes[other].diskFor(q.Partition, s.optional()) >= 0
}
