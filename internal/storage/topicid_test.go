package storage

import (
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/disk"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/sys/vfs"
)

func TestTheTopicIDIsDurableBeforeTheFirstRecord(t *testing.T) {
	mem, id := vfs.NewMem(), wire.NewUUID()
	m := open(t, options(t, mem, newClock()))
	defer m.Close()
	l, err := m.Create(tp0, id, nil)
	must(t, err)
	b := record.NewBuilder(record.BatchOptions{})
	b.Append(1, nil, []byte("v"))
	batch, err := b.Build()
	must(t, err)
	_, err = l.AppendFollower(batch)
	must(t, err)
	must(t, mem.SyncDir(l.Dir())) // the partition's directory survives
	if got, err := metafile.ReadTopicID(mem.CrashClone(vfs.LoseUnsynced, nil), l.path()); got != id {
		t.Errorf("after power loss the topic id is %v (%v), want %v", got, err, id)
	}
}

func TestScrubbingRestoresTheTopicID(t *testing.T) {
	r, id := filledReplica(t), wire.NewUUID()
	must(t, r.l.writeTopicID(id))
	for _, text := range []string{"", "version: 0\ntopic_id: " + wire.NewUUID().String()} {
		patch(t, r.fs, part+"/"+layout.PartitionFile, func([]byte) []byte { return []byte(text) })
		r.scrub()
		if found, err := metafile.ReadTopicID(r.fs, part); found != id {
			t.Errorf("topic id after scrubbing %q = %v, %v; want %v", text, found, err, id)
		}
	}
}

func TestOneSyncCoversTheTopicIDsOfManyNewPartitions(t *testing.T) {
	const partitions = 2 * disk.FewLogs
	mem, id := vfs.NewMem(), wire.NewUUID()
	fsys, fsyncs := countOf(mem, vfs.OpSync, func(name string) bool { return strings.HasSuffix(name, layout.PartitionFile) })
	m := open(t, options(t, fsys, newClock()))
	defer m.Close()
	for i := range int32(partitions) {
		_, err := m.Create(wire.TopicPartition{Topic: "t", Partition: i}, id, nil)
		must(t, err)
	}
	for i, l := range m.Logs() {
		appendPlain(t, l, 1, 1, "v")
		if i == 0 {
			<-l.dir().newIDs
			l.dir().syncNewTopicIDs()
		}
	}
	if *fsyncs != 1 {
		t.Errorf("%d topic ids got an fsync of their own", *fsyncs)
	}
	after := open(t, options(t, mem.CrashClone(vfs.LoseUnsynced, nil), newClock()))
	defer after.Close()
	if len(after.Logs()) != partitions {
		t.Fatalf("a power loss has left %d partitions", len(after.Logs()))
	}
	for _, l := range after.Logs() {
		if l.TopicID() != id {
			t.Fatalf("%s has lost its topic id", l.tp)
		}
	}
}

func TestTheFirstRecordOfOneOfManyNewPartitionsCostsTwoFsyncs(t *testing.T) {
	anyName := func(string) bool { return true }
	fsys, ofFiles := countOf(vfs.NewMem(), vfs.OpSync, anyName)
	fsys, ofDirectories := countOf(fsys, vfs.OpSyncDir, anyName)
	m := open(t, fsyncing(t, allTopics, fsys, newClock()))
	defer m.Close()
	for i := range int32(2 * disk.FewLogs) {
		_, err := m.Create(wire.TopicPartition{Topic: "t", Partition: i}, wire.UUID{1}, nil)
		must(t, err)
	}
	m.dirs[0].syncNewTopicIDs()
	appendPlain(t, m.Logs()[0], 1, 1, "v") // writes the checkpoint that lists them all

	*ofFiles, *ofDirectories = 0, 0
	appendPlain(t, m.Logs()[1], 1, 1, "v")
	if *ofFiles != 1 || *ofDirectories != 1 {
		t.Errorf("fsyncs of %d files and %d directories, want one each", *ofFiles, *ofDirectories)
	}
}
