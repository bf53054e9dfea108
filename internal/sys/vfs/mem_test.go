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
		case 6:
			m = m.CrashClone(KillProcess, nil)
			f, err = m.OpenFile("/f", os.O_RDWR, 0o644)
		default:
			_, err = f.WriteAt(bytes.Repeat([]byte{byte(step)}, rng.IntN(8)), rng.Int64N(30))
		}
		check(err)

		if got := content(m.CrashClone(LoseUnsynced, nil)); !bytes.Equal(got, want) {
			t.Fatalf("file after a crash at step %d = %v, want %v", step, got, want)
		}
	}
}

func TestAKillMakesNoNameDurable(t *testing.T) {
	m := NewMem()
	must(t, WriteFile(m, "/old", []byte("content"), 0o644))
	must(t, m.SyncDir("/"))
	must(t, m.Rename("/old", "/new"))

	killed := m.CrashClone(KillProcess, nil)
	f, err := killed.OpenFile("/new", os.O_RDWR, 0)
	must(t, err)
	must(t, f.Sync())

	for want, disk := range map[string]*Mem{"old": killed, "new": m.Backup()} {
		after := disk.CrashClone(LoseUnsynced, nil)
		entries, err := after.ReadDir("/")
		must(t, err)
		if len(entries) != 1 || entries[0].Name() != want {
			t.Errorf("names after a power loss = %v, want only %s", entries, want)
		}
		if got, err := ReadFile(after, "/"+want, 100); string(got) != "content" {
			t.Errorf("%s after a power loss = %q (%v), want its content", want, got, err)
		}
	}
}
