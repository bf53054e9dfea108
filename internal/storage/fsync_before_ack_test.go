package storage

import (
	"fmt"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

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
