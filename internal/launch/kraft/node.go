package kraft

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"syscall"

	"barnabas/internal/config"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

const (
	metadataLog = topicname.ClusterMetadata + "-0"
	lockFile    = ".lock"

	// importedText replaces the metadata log (invariant 4).
	importedText = "Barnabas has imported this directory. To start Kafka, first run barnabas import-kraft --undo.\n"
	// interruptedMeta is meta.properties during a change (invariant 3).
	interruptedMeta = "version=interrupted; run barnabas import-kraft again\n"
)

// Options are the arguments of Import and Undo.
type Options struct {
	FS     vfs.FS
	Config *config.Broker
	DryRun bool
	// Excluded are the voters that the first start does not wait for.
	Excluded []int32
	// Obstacles are the caller's reasons against an import. They are reported with the others.
	Obstacles []string
	// RejectsNodes is why this voter would admit no other node. It is an obstacle if there are any.
	RejectsNodes error
	// BrokersUndone tells Undo on a controller that it has succeeded on every broker.
	BrokersUndone bool
}

// stage is how far a node's import has come.
type stage int

const (
	notImported stage = iota
	interrupted
	imported
)

// node is the directories of one node.
type node struct {
	Options
	home    string   // the metadata directory
	dirs    []string // the log directories, and then home
	stage   stage
	unlocks []func()
}

// MetadataDir returns the directory in which Kafka keeps a node's metadata log.
func MetadataDir(c *config.Broker) string {
	return filepath.Clean(cmp.Or(append([]string{c.String("metadata.log.dir")}, c.LogDirs()...)...))
}

func stageOf(fsys vfs.FS, dir string) (stage, error) {
	meta, err := layout.ReadIfPresent(fsys, filepath.Join(dir, layout.MetaFile), layout.MaxSmallFile)
	if err != nil {
		return notImported, err
	}
	if bytes.Equal(meta, []byte(interruptedMeta)) {
		return interrupted, nil
	}
	info, err := fsys.Stat(filepath.Join(dir, metadataLog))
	if err == nil && !info.IsDir() {
		return imported, nil
	}
	return notImported, ignoreMissing(err)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// exists leaves an error for the operation that follows to report.
func exists(fsys vfs.FS, path ...string) bool {
	_, err := fsys.Stat(filepath.Join(path...))
	return err == nil
}

// CheckStart returns an error if a node has KRaft data that is not completely imported.
// identified says that its log directories are valid in ZooKeeper mode: a migration to KRaft
// that was rolled back leaves a metadata log in them.
func CheckStart(fsys vfs.FS, c *config.Broker, identified bool) error {
	for _, dir := range append([]string{MetadataDir(c)}, c.LogDirs()...) {
		switch stage, _ := stageOf(fsys, dir); { // an unreadable directory goes offline
		case stage == interrupted:
			return fmt.Errorf("%s: barnabas import-kraft was interrupted; run it again", dir)
		case stage == imported, identified:
			return nil
		case exists(fsys, dir, metadataLog) || exists(fsys, dir, "bootstrap.checkpoint"):
			return fmt.Errorf("%s: the directory holds KRaft data and was left untouched. %s. "+
				"If it was only formatted, empty it and skip kafka-storage", dir, config.KRaftMigration)
		}
	}
	return nil
}

// openNode locks the directories, except in a dry run. Unless it fails, close must be called.
func openNode(o Options) (n *node, err error) {
	c := o.Config
	if !c.KRaft() {
		return nil, errors.New("process.roles is not set, so this is no KRaft node; " +
			"a broker in ZooKeeper mode needs no import")
	}
	n = &node{Options: o, home: MetadataDir(c)}
	if _, err := n.FS.Stat(filepath.Join(n.home, layout.MetaFile)); err != nil {
		return nil, fmt.Errorf("%s is not the directory of a KRaft node; check log.dirs and metadata.log.dir: %w", n.home, err)
	}

	home, _ := filepath.Abs(n.home) // if that fails, so does locking it twice
	for _, dir := range c.LogDirs() {
		unused := c.ControllerOnly() && !exists(n.FS, dir, layout.MetaFile)
		if absolute, _ := filepath.Abs(dir); absolute != home && !unused {
			n.dirs = append(n.dirs, dir)
		}
	}

	// The metadata directory goes last, because its meta.properties must be the last to change (invariant 3).
	n.dirs = append(n.dirs, n.home)

	if !o.DryRun {
		err = n.lock()
	}
	if err == nil {
		n.stage, err = stageOf(n.FS, n.home)
	}
	if err != nil {
		n.close()
		return nil, err
	}
	return n, nil
}

func (n *node) lock() error {
	for _, dir := range n.dirs {
		path := filepath.Join(dir, lockFile)
		existed := exists(n.FS, path)
		lock, err := n.FS.Lock(path)
		if errors.Is(err, vfs.ErrLocked) {
			return fmt.Errorf("%s is in use: stop the node first", dir)
		} else if err != nil {
			return err
		}
		n.unlocks = append(n.unlocks, func() {
			if !existed {
				_ = n.FS.Remove(path) // harmless if it stays
			}
			_ = lock.Close()
		})
	}
	return nil
}

func (n *node) close() {
	for _, unlock := range slices.Backward(n.unlocks) {
		unlock()
	}
}

// checkControllerStopped is for the controllers of Kafka before 3.8, which may hold no lock.
func (n *node) checkControllerStopped() error {
	for _, l := range n.Config.Quorum().Listeners {
		socket, err := net.Listen("tcp", l.Address())
		if errors.Is(err, syscall.EADDRINUSE) {
			return fmt.Errorf("the controller listener %s is in use: stop the node first", l)
		} else if err == nil {
			_ = socket.Close() // it accepted nothing
		}
	}
	return nil
}

// write replaces a file atomically and durably.
func (n *node) write(dir, name string, data []byte) error {
	return vfs.WriteFileAtomic(n.FS, filepath.Join(dir, name), data, 0o644, true)
}

// rename renames durably within the metadata directory, unless there is no directory from.
func (n *node) rename(from, to string) error {
	info, err := n.FS.Stat(filepath.Join(n.home, from))
	if err == nil && info.IsDir() {
		err = n.FS.Rename(filepath.Join(n.home, from), filepath.Join(n.home, to))
	}
	return cmp.Or(ignoreMissing(err), n.FS.SyncDir(n.home))
}
