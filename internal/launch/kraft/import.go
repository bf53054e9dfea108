package kraft

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/java/properties"
	"barnabas/internal/storage/layout"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/quorum"
	"barnabas/internal/zk/znode"
)

// skippedProducerIDs are left unused if committed metadata may be missing. A log would drop
// the first batches of a producer whose id was issued before.
const skippedProducerIDs = 1_000_000

// Import prepares a stopped KRaft node for Barnabas. It can be repeated: until the node has
// joined a quorum, that applies another list of excluded voters.
func Import(o Options) (r Report, err error) {
	n, err := openNode(o)
	if err != nil {
		return r, err
	}
	defer n.close()

	if r.Done, err = n.isComplete(); r.Done || err != nil {
		return r, err
	}
	originals, clusterID, err := n.originals()
	if err != nil {
		return r, err
	}
	r.fact("node %d of cluster %s", n.Config.ID(), clusterID)

	if err := n.checkKeeperDir(); err != nil {
		return r, err
	}
	if _, err := n.readStore(clusterID); err != nil {
		return r, err
	}
	if err := n.checkKafkas(); err != nil {
		return r, err
	}

	r.Obstacles = slices.Clone(n.Obstacles)
	st, err := n.convert(clusterID, &r)
	switch {
	case n.Config.ControllerOnly() || originals[0].CleanShutdown != nil:
	case n.DryRun: // it takes no lock, so it cannot tell
		r.fact("this broker is still running, or did not shut down cleanly")
	default:
		r.warn("this broker has not shut down cleanly: a partition whose in-sync replicas all crashed " +
			"gets a leader only when all its replicas run again")
	}

	slices.Sort(r.Warnings)
	slices.Sort(r.Obstacles)
	r.Warnings, r.Obstacles = slices.Compact(r.Warnings), slices.Compact(r.Obstacles)
	if err != nil || len(r.Obstacles) > 0 || n.DryRun {
		return r, err
	}

	if err := n.takeOver(originals, clusterID, st); err != nil {
		return r, fmt.Errorf("the import is incomplete; run it again, or with --undo: %w", err)
	}
	return r, nil
}

// isComplete reports whether an earlier import must stay as it is. A store that is missing is
// not written again: the cluster may have run since.
func (n *node) isComplete() (bool, error) {
	if n.stage != imported {
		return false, nil
	}
	if n.Config.BrokerOnly() || quorum.IsDir(n.FS, n.keeperDir()) {
		return true, nil
	}
	st, err := n.readSingleStore()
	if err != nil {
		return false, err
	}
	return st == nil || st.Header().Zxid != keeper.FirstZxid || len(n.Excluded) == 0, nil
}

// checkKafkas verifies, before a first import, that the node is a stopped one of Kafka.
func (n *node) checkKafkas() error {
	switch {
	case n.stage != notImported:
	case exists(n.FS, n.home, layout.KRaftDir):
		return fmt.Errorf("%s is left from an earlier import: create an empty file %s beside it to return to that, "+
			"or move it away", filepath.Join(n.home, layout.KRaftDir), metadataLog)
	case n.Config.ControllerOnly() && !n.DryRun:
		return n.checkControllerStopped()
	}
	return nil
}

// metadataLogDir returns where Kafka's metadata log is, before or after an import.
func (o Options) metadataLogDir() string {
	home := MetadataDir(o.Config)
	if exists(o.FS, home, layout.KRaftDir) {
		return filepath.Join(home, layout.KRaftDir)
	}
	return filepath.Join(home, metadataLog)
}

// StartConfig returns the configuration that the node will start with, dynamic configs included.
// If those cannot be read, it returns the static one and false; Import reports why.
func StartConfig(o Options) (c *config.Broker, complete bool) {
	if c = o.Config; c.ControllerOnly() {
		return c, true
	}
	log, err := readLog(o.FS, o.metadataLogDir())
	if err != nil {
		return c, false
	}
	own, ownErr := c.EncodePasswords(log.configs[znode.BrokerConfig(c.ID())])
	defaults, defaultsErr := c.EncodePasswords(log.configs[znode.BrokerDefaultConfig()])
	if ownErr != nil || defaultsErr != nil {
		return c, false
	}
	c, _ = c.WithStored(own, defaults) // Import reports the warnings
	return c, true
}

// convert reads and checks the metadata log. It returns a store if the node needs one.
func (n *node) convert(clusterID string, r *Report) (*keeper.State, error) {
	c, dir := n.Config, n.metadataLogDir()
	selfExcluded := slices.Contains(n.Excluded, c.ID())
	if selfExcluded && len(c.Quorum().Addresses()) == 1 {
		return nil, fmt.Errorf("--exclude-voter %d: no other voter is listed", c.ID())
	}

	needsStore := !c.BrokerOnly() && !selfExcluded
	log, err := readLog(n.FS, dir)
	remedy := fmt.Sprintf("If other voters have the metadata, import every voter with --exclude-voter %d", c.ID())
	switch {
	case err == nil:
	case errors.Is(err, errUnknown):
		r.reject("%v", err)
		return nil, nil
	case errors.Is(err, fs.ErrNotExist) && !selfExcluded, errors.Is(err, errEmpty) && needsStore:
		return nil, fmt.Errorf("%s is missing or empty: check metadata.log.dir and the order of log.dirs. "+
			"A directory that was only formatted needs no import; empty it. %s", dir, remedy)
	case needsStore:
		return nil, fmt.Errorf("%w. %s", err, remedy)
	default:
		r.warn("this node's copy of the metadata is not needed, and could not be checked: %v", err)
	}
	if log == nil {
		return nil, nil
	}

	log.summarize(r)
	log.check(c, r)
	log.checkVoters(c, n.Excluded, r)
	if n.RejectsNodes != nil && (!c.OwnsKeeper() || log.hasReplicasBesides(c.ID())) {
		r.reject("the cluster would not start, because the other nodes could not join this one: %v", n.RejectsNodes)
	}
	if !needsStore || len(r.Obstacles) > 0 {
		return nil, nil
	}

	source := znode.KRaftImport{Epoch: log.epoch, End: log.end, Voters: log.voterIDs(c), Excluded: n.Excluded}

	// An excluded voter may have had metadata that this log lacks, including producer ids that were already issued.
	if len(n.Excluded) > 0 {
		r.fact("excluded voters: %v", n.Excluded)
		log.nextProducerID += skippedProducerIDs
	}

	nodes, err := log.znodes(c, clusterID)
	if err != nil {
		return nil, err
	}
	nodes[znode.KRaftImportPath] = source.Encode()
	return keeper.StateOf(nodes, time.Now())
}

// takeOver makes the changes. Each step can be repeated.
func (n *node) takeOver(originals []*original, clusterID string, st *keeper.State) error {
	for i, dir := range n.dirs {
		if err := n.write(dir, undoFile, originals[i].encode()); err != nil {
			return err
		}
	}

	// Neither Kafka nor Barnabas starts with this version, so a crash cannot leave a half-converted node running
	// (invariant 3).
	if err := n.write(n.home, layout.MetaFile, []byte(interruptedMeta)); err != nil {
		return err
	}

	// A regular file takes the place of the log, because Kafka would otherwise start with empty metadata and remove
	// the partitions as strays (invariant 4).
	if err := n.rename(metadataLog, layout.KRaftDir); err != nil {
		return err
	}
	if err := n.write(n.home, metadataLog, []byte(importedText)); err != nil {
		return err
	}

	if err := n.removeStore(); err != nil {
		return err
	}
	if st != nil {
		if _, err := st.Save(n.FS, n.keeperDir()); err != nil {
			return err
		}
	}

	// The metadata directory is the last of n.dirs, so the node can start only after all others are converted.
	meta := fmt.Appendf(nil, "version=0\nbroker.id=%d\n%s", n.Config.ID(), properties.Format("cluster.id", clusterID))
	for _, dir := range n.dirs {
		if err := n.write(dir, layout.MetaFile, meta); err != nil {
			return err
		}
	}
	return nil
}
