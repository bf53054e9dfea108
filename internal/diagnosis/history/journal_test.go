package history

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/sys/audit"
	"barnabas/internal/sys/vfs"
)

const changesFile = "/a/.barnabas_history_changes"

func TestTheStoredFormatOfAChange(t *testing.T) {
	r := newRig(t)
	r.appendToFile(changesFile, `1772323100000 {"id":7,"time":1772323100000,"node":1,"kind":"change","resource":{"kind":"topic","name":"clicks"},`+
		`"user":"User:bob","text":"AlterConfigs","values":[{"name":"retention.ms","old":"259200000","new":"20000"}],"of_a_later_release":1}`+"\n")

	events := r.ask(eventreq.Request{Topic: "clicks", User: "bob"}).Events
	want := eventreq.Value{Name: "retention.ms", Old: "259200000", New: "20000"}
	if len(events) != 1 || len(events[0].Values) != 1 || events[0].Values[0] != want {
		t.Errorf("events = %+v, want one with %+v", events, want)
	}
}

func TestDamageCostsOnlyItsOwnLine(t *testing.T) {
	for name, damage := range map[string]string{
		"a torn line":     `1772323200000 {"id":1,"time":17`,
		"a torn time":     "177",
		"a megabyte of 0": strings.Repeat("\x00", 1<<20),
		"other text":      "hello world\n\n",
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.appendToFile(changesFile+olderSuffix, "older\n")
			for _, topic := range []string{"first", "second"} {
				r.appendToFile(changesFile, damage)
				r.changeTopic(topic)
				r.settle()
			}

			r.reopen()
			r.wantResources("first second")
		})
	}
}

func TestAFileIsReplacedAtItsSizeOrAge(t *testing.T) {
	for name, fill := range map[string]func(*rig){
		"size": func(r *rig) { r.changes.maxBytes = 1 },
		"age":  func(r *rig) { r.pass(31 * day) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			var second int64
			for _, topic := range []string{"first", "second", "third"} {
				fill(r)
				r.changeTopic(topic)
				r.settle()
				if topic == "second" {
					second = r.now()
				}
				r.note(eventreq.Event{Time: 1, Kind: eventreq.Stopped, Routine: true})
			}

			r.wantResources("second third")
			if begins := r.ask(eventreq.Request{}).Begins; begins < second {
				t.Errorf("the history begins at %d, want at least %d", begins, second)
			}
		})
	}
}

func TestAFloodOfDenialsDisplacesNoChange(t *testing.T) {
	r := newRig(t)
	r.changeTopic("clicks")
	for range 3000 {
		r.Audited(audit.Event{Action: "DeleteTopics", ResourceType: "topic", Resource: strings.Repeat("t", 900), Outcome: audit.Denied})
		r.settle()
	}

	r.wantResources("clicks")
	const routine = "/a/.barnabas_history_routine"
	if size := len(r.file(routine)) + len(r.file(routine+olderSuffix)); size > 2<<20 {
		t.Errorf("the routine journal has %d bytes, want at most 2 MiB", size)
	}
}

func TestEventsOfEveryDirectoryAppearOnce(t *testing.T) {
	r := newRig(t)
	r.changeTopic("first")
	r.settle()
	r.appendToFile("/b/.barnabas_history_changes", r.file(changesFile)) // an operator has copied the directory

	r.online = []string{"/b"}
	r.changeTopic("second")
	r.settle()
	r.online = []string{"/a", "/b"}
	r.wantResources("first second")
}

func TestAFailedWriteIsRepeatedAndServedMeanwhile(t *testing.T) {
	r := newRig(t)
	r.fault.Store(new(vfs.Hook(func(op vfs.Op, _ string, n int) error {
		switch op {
		case vfs.OpWrite:
			return &vfs.ShortWrite{Written: n * 3 / 4, Err: syscall.ENOSPC}
		case vfs.OpTruncate:
			return syscall.EIO
		}
		return nil
	})))
	r.changeTopic("first")
	r.changeTopic("second")
	r.settle()
	r.wantResources("first second")

	r.fault.Store(nil)
	r.settle()
	r.reopen()
	r.wantResources("first second")
}

func TestAFullDiskKeepsItsReserveAndLossesAreCounted(t *testing.T) {
	const changes = 2000
	r := newRig(t)
	r.full = []string{"/a"}
	for range changes {
		r.changeTopic("clicks", audit.Value{Name: "long", Text: strings.Repeat("v", 900)})
		r.settle()
	}
	if size := len(r.file(changesFile)); size == 0 || size > fullDiskAllowance {
		t.Errorf("the journal wrote %d bytes to a full disk, want 1 to %d", size, fullDiskAllowance)
	}

	r.full = nil
	r.settle()
	r.retryWrites()
	r.settle()
	r.reopen()
	var kept, dropped int64
	for _, e := range r.ask(eventreq.Request{}).Events {
		if dropped += e.Count; e.Kind == eventreq.Change {
			kept++
		}
	}
	if dropped == 0 || kept+dropped != changes {
		t.Errorf("%d changes are kept and %d counted as dropped, want some of each and %d in all", kept, dropped, changes)
	}
}

func TestAHungDiskHoldsUpNeitherChangesNorTheCommandNorTheStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, thawed := newRig(t), make(chan struct{})
		defer close(thawed)
		r.fault.Store(new(vfs.Hook(func(vfs.Op, string, int) error { <-thawed; return nil })))

		began := time.Now()
		r.changeTopic("first")
		r.changeTopic("second")
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the changes waited for %v, want 0", waited)
		}

		r.wantResources("first second")
		if got := r.ask(eventreq.Request{}).Error; got != errDiskHangs.Error() {
			t.Errorf("error = %q, want %q", got, errDiskHangs)
		}
		r.Close()
	})
}

func TestASlowDiskIsNotCalledHung(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.changeTopic("clicks")
		r.settle()
		r.fault.Store(new(vfs.Hook(func(vfs.Op, string, int) error { <-time.After(stallTimeout / 8); return nil })))

		if out := r.ask(eventreq.Request{}); out.Error != "" || len(out.Events) != 1 {
			t.Errorf("error = %q with %d events, want none and 1", out.Error, len(out.Events))
		}
	})
}
