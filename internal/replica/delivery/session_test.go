package delivery

import (
	"log/slog"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/admission"
)

func TestSessionsAreAdmittedAndGiveTheirMemoryBack(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	memory := admission.New(log).Memory("share_memory", 64<<10)
	m := NewManager(Options{Memory: memory, MaxSessions: 2, Logger: log})
	defer m.Close()
	gone := make(chan struct{})
	a, _ := m.Open("g", "a", gone)
	b, _ := m.Open("g", "b", nil)
	if _, code := m.Open("g", "c", nil); code != wire.ShareSessionLimitReached {
		t.Errorf("a third session: %v", code)
	}
	keys := make([]Key, 1000)
	for i := range keys {
		keys[i] = Key{Group: "g", Partition: int32(i)}
	}
	if !b.Update(keys[:10], nil) || b.Update(keys, nil) || memory.Used() > memory.Limit()/2 {
		t.Errorf("%d of %d bytes are used", memory.Used(), memory.Limit())
	}
	close(gone)
	<-a.Done
	if b.Close(); memory.Used() != 0 {
		t.Errorf("%d bytes are left", memory.Used())
	}
}

func TestForgottenPartitionsGiveTheirMemoryBack(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	memory := admission.New(log).Memory("share_memory", 1<<20)
	m := NewManager(Options{Memory: memory, MaxSessions: 1, Logger: log})
	defer m.Close()
	s, _ := m.Open("g", "a", nil)
	keys := make([]Key, 100)
	for i := range keys {
		keys[i] = Key{Group: "g", Partition: int32(i)}
	}
	s.Update(keys[:1], nil)
	want := memory.Used()
	if !s.Update(keys, nil) || !s.Update(nil, keys[1:]) || memory.Used() != want || len(s.Keys()) != 1 {
		t.Errorf("%d bytes for %d partitions, want %d for one", memory.Used(), len(s.Keys()), want)
	}
}
