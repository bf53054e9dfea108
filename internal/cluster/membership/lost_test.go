package membership

import (
	"bytes"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

//race:off tries corruption at many places
func TestNoFlippedBitDropsALostLog(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	mem, lost := vfs.NewMem(), newLostLogs()
	must(mem.MkdirAll("/d", 0o755))
	_, err := lost.open(mem, []string{"/d"})
	must(err)
	partitions := []wire.TopicPartition{{Topic: "Jobs", Partition: 1}, {Topic: "orders", Partition: 12}}
	for _, tp := range partitions {
		lost.add(tp)
	}
	must(lost.save())
	intact, err := vfs.ReadFile(mem, "/d/"+lostLogsFile, 1000)
	must(err)
	for bit := range 8 * len(intact) {
		data := bytes.Clone(intact)
		data[bit/8] ^= 1 << (bit % 8)
		must(vfs.WriteFile(mem, "/d/"+lostLogsFile, data, 0o644))
		saved, err := newLostLogs().open(mem, []string{"/d"})
		if err != nil || !saved.has(partitions[0]) || !saved.has(partitions[1]) {
			t.Errorf("%q is read as %v, %v", data, saved, err)
		}
	}
}
