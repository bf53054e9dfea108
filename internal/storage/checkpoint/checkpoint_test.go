package checkpoint

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

var tp0 = wire.TopicPartition{Topic: "t"}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestCheckpointText(t *testing.T) {
	offsets := map[wire.TopicPartition]int64{{Topic: "b", Partition: 10}: 7, {Topic: "b", Partition: 2}: 0, {Topic: "a", Partition: 0}: 1 << 40}
	text := "0\n3\na 0 1099511627776\nb 2 0\nb 10 7\n"
	if got := string(FormatOffsets(SortedEntries(offsets))); got != text {
		t.Fatalf("checkpoint text = %q, want %q", got, text)
	}
	back, err := ParseOffsets([]byte(text))
	if err != nil || fmt.Sprint(back) != fmt.Sprint(offsets) {
		t.Fatalf("parsed offsets = %v, %v; want %v", back, err, offsets)
	}
	if got, err := ParseOffsets(nil); err != nil || len(got) != 0 {
		t.Fatalf("offsets of an empty file = %v, %v; want none", got, err)
	}
	for _, bad := range []string{"0", "0\n", "0\n1\n", "1\n0\n", "0\n2\na 0 1\n", "0\n1\na 0\n", "0\n1\na 0 x\n", "0\n1\na 0 -1\n", "0\n-1\n", "0\n99999999999999999999\n", "\x00\x00"} {
		if _, err := ParseOffsets([]byte(bad)); !errors.Is(err, ErrMalformed) {
			t.Errorf("ParseOffsets(%q): error = %v, want ErrMalformed", bad, err)
		}
	}
}

// What was written without a sync is written again when it is to be durable.
func TestACheckpointIsDurableWhenAsked(t *testing.T) {
	mem := vfs.NewMem()
	must(t, mem.MkdirAll("/d", 0o755))
	must(t, mem.SyncAll("/d"))
	c := NewOffsetFile(mem, "/d/c")
	offsets := map[wire.TopicPartition]int64{tp0: 7}
	must(t, c.Write(slices.Values(SortedEntries(offsets)), false))
	must(t, c.Write(slices.Values(SortedEntries(offsets)), true))
	lost := NewOffsetFile(mem.CrashClone(vfs.LoseUnsynced, nil), "/d/c")
	if got, err := lost.Read(); err != nil || got[tp0] != 7 {
		t.Errorf("offsets after a power loss = %v, %v; want %v", got, err, offsets)
	}
}

// After a power loss the file may be the one before the last that was not synced.
func TestACheckpointMayNameALogUntilItIsOnTheDisk(t *testing.T) {
	mem, none := vfs.NewMem(), map[wire.TopicPartition]int64{}
	must(t, mem.MkdirAll("/d", 0o755))
	c := NewOffsetFile(mem, "/d/c")
	for i, step := range []struct {
		offsets map[wire.TopicPartition]int64
		durable bool
		want    bool
	}{{none, true, false}, {map[wire.TopicPartition]int64{tp0: 7}, true, true}, {none, false, true}, {none, true, false}} {
		must(t, c.Write(slices.Values(SortedEntries(step.offsets)), step.durable))
		if got := c.MayContain(tp0); got != step.want {
			t.Errorf("step %d: MayContain = %t, want %t", i, got, step.want)
		}
	}
}

// The copies of moving logs follow the sorted logs.
func TestCheckpointSortsEntriesAndListsEachPartitionOnce(t *testing.T) {
	c := NewOffsetFile(vfs.OS, t.TempDir()+"/checkpoint")
	a, b := wire.TopicPartition{Topic: "a"}, wire.TopicPartition{Topic: "b"}
	for _, step := range []struct {
		entries []Entry
		want    string
	}{
		{[]Entry{{b, 1}, {a, 2}, {b, 3}}, "0\n2\na 0 2\nb 0 3\n"},
		{[]Entry{{a, 2}}, "0\n1\na 0 2\n"},
		{nil, "0\n0\n"},
	} {
		must(t, c.Write(slices.Values(step.entries), false))
		if got, err := vfs.ReadFile(c.fs, c.path, 100); err != nil || string(got) != step.want {
			t.Errorf("checkpoint text = %q, %v; want %q", got, err, step.want)
		}
	}
}

func TestAChecksumWithACorruptNameIsNotAbsent(t *testing.T) {
	c := NewChecksummedFile(vfs.OS, t.TempDir()+"/checkpoint")
	for _, name := range []string{"#crc22 0", "#crc32 1"} {
		must(t, vfs.WriteFile(c.fs, c.path, []byte("0\n2\n"+name+" 7\nt 0 5\n"), 0o644))
		if _, err := c.Read(); err != nil || c.Integrity() != Corrupt {
			t.Errorf("checksum named %q: read error = %v, integrity = %d; want none and Corrupt", name, err, c.Integrity())
		}
	}
}

func TestAChecksumThatKafkaHasMovedIsStale(t *testing.T) {
	c := NewChecksummedFile(vfs.OS, t.TempDir()+"/checkpoint")
	for text, want := range map[string]Integrity{"0\n2\nt 0 5\n#crc32 0 7\n": Unchecked, "0\n2\n#crc32 0 7\nt 0 5\n": Corrupt} {
		must(t, vfs.WriteFile(c.fs, c.path, []byte(text), 0o644))
		if got, err := c.Read(); err != nil || len(got) != 1 || c.Integrity() != want {
			t.Errorf("offsets of %q = %v, %v with integrity %d; want 1 entry and integrity %d", text, got, err, c.Integrity(), want)
		}
	}
}
