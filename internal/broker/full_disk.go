package broker

import (
	"errors"
	"fmt"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
)

// startupSpace is the free space below which a startup's writes to the embedded ZooKeeper may not fit.
const startupSpace = 256 << 10

const fullDiskRunbook = "docs/recover/full-disk.md"

// keeperDiskIsFull is false in a quorum, where the other voters take the writes.
func (b *Broker) keeperDiskIsFull() bool {
	c := b.config.Load()
	if !c.OwnsKeeper() {
		return false
	}
	free, _, err := b.fs.Free(c.String("keeper.dir"))
	return err == nil && free < startupSpace
}

// warnOfFullKeeperDisk explains a startup that waits: to its client, a server that cannot record
// a session only seems unreachable.
func (b *Broker) warnOfFullKeeperDisk() {
	if b.keeperDiskIsFull() {
		b.log.Warn("disk is full; the embedded ZooKeeper may be unreachable until you free some space",
			"keeper_dir", b.config.Load().String("keeper.dir"), "runbook", fullDiskRunbook)
	}
}

// explainFullDisk adds the cause and the remedy to the error of a startup that lacked space.
func (b *Broker) explainFullDisk(err error) error {
	var fullLogDirs []string // these also show a quota that is used up
	if b.storage != nil {
		fullLogDirs = b.storage.FullDirs()
	}
	rejected := errors.Is(err, jute.ErrSystemError) // ZooKeeper's protocol has no error for a full disk
	var disk string
	switch {
	case vfs.NoSpace(err): // it names the file
		disk = "the disk"
	case rejected && b.keeperDiskIsFull():
		disk = "the disk of " + b.config.Load().String("keeper.dir")
	case rejected && len(fullLogDirs) > 0:
		disk = "the disk of " + fullLogDirs[0]
	default:
		return err
	}
	return fmt.Errorf("%w; %s is full: free some space and start again, but delete none of this node's files (%s)",
		err, disk, fullDiskRunbook)
}
