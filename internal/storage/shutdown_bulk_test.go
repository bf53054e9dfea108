package storage

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/disk"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/leaderepoch"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/sys/vfs"
)

// appendInNewEpoch appends a record whose leader epoch and value are its offset.
func appendInNewEpoch(t *testing.T, l *Log) {
	t.Helper()
	offset := l.EndOffset()
	records := plain(t, 1, 1000, fmt.Sprint(offset))
	_, err := l.Append(AppendRequest{Records: records, LeaderEpoch: int32(offset), LogAppendTime: -1})
	must(t, err)
}

// logsWithUnsyncedEpochs creates enough logs for the bulk mode. Each has one checkpointed record and one
// unsynced record, and a leader-epoch-checkpoint that is up to date but not synced.
func logsWithUnsyncedEpochs(t *testing.T, m *Manager) (logs []*Log) {
	for partition := range int32(disk.FewLogs + 1) {
		l, err := m.Create(wire.TopicPartition{Topic: "t", Partition: partition}, wire.UUID{1}, nil)
		must(t, err)
		appendInNewEpoch(t, l)
		must(t, l.checkpoint())
		appendInNewEpoch(t, l)
		must(t, l.saveEpochsSoon())
		logs = append(logs, l)
	}
	must(t, m.Checkpoint())
	return logs
}

func TestABulkShutdownReplacesOnlyOutdatedEpochCheckpoints(t *testing.T) {
	isEpochFile := func(name string) bool { return strings.Contains(name, layout.EpochFile) }
	fsys, replaced := countOf(vfs.NewMem(), vfs.OpRename, isEpochFile)
	m := open(t, options(t, fsys, newClock()))
	logs := logsWithUnsyncedEpochs(t, m)
	appendInNewEpoch(t, logs[0])

	*replaced = 0
	must(t, m.Close())
	if *replaced != 1 {
		t.Errorf("replaced epoch checkpoints = %d, want 1", *replaced)
	}
}

//race:off cuts the power at each step
func TestRecordsAndEpochsSurviveAPowerLossAtEachStepOfABulkShutdown(t *testing.T) {
	for name, test := range map[string]struct {
		syncfs      []error // the result of each call
		bulk, clean bool
	}{
		"no failure":                  {syncfs: []error{nil, nil}, bulk: true, clean: true},
		"the first syncfs fails":      {syncfs: []error{syscall.EIO}},
		"the second syncfs fails":     {syncfs: []error{nil, syscall.EIO}, bulk: true},
		"an earlier write has failed": {syncfs: []error{vfs.ErrEarlierFailure}, clean: true},
		"syncfs is not supported":     {syncfs: []error{errors.ErrUnsupported}, clean: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newCutShutdown(t, test.syncfs)
			err := s.manager.Close()
			s.cutPower("the exit", s.logs)

			if marked := list(t, s.Mem, "/d")[layout.CleanFile]; marked != test.clean || (err == nil) != test.clean {
				t.Errorf("marked clean = %t and error = %v, want %t and an error only without the marker", marked, err, test.clean)
			}
			if s.sawBulk != test.bulk || s.syncfsCalls != len(test.syncfs) {
				t.Errorf("bulk mode = %t with %d syncfs calls, want %t with %d", s.sawBulk, s.syncfsCalls, test.bulk, len(test.syncfs))
			}
			for _, cut := range s.cuts {
				cut.check(t)
			}
			t.Logf("checked %d power losses", len(s.cuts))
		})
	}
}

// cutShutdown is a file system that keeps what a power loss would leave before each step of a shutdown.
type cutShutdown struct {
	*vfs.Mem
	t       *testing.T
	manager *Manager
	logs    []*Log
	syncfs  []error

	stepping    sync.Mutex // several goroutines close the logs, between the syncfs calls
	rng         *rand.Rand
	syncfsCalls int
	sawBulk     bool
	durable     map[*Log]int64 // the end offsets that a checkpoint or a syncfs has covered
	cuts        []shutdownCut
}

func newCutShutdown(t *testing.T, syncfs []error) *cutShutdown {
	s := &cutShutdown{Mem: vfs.NewMem(), t: t, syncfs: syncfs, rng: seed(t), durable: map[*Log]int64{}}
	s.manager = open(t, options(t, vfs.NewFaulty(s, s.beforeStep), newClock()))
	logs := logsWithUnsyncedEpochs(t, s.manager)
	appendInNewEpoch(t, logs[0]) // its epoch checkpoint is now outdated
	for _, l := range logs {
		s.durable[l] = l.FlushedOffset()
	}
	s.logs = logs
	return s
}

func (s *cutShutdown) OpenVolume(string) (vfs.Volume, error) {
	return vfs.VolumeFunc(s.syncWhole), nil
}

func (s *cutShutdown) syncWhole() error {
	call := s.syncfsCalls
	s.syncfsCalls++
	if call < len(s.syncfs) && s.syncfs[call] != nil {
		return s.syncfs[call]
	}
	must(s.t, s.SyncAll("/d"))
	for _, l := range s.logs {
		s.durable[l] = l.segments.End()
	}

	// These writes overlap the begin of the bulk mode, so only the second syncfs covers them.
	if call == 0 {
		appendInNewEpoch(s.t, s.logs[1])
		must(s.t, s.logs[1].saveEpochsSoon())
	}
	return nil
}

func (s *cutShutdown) beforeStep(op vfs.Op, name string, _ int) error {
	if s.logs == nil || op == vfs.OpStat || op == vfs.OpRead || op == vfs.OpReadDir {
		return nil
	}
	s.stepping.Lock()
	defer s.stepping.Unlock()
	s.sawBulk = s.sawBulk || s.manager.dirs[0].InBulk()

	// A step in a partition's directory changes no other log, so only that log is reopened, which saves time.
	step := fmt.Sprint(op, " ", name)
	i := slices.IndexFunc(s.logs, func(l *Log) bool { return name == l.path() || filepath.Dir(name) == l.path() })
	if i < 0 {
		s.cutPower(step, s.logs)
	} else {
		s.cutPower(step, s.logs[i:i+1])
	}
	return nil
}

// cutPower keeps the given logs as each kind of power loss would leave them.
func (s *cutShutdown) cutPower(step string, logs []*Log) {
	kept := s.CrashClone(vfs.KillProcess, nil)
	durable := map[*Log]int64{}
	for _, l := range logs {
		durable[l] = s.durable[l]
	}
	for _, l := range s.logs {
		if !slices.Contains(logs, l) {
			if err := kept.RemoveAll(l.path()); err != nil {
				s.t.Errorf("remove %s from the copy: %v", l.tp, err)
			}
		}
	}
	if len(logs) < len(s.logs) {
		_ = kept.SyncDir("/d") // or the power loss would bring the others back
	}

	for _, how := range []vfs.Crash{vfs.LoseUnsynced, vfs.LoseSome} {
		name := fmt.Sprintf("crash of kind %d before %s", how, step)
		s.cuts = append(s.cuts, shutdownCut{name: name, disk: kept.CrashClone(how, s.rng), durable: durable})
	}
}

// shutdownCut is a disk after a power loss, and the end offset that each log must at least have there.
type shutdownCut struct {
	name    string
	disk    *vfs.Mem
	durable map[*Log]int64
}

func (c shutdownCut) check(t *testing.T) {
	// Loading would repair the file from the manifest, but Kafka trusts it after a clean shutdown.
	if list(t, c.disk, "/d")[layout.CleanFile] {
		for l := range c.durable {
			c.durable[l] = l.segments.End()
			var stored leaderepoch.Cache
			err := stored.Parse(readFile(t, c.disk, filepath.Join(l.path(), layout.EpochFile)))
			if got, want := stored.All(), l.epochs.All(); err != nil || !slices.Equal(got, want) {
				t.Fatalf("%s: epoch checkpoint of %s = %v (error %v), want %v", c.name, l.tp, got, err, want)
			}
		}
	}

	o := options(t, c.disk, newClock())
	o.BootID = "after the power loss"
	m := open(t, o)
	defer m.Close()
	for before, durable := range c.durable {
		l, ok := m.Log(before.tp)
		if !ok {
			t.Fatalf("%s: %s is missing, want it kept", c.name, before.tp)
		}

		var records []rec
		var epochs []manifest.Epoch
		for offset := range max(l.EndOffset(), durable) {
			records = append(records, rec{offset: offset, ts: 1000, key: "k", value: fmt.Sprint(offset)})
			epochs = append(epochs, manifest.Epoch{Epoch: int32(offset), Start: offset})
		}
		if got := readAll(t, l, 0, l.EndOffset(), 1<<10); !slices.Equal(got, records) {
			t.Fatalf("%s: records of %s = %v, want %v", c.name, l.tp, got, records)
		}
		if got := l.epochs.All(); !slices.Equal(got, epochs) {
			t.Fatalf("%s: epochs of %s = %v, want %v", c.name, l.tp, got, epochs)
		}
	}
}
