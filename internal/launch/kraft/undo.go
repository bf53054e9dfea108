package kraft

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"
)

// undonePrefix begins the name of a store that Undo keeps, inside the metadata log's directory:
// beside the partitions, Kafka would not start with it.
const undonePrefix = "barnabas.keeper.undone-"

// Undo gives a stopped node's directories back to Kafka.
func Undo(o Options) (r Report, err error) {
	n, err := openNode(o)
	if err != nil {
		return r, err
	}
	defer n.close()
	if n.stage == notImported {
		err := n.checkNothingToUndo()
		return Report{Done: err == nil}, err
	}

	originals, clusterID, err := n.originals()
	if err != nil {
		return r, err
	}
	r.fact("node %d of cluster %s", n.Config.ID(), clusterID)
	st, err := n.readStore(clusterID)
	if err != nil {
		return r, err
	}

	current := make([]*original, len(n.dirs))
	for i, dir := range n.dirs {
		if current[i], err = n.describeDir(dir); err != nil {
			return r, err
		}
		if err := n.checkUnchanged(dir, originals[i], current[i], &r); err != nil {
			return r, err
		}
	}

	if n.stage == imported && !exists(n.FS, n.home, layout.KRaftDir) && !n.Config.BrokerOnly() {
		r.reject("%s, which was Kafka's metadata log, is missing", filepath.Join(n.home, layout.KRaftDir))
	}
	served := n.stage == imported && hasServed(st)
	if served && n.Config.ControllerOnly() && !n.BrokersUndone {
		r.reject("brokers have run since the import, and a controller cannot see their logs: " +
			"undo the import on every broker, and then here with --brokers-undone")
	}
	if len(r.Obstacles) > 0 {
		return r, nil
	}

	if served {
		r.warn("Kafka will not know of topics, configs, ACLs or users that were changed since the import")
		r.warn("restart any client that has connected to Barnabas: it may ignore Kafka's lower leader epochs")
	}
	if n.DryRun {
		return r, nil
	}

	if served {
		err = n.keepStore(st, &r)
	}
	if err == nil {
		err = n.giveBack(originals, current)
	}
	if err != nil {
		return r, fmt.Errorf("the undo is incomplete; run it again: %w", err)
	}
	return r, nil
}

// checkNothingToUndo is for a metadata directory without a sign of an import. That proves nothing
// unless it is the directory that Kafka uses.
func (n *node) checkNothingToUndo() error {
	if exists(n.FS, n.home, metadataLog) {
		return nil
	}
	if exists(n.FS, n.home, layout.KRaftDir) {
		return n.checkKafkas() // says how to restore the missing marker
	}
	return fmt.Errorf("nothing was undone: %s has neither Kafka's metadata log nor an imported one. "+
		"metadata.log.dir and the order of log.dirs must be as they were at the import", n.home)
}

// checkUnchanged implements invariant 5.
func (n *node) checkUnchanged(dir string, was, is *original, r *Report) error {
	entries, err := n.FS.ReadDir(dir)
	truncated := map[string]bool{} // by a follower
	for _, e := range entries {
		if file, ok := layout.ParseSetAsideName(e.Name()); ok {
			truncated[file.Partition.String()] = true
		}
	}

	all := maps.Clone(is.Logs)
	maps.Copy(all, was.Logs)
	var changed []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		before, now := was.Logs[name], is.Logs[name]
		if now.End == before.End {
			continue
		}

		// Kafka too would have let a follower catch up, and truncated a torn end.
		grown := cmp.Or(cmp.Compare(now.End.Base, before.End.Base), cmp.Compare(now.End.Size, before.End.Size)) > 0
		explained := (grown || was.CleanShutdown == nil) && !truncated[name]
		sameTopic := now.TopicID == before.TopicID
		if explained && sameTopic && before.endsWithKafkasBatch(n.FS, filepath.Join(dir, name), now.End) {
			continue
		}

		const examples = 5
		if len(changed) == examples {
			changed = append(changed, "and others")
			break
		}
		changed = append(changed, name)
	}

	if len(changed) > 0 {
		r.reject("Barnabas has changed logs in %s, so Kafka's metadata no longer describes them: %s. "+
			"The way back now leads to Kafka 3.9 on ZooKeeper, and copies no records: see docs/operate/migration/back-to-kafka.md", dir, strings.Join(changed, ", "))
	}
	return err
}

// keepStore saves the znodes, in case another node turns out to have changed logs.
func (n *node) keepStore(st *keeper.State, r *Report) error {
	name := undonePrefix + layout.UniqueName()
	_, err := st.Save(n.FS, filepath.Join(n.home, layout.KRaftDir, name))
	r.fact("Barnabas's metadata is kept in %s", filepath.Join(n.home, metadataLog, name))
	return err
}

// giveBack makes the changes. Each step can be repeated.
func (n *node) giveBack(originals, current []*original) error {
	if err := n.write(n.home, layout.MetaFile, []byte(interruptedMeta)); err != nil {
		return err
	}
	if err := n.removeStore(); err != nil {
		return err
	}
	marker := filepath.Join(n.home, metadataLog)
	info, err := n.FS.Stat(marker)
	if err == nil && !info.IsDir() {
		err = cmp.Or(n.FS.Remove(marker), n.FS.SyncDir(n.home))
	}
	if ignoreMissing(err) != nil {
		return err
	}
	if err := n.rename(layout.KRaftDir, metadataLog); err != nil {
		return err
	}
	for i, dir := range n.dirs {
		if err := n.restoreDir(dir, originals[i], current[i]); err != nil {
			return err
		}
	}
	for _, dir := range n.dirs {
		_ = n.FS.Remove(filepath.Join(dir, undoFile)) // Kafka ignores it, and an import replaces it
	}
	return nil
}

// dropEpochs removes those of Barnabas, which an election begins even without records.
func (n *node) dropEpochs(dir string, was originalLog) error {
	data, err := vfs.ReadFile(n.FS, filepath.Join(dir, layout.EpochFile), layout.MaxSmallFile)
	if err != nil {
		return err
	}
	lines, err := checkpoint.Lines(data)
	if err != nil {
		return err
	}
	lines = slices.DeleteFunc(lines, func(line string) bool {
		var epoch int32
		_, err := fmt.Sscan(line, &epoch)
		return err != nil || !was.isKafkas(epoch)
	})
	lines = append([]string{checkpoint.Version, fmt.Sprint(len(lines))}, lines...)
	return n.write(dir, layout.EpochFile, []byte(strings.Join(lines, "\n")+"\n"))
}

func (n *node) restoreDir(dir string, was, is *original) error {
	for name, l := range is.Logs {
		if before := was.Logs[name]; !before.isKafkas(l.Epoch) {
			if err := n.dropEpochs(filepath.Join(dir, name), before); err != nil {
				return err
			}
		}
	}
	// Only with its own broker epoch in the marker does Kafka remain an eligible leader.
	if was.CleanShutdown != nil && is.CleanShutdown != nil {
		if err := n.write(dir, layout.CleanFile, was.CleanShutdown); err != nil {
			return err
		}
	}
	// These describe a run that a later import must not remember.
	entries, err := n.FS.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".barnabas_") && e.Name() != undoFile && !e.IsDir() {
			err = cmp.Or(err, n.FS.Remove(filepath.Join(dir, e.Name())))
		}
	}
	if err != nil {
		return err
	}
	return n.write(dir, layout.MetaFile, was.Meta)
}
