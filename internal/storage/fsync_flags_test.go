package storage

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// fsyncing are options with a value of log.flush.visible.topics.
func fsyncing(t testing.TB, topics string, fsys vfs.FS, c *clock) Options {
	t.Helper()
	b, err := config.NewBroker(map[string]string{"broker.id": "1", "log.flush.visible.topics": topics})
	must(t, err)
	o := options(t, fsys, c)
	o.Config = b
	return o
}

// lossAfterPowerLoss returns what a startup with fsync finds of tp0, and where that log ends.
func lossAfterPowerLoss(t *testing.T, disk *vfs.Mem, change func(*vfs.Mem, Survey)) (Loss, int64) {
	t.Helper()
	disk = disk.CrashClone(vfs.LoseUnsynced, nil)
	o := fsyncing(t, allTopics, disk, newClock())
	survey, err := TakeSurvey(disk, o.Dirs, o.BootID)
	must(t, err)
	change(disk, survey)
	m := open(t, o)
	defer m.Close()
	l, _ := m.Log(tp0)
	return survey.Loss(m, tp0, wire.UUID{}), l.EndOffset()
}

func unchanged(*vfs.Mem, Survey) {}

func TestAPowerLossJustAfterTheFirstRecordOfANewTopicIsNoLoss(t *testing.T) {
	disk := vfs.NewMem()
	m := open(t, fsyncing(t, allTopics, disk, newClock()))
	defer m.Close()
	appendPlain(t, create(t, m, nil), 2, 0, "v")

	if loss, end := lossAfterPowerLoss(t, disk, unchanged); loss.Reason != "" || end != 2 {
		t.Errorf("loss = %+v, end = %d; want none and 2", loss, end)
	}
	ofAnotherRelease := func(_ *vfs.Mem, s Survey) { s.DistrustSyncsAll() }
	if loss, _ := lossAfterPowerLoss(t, disk, ofAnotherRelease); !loss.MayBeAcknowledged() {
		t.Errorf("loss with a void flag = %+v, want a possible one", loss)
	}

	must(t, disk.Remove("/d/"+layout.BootFile))
	must(t, disk.SyncDir("/d"))
	if loss, _ := lossAfterPowerLoss(t, disk, unchanged); !loss.MayBeAcknowledged() {
		t.Errorf("loss after an announced restore = %+v, want a possible one", loss)
	}
}

func TestTurningFsyncOffVoidsItsFlagBeforeTheFirstAppend(t *testing.T) {
	disk, c := vfs.NewMem(), newClock()
	m := open(t, fsyncing(t, allTopics, disk, c))
	appendPlain(t, create(t, m, nil), 2, 0, "v")
	must(t, m.Close())

	m = open(t, fsyncing(t, "none", disk, c))
	defer m.Close()
	l, _ := m.Log(tp0)
	appendPlain(t, l, 1, 0, "v")
	if loss, end := lossAfterPowerLoss(t, disk, unchanged); !loss.MayBeAcknowledged() || end != 2 {
		t.Errorf("loss = %+v, end = %d; want a possible loss and 2", loss, end)
	}
}

func TestTurningFsyncOnCoversWhatAKilledRunHasLeftUnsynced(t *testing.T) {
	disk, c := vfs.NewMem(), newClock()
	m := open(t, fsyncing(t, "none", disk, c))
	defer m.Close()
	appendPlain(t, create(t, m, nil), 2, 0, "v")

	killed := disk.CrashClone(vfs.KillProcess, nil)
	defer open(t, fsyncing(t, allTopics, killed, c)).Close()
	if loss, end := lossAfterPowerLoss(t, killed, unchanged); loss.Reason != "" || end != 2 {
		t.Errorf("loss = %+v, end = %d; want none and 2", loss, end)
	}
}

func TestFsyncedLogsAreLoadedOnFirstUse(t *testing.T) {
	disk, c := vfs.NewMem(), newClock()
	m := open(t, fsyncing(t, allTopics, disk, c))
	appendPlain(t, create(t, m, nil), 2, 0, "v")
	must(t, m.Close())

	m = open(t, fsyncing(t, allTopics, disk, c))
	defer m.Close()
	m.tick(c.Now())
	l, _ := m.Log(tp0)
	if end := l.CommitEnd(); end != 2 || l.state.Load() != unloaded {
		t.Errorf("CommitEnd = %d, loaded = %t; want 2 and false", end, l.state.Load() != unloaded)
	}
}

func TestFsyncedLogsMoveTheirRecoveryPoints(t *testing.T) {
	c := newClock()
	m := open(t, fsyncing(t, allTopics, vfs.NewMem(), c))
	defer m.Close()
	l := create(t, m, nil)
	for l.Size() < syncBytes {
		appendPlain(t, l, 1, 0, strings.Repeat("v", 1<<20))
	}
	m.Tick(c.Now())
	if got, want := l.RecoveryPoint(), l.EndOffset(); got != want {
		t.Errorf("recovery point = %d, want %d", got, want)
	}
}

func TestTheListOfFsyncedLogsIsNotRevisitedWhileNoneChanges(t *testing.T) {
	c := newClock()
	m := open(t, fsyncing(t, tp0.Topic, vfs.NewMem(), c))
	defer m.Close()
	l := create(t, m, nil)
	m.tick(c.Now())
	appendPlain(t, l, 1, 0, "v")
	if m.dirs[0].syncedDue.Load() {
		t.Error("the next tick visits every log")
	}
}

func TestAPowerLossDuringStartupCostsNothingIfEachRecordWasSyncedFirst(t *testing.T) {
	each := topicConfig(t, "flush.messages", "1")
	for name, progress := range map[string]func(*Manager, *clock){
		"after recovery":       func(*Manager, *clock) {},
		"after a checkpoint":   func(m *Manager, _ *clock) { must(t, m.Checkpoint()) },
		"after the first tick": func(m *Manager, c *clock) { m.tick(c.Now()) },
	} {
		disk := vfs.NewMem()
		c := newClock()
		m := open(t, options(t, disk, c))
		l := create(t, m, each)
		m.Tick(c.Now())
		// These are above the recovery point, so the next startup does not know that they are fsynced.
		appendPlain(t, l, 2, 0, "v")
		must(t, disk.SyncAll("/"))

		for boot := 1; boot <= 2; boot++ {
			disk = disk.CrashClone(vfs.LoseUnsynced, nil)
			must(t, m.Close())
			o := options(t, disk, c)
			o.BootID = fmt.Sprint("boot ", boot)
			o.Topic = func(string) *config.Topic { return each }
			survey, err := TakeSurvey(disk, o.Dirs, o.BootID)
			must(t, err)
			m = open(t, o)
			if loss := survey.Loss(m, tp0, wire.UUID{}); loss.Reason != "" {
				t.Errorf("%s, boot %d: loss = %+v, want none", name, boot, loss)
			}
			progress(m, c)
			must(t, disk.SyncAll("/"))
		}
		must(t, m.Close())
	}
}
