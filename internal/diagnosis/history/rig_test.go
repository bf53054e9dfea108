package history

import (
	"log/slog"
	"math"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/sys/audit"
	"barnabas/internal/sys/vfs"
)

// rig is a Service on a disk in memory, whose loops do not run. Its clock moves only when a test moves it.
type rig struct {
	*Service
	t     testing.TB
	disk  *vfs.Mem
	clock atomic.Int64
	fault atomic.Pointer[vfs.Hook]

	online, full []string // change them only while no journal writes
}

func (r *rig) OnlineDirs() []string { return r.online }
func (r *rig) FullDirs() []string   { return r.full }

func newRig(t testing.TB) *rig {
	r := &rig{t: t, disk: vfs.NewMem(), online: []string{"/a", "/b"}}
	for _, dir := range r.online {
		r.check(r.disk.MkdirAll(dir, 0o755))
	}
	r.clock.Store(time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC).UnixMilli())
	r.reopen()
	t.Cleanup(r.settle)
	return r
}

// reopen forgets what is in memory, as a kill does.
func (r *rig) reopen() {
	c, err := config.NewBroker(map[string]string{"log.dirs": "/a,/b"})
	r.check(err)
	r.Service = New(Options{
		ID: 1, Config: config.NewDynamic(c), Logger: slog.New(slog.DiscardHandler), Metadata: metadata.New(),
		Now: func() time.Time { return time.UnixMilli(r.clock.Load()) },
		FS: vfs.NewFaulty(r.disk, func(op vfs.Op, name string, n int) error {
			if fault := r.fault.Load(); fault != nil {
				return (*fault)(op, name, n)
			}
			return nil
		}),
		Redact: func(command.Caller) func(survey.Finding) survey.Finding {
			return func(f survey.Finding) survey.Finding { return f }
		},
	})
	for _, j := range r.journals() {
		j.dirs = r
	}
}

func (r *rig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) pass(d time.Duration) { r.clock.Add(d.Milliseconds()) }

// settle waits until the journals have written what they can.
func (r *rig) settle() {
	for _, j := range r.journals() {
		<-j.flush()
	}
}

func (r *rig) file(path string) string {
	data, _ := vfs.ReadFile(r.disk, path, math.MaxInt32) // a missing one is empty
	return string(data)
}

func (r *rig) appendToFile(path, text string) {
	r.check(vfs.WriteFile(r.disk, path, []byte(r.file(path)+text), os.ModePerm))
}

func (r *rig) changeTopic(topic string, values ...audit.Value) {
	r.pass(time.Millisecond)
	r.Audited(audit.Event{
		Principal: "User:bob", Address: "192.0.2.1:5000",
		Action: "IncrementalAlterConfigs", ResourceType: "topic", Resource: topic, Values: values, Outcome: audit.Success,
	})
}

// callerWithoutHidden may do everything, except on the names that begin with "hidden".
func callerWithoutHidden() command.Caller {
	may := func(_ command.Resource, name string) bool { return !strings.HasPrefix(name, "hidden") }
	return command.Caller{Principal: "User:carol", MayDescribe: may, MayDescribeConfigs: may}
}

func (r *rig) ask(in eventreq.Request) eventreq.Response {
	r.t.Helper()
	if in.Until == 0 {
		in.Until = r.now()
	}
	out, err := r.serve(r.t.Context(), callerWithoutHidden(), in)
	r.check(err)
	return out
}

// wantResources compares the names of the resources of all events, separated by spaces.
func (r *rig) wantResources(want string) {
	r.t.Helper()
	var names []string
	for _, e := range r.ask(eventreq.Request{}).Events {
		names = append(names, e.Resource.Name)
	}
	if got := strings.Join(names, " "); got != want {
		r.t.Errorf("events of %.300q, want %q", got, want)
	}
}
