package storage

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
	"barnabas/test/support/caseless"
)

var upperOrders, lowerOrders = wire.TopicPartition{Topic: "Orders"}, wire.TopicPartition{Topic: "orders"}

// createIn creates a log with five records in a log directory.
func createIn(t *testing.T, m *Manager, tp wire.TopicPartition, dir string) {
	t.Helper()
	must(t, m.Prefer(tp, dir))
	l, err := m.Create(tp, wire.NewUUID(), nil)
	must(t, err)
	appendPlain(t, l, 5, time.Now().UnixMilli(), tp.Topic)
}

// expectIntact checks a log of createIn.
func expectIntact(t *testing.T, m *Manager, tp wire.TopicPartition, dir string) {
	t.Helper()
	l, ok := m.Log(tp)
	if !ok || l.Dir() != dir {
		t.Fatalf("%s has no log in %s", tp, dir)
	}
	if got := len(readAll(t, l, 0, l.EndOffset(), 1<<20)); got != 5 {
		t.Errorf("%s has %d records, want 5", tp, got)
	}
	if m.anyOffline() {
		t.Errorf("log directories = %v, want all online", m.Dirs())
	}
}

func TestADiskThatTellsCaseApartKeepsBothNames(t *testing.T) {
	mem := vfs.NewMem()
	must(t, mem.Mkdir("/d", 0o755))
	must(t, vfs.WriteFile(mem, "/d/META.PROPERTIES", nil, 0o644))
	m := open(t, options(t, mem, newClock()))
	defer m.Close()
	if m.IgnoresCase() {
		t.Error("IgnoresCase = true, want false")
	}

	createIn(t, m, upperOrders, "/d")
	createIn(t, m, lowerOrders, "/d")
	must(t, m.Delete(lowerOrders))
	expectIntact(t, m, upperOrders, "/d")
}

func TestAPartitionThatCollidesInCaseTouchesNoFileOfTheFirst(t *testing.T) {
	for name, id := range map[string]wire.UUID{"with a topic id": {7}, "without": {}} {
		t.Run(name, func(t *testing.T) {
			mem, c := vfs.NewMem(), newClock()
			o := options(t, caseless.FS{FS: mem}, c)
			m := open(t, o)
			createIn(t, m, upperOrders, "/d")

			for range 2 { // the second time after a restart
				before := list(t, mem, "/d/Orders-0")
				_, err := m.Create(lowerOrders, id, nil)
				if !errors.Is(err, ErrCaseCollision) || !strings.Contains(err.Error(), "/d/Orders-0 holds the records of topic Orders; leave it there") {
					t.Errorf("Create = %v, want a collision with Orders", err)
				}
				if path, err := m.SetAside(lowerOrders, id, c.Now()); path != "" || err != nil {
					t.Errorf("SetAside = %q, %v, want nothing moved", path, err)
				}
				if err := m.Delete(lowerOrders); !errors.Is(err, ErrNotFound) {
					t.Errorf("Delete = %v, want %v", err, ErrNotFound)
				}
				if after := list(t, mem, "/d/Orders-0"); !maps.Equal(before, after) {
					t.Errorf("files = %v, want %v", after, before)
				}

				m.Tick(c.advance(time.Hour))
				must(t, m.Close())
				m = open(t, o)
				expectIntact(t, m, upperOrders, "/d")
			}

			// The name is free as soon as the first is deleted, and its delayed removal spares the successor.
			must(t, m.Delete(upperOrders))
			createIn(t, m, lowerOrders, "/d")
			m.Tick(c.advance(time.Hour))
			expectIntact(t, m, lowerOrders, "/d")
			must(t, m.Close())
		})
	}
}

func TestAMoveOntoANameThatCollidesInCaseFailsAlone(t *testing.T) {
	c := newClock()
	o := options(t, caseless.FS{FS: vfs.NewMem()}, c)
	o.Dirs = []string{"/a", "/b"}
	m := open(t, o)
	defer m.Close()
	createIn(t, m, lowerOrders, "/b")

	// The name is taken while the copy runs.
	must(t, m.Move(lowerOrders, "/a"))
	createIn(t, m, upperOrders, "/a")
	m.Tick(c.Now())
	expectIntact(t, m, lowerOrders, "/b")
	expectIntact(t, m, upperOrders, "/a")

	if err := m.Move(lowerOrders, "/a"); !errors.Is(err, ErrCaseCollision) {
		t.Errorf("Move = %v, want %v", err, ErrCaseCollision)
	}
	must(t, m.Delete(lowerOrders))
	m.Tick(c.advance(time.Hour))
	expectIntact(t, m, upperOrders, "/a")
}
