package storage

import (
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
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
