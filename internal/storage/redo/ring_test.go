package redo

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
	"barnabas/test/support/testseed"
)

const (
	testPath = "/redo"
	testSize = 2 * MinSize
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// numbered writes a ring whose nth entry has the position n, and bytes that follow from that.
type numbered struct {
	*Ring
	rng      *rand.Rand
	next     int64
	released int64 // the first entry that is needed
}

func newNumbered(t testing.TB, fsys vfs.FS, rng *rand.Rand) *numbered {
	ring, err := Create(fsys, testPath, testSize, nil)
	must(t, err)
	must(t, fsys.SyncDir("/"))
	return &numbered{Ring: ring, rng: rng}
}

func bytesOf(n int64, size int) []byte { return bytes.Repeat([]byte{byte(n) | 1}, size) }

// write adds one entry, and releases all earlier ones only if it must.
func (r *numbered) write(t testing.TB) {
	if r.Room() == 0 {
		r.Release(r.End())
		r.released = r.next
	}
	e := Entry{Partition: wire.TopicPartition{Topic: "t", Partition: 3}, TopicID: wire.UUID{1}, Marker: 7, Base: 9, Position: r.next}
	size := 1 + r.rng.IntN(r.Room()-e.Size(0))
	entries := e.Append(nil, size)
	copy(entries[e.Size(0):], bytesOf(r.next, size))
	must(t, r.Write(entries))
	r.next++
}

// missing returns the condition of a file, and the needed entries that it lacks.
func (r *numbered) missing(t testing.TB, fsys vfs.FS) (c Condition, missing []int64) {
	t.Helper()
	var found []int64
	c, err := Current.Read(fsys, testPath, func(e Entry, data []byte) error {
		want := Entry{wire.TopicPartition{Topic: "t", Partition: 3}, wire.UUID{1}, 7, 9, e.Position}
		if e != want || !bytes.Equal(data, bytesOf(e.Position, len(data))) {
			return errors.New("an entry has changed")
		}
		found = append(found, e.Position)
		return nil
	})
	must(t, err)
	if !slices.IsSorted(found) {
		t.Fatalf("entries are in the order %v", found)
	}
	for n := r.released; n < r.next; n++ {
		if !slices.Contains(found, n) {
			missing = append(missing, n)
		}
	}
	return c, missing
}

func TestAPowerLossDuringAWriteOrErasureIsNoDamage(t *testing.T) {
	rng, mem := rand.New(rand.NewPCG(testseed.New(t), 1)), vfs.NewMem()
	var ring *numbered
	incomplete := 0
	ring = newNumbered(t, vfs.NewFaulty(mem, func(op vfs.Op, _ string, _ int) error {
		if ring == nil || op != vfs.OpSync {
			return nil
		}
		crashed := mem.CrashClone(vfs.LoseSome, rng)
		if c, missing := ring.missing(t, crashed); c != Intact || len(missing) > 0 {
			t.Fatalf("write %d: condition = %d, and entries %v are missing; want Intact and none", ring.next, c, missing)
		}
		found, _ := vfs.ReadFile(crashed, testPath, testSize)
		if written, _ := vfs.ReadFile(mem, testPath, testSize); !bytes.Equal(found, written) {
			incomplete++
		}
		return nil
	}), rng)
	for range 300 {
		ring.write(t)
		if rng.IntN(10) > 0 {
			continue
		}
		ring.Release(ring.End())
		ring.released = ring.next
		for ring.Oldest() < ring.End() {
			must(t, ring.Erase(ring.End()))
		}
	}
	if incomplete == 0 {
		t.Error("no write was incomplete")
	}
}

func TestDamageToANeededEntryIsNeverOverlooked(t *testing.T) {
	rng, mem := rand.New(rand.NewPCG(testseed.New(t), 1)), vfs.NewMem()
	ring := newNumbered(t, mem, rng)
	for range 20 {
		ring.write(t)
		for page := range int64(testSize / pageSize) {
			place := page*blocksPerPage + rng.Int64N(blocksPerPage)
			damaged := mem.Backup()
			file, err := damaged.OpenFile(testPath, os.O_RDWR, 0)
			must(t, err)
			b, at := []byte{0}, place*blockSize+rng.Int64N(blockSize)
			_, err = file.ReadAt(b, at)
			must(t, err)
			_, err = file.WriteAt([]byte{^b[0]}, at)
			must(t, err)

			c, missing := ring.missing(t, damaged)
			if c != Damaged || len(missing) > 1 {
				t.Fatalf("block %d after %d writes: condition %d, with %v missing", place, ring.next, c, missing)
			}
		}
	}
}

func TestAShortenedFileIsDamaged(t *testing.T) {
	for _, size := range []int64{0, MinSize, testSize - 1} {
		mem := vfs.NewMem()
		ring := newNumbered(t, mem, rand.New(rand.NewPCG(1, 1)))
		ring.write(t)
		must(t, ring.file.Truncate(size))
		if c, _ := ring.missing(t, mem); c != Damaged {
			t.Errorf("%d bytes: condition = %d, want Damaged", size, c)
		}
	}
}
