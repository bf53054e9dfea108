package vfs

import (
	"bytes"
	"math/rand/v2"
	"os"
	"testing"

	"barnabas/test/support/testseed"
)

func TestACrashLeavesAFileAsItWasAtItsLastSync(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	content := func(m *Mem) []byte {
		data, err := ReadFile(m, "/f", 1<<10)
		check(err)
		return data
	}

	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	m := NewMem()
	f, err := m.OpenFile("/f", os.O_RDWR|os.O_CREATE, 0o644)
	check(err)
	check(m.SyncDir("/"))

	var want []byte
	for step := range 5000 {
		switch rng.IntN(10) {
		case 0:
			f, err = m.OpenFile("/f", os.O_RDWR|os.O_TRUNC, 0o644)
		case 1, 2:
			err = f.Truncate(rng.Int64N(40))
		case 3, 4:
			want = content(m)
			err = f.Sync()
		case 5:
			want = content(m)
			err = m.SyncAll("/")
		default:
			_, err = f.WriteAt(bytes.Repeat([]byte{byte(step)}, rng.IntN(8)), rng.Int64N(30))
		}
		check(err)

		if got := content(m.CrashClone(LoseUnsynced, nil)); !bytes.Equal(got, want) {
			t.Fatalf("file after a crash at step %d = %v, want %v", step, got, want)
		}
	}
}
