//go:build interop

package tools

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// workshop has a topic and a group of one name, and a directory for the jobs of --exec.
type workshop struct {
	fixture.User
	t         testing.TB
	name, dir string
	isQueue   bool
}

func newWorkshop(t testing.TB, u fixture.User, name string, isQueue bool, queueOptions string) *workshop {
	w := &workshop{User: u.In(t), t: t, name: name, dir: t.TempDir(), isQueue: isQueue}
	w.CreateTopic(name, 1)
	if isQueue {
		w.Run("share-groups create " + name + " --topic " + name + " " + queueOptions)
	}
	return w
}

// fill sends the numbers from 0 on, and returns them.
func (w *workshop) fill(count int) (values []string) {
	var records []*kgo.Record
	for n := range count {
		values = append(values, strconv.Itoa(n))
		records = append(records, &kgo.Record{Topic: w.name, Value: []byte(values[n])})
	}
	w.SendRecords(w.Client(), records...)
	return values
}

// worker returns the command that runs a script for each record, in the workshop's directory.
func (w *workshop) worker(script, options string) *exec.Cmd {
	command := "consume"
	if w.isQueue {
		command = "console-share-consumer"
	}
	cmd := w.Command(fmt.Sprint(command, " ", w.name, " -g ", w.name, " ", options))
	cmd.Args = append(cmd.Args, "--exec", script)
	cmd.Dir = w.dir
	return cmd
}

// file returns what the jobs have written to a file.
func (w *workshop) file(name string) string {
	text, _ := os.ReadFile(filepath.Join(w.dir, name)) // no job may have run yet
	return string(text)
}

func (w *workshop) logged() []string { return strings.Fields(w.file("log")) }

func (w *workshop) awaitLogged(p *real.Process, count int) {
	p.UntilRunning(3*time.Minute, fmt.Sprint(count, " jobs"), func() bool { return len(w.logged()) >= count })
}

// openGate ends the jobs that wait with awaitGate.
func (w *workshop) openGate() {
	fixture.Check(w.t, os.WriteFile(filepath.Join(w.dir, "gate"), nil, 0o600))
}

const (
	logValue  = `read -r value; echo "$value" >>log`
	awaitGate = `while [ ! -e gate ] && [ -e log ]; do sleep 0.05; done`
)

func startWorkerCluster(t testing.TB) *fixture.Cluster {
	return fixture.Start(t, 1, fixture.With("group.initial.rebalance.delay.ms=0", "group.share.min.record.lock.duration.ms=1000",
		"offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"))
}

func TestExec(t *testing.T) {
	t.Parallel()
	c := startWorkerCluster(t)
	for name, test := range map[string]func(*testing.T, fixture.User){
		"pipes are rejected":                  rejectPipes,
		"a failure stops consume":             failAJobOfAGroup,
		"a failure leads to a dead letter":    failAJobOfAQueue,
		"a rebalance waits for the job":       rebalanceDuringAJob,
		"a long job keeps its lock":           outlastALock,
		"the file's group needs --group":      ignoreTheFilesGroup,
		"console-consumer hides aborted ones": hideAbortedRecords,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, c.In(t))
		})
	}
	for kind, isQueue := range map[string]bool{"group": false, "queue": true} {
		for name, test := range map[string]func(*testing.T, *workshop){"fields": passEveryField, "signal": signalDuringAJob, "kills": killWorkers} {
			t.Run(name+" of a "+kind, func(t *testing.T) {
				t.Parallel()
				test(t, newWorkshop(t, c.User, name+"-"+kind, isQueue, "--backoff 1ms --attempts 10"))
			})
		}
	}
}

// startSpreadQueue returns a queue that has one partition on each of three brokers.
func startSpreadQueue(t testing.TB) *workshop {
	c := fixture.Start(t, 3, fixture.With("offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"))
	w := &workshop{User: c.In(t), t: t, name: "spread", dir: t.TempDir(), isQueue: true}
	w.CreateTopic(w.name, 3)
	w.Run("share-groups create spread --topic spread --backoff 1ms")
	return w
}

func TestACrashRepeatsNoJobThatAnotherBrokerGave(t *testing.T) {
	t.Parallel()
	w := startSpreadQueue(t)
	for partition := range int32(3) {
		w.Send(w.Client(), w.name, partition, "key=job")
	}

	p := real.Start(t, "worker", w.worker(logValue+`; [ $(wc -l <log) -lt 3 ] || kill -9 $PPID`, ""))
	p.Wait(time.Minute)
	w.Await("share-groups describe spread", "Waiting: 1. In flight: 0.")
}

func rejectPipes(t *testing.T, u fixture.User) {
	w := newWorkshop(t, u, "piped", true, "--backoff 1ms")
	w.fill(3)
	into := func(kind string, cmd *exec.Cmd) (said string, status int) {
		ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
		fixture.Check(t, err)
		defer syscall.Close(ends[0])
		socket := os.NewFile(uintptr(ends[1]), "socket")
		defer socket.Close()
		if kind == "socket" {
			cmd.Stdout = socket
		}
		p := real.Start(t, "consumer", cmd)
		status = p.Wait(time.Minute)
		return p.Output(), status
	}

	for _, line := range []string{
		"consume piped -g one -n 1", "console-consumer piped -g two -n 1 --from-beginning", "console-share-consumer piped -g piped -n 1",
		"console-consumer piped --consumer-property group.id=three -n 1 --from-beginning",
	} {
		for _, kind := range []string{"pipe", "socket"} {
			said, status := into(kind, u.Command(line))
			if status != 1 {
				t.Errorf("exit status of %s into a %s = %d, want 1", line, kind, status)
			}
			fixture.Contains(t, said, "--exec", "--commit-on-write", "$(...)", "kubectl exec")
		}
		if said, status := into("pipe", u.Command(line+" --commit-on-write")); status != 0 || !strings.HasPrefix(said, "0\n") {
			t.Errorf("%s --commit-on-write = %q with status %d, want the first record", line, said, status)
		}
	}

	for _, line := range []string{
		"consume piped -g one --dry-run --exec false", "consume piped -g one --exec cat", "console-share-consumer piped -g piped -n 1 --release",
		"console-consumer piped -n 2 --from-beginning", "console-consumer piped -g two -n 1 --consumer-property enable.auto.commit=false",
	} {
		if said, status := into("pipe", u.Command(line)); status != 0 || !strings.Contains(said, "1") {
			t.Errorf("%s into a pipe = %q with status %d, want the second record", line, said, status)
		}
	}

	script := asScript(t, strings.Fields("console-consumer --topic piped --group two --max-messages 1 --bootstrap-server "+u.Bootstrap))
	if said, status := into("pipe", script); status != 0 || !strings.HasPrefix(said, "1\n") {
		t.Errorf("Kafka's script into a pipe = %q with status %d, want the second record", said, status)
	}
	u.Exits(1, "consume piped -g one --exec=", "--exec is empty")
	u.Exits(1, "console-share-consumer piped --exec true --release", "does not go together")
}

func failAJobOfAGroup(t *testing.T, u fixture.User) {
	w := newWorkshop(t, u, "failing", false, "")
	values := w.fill(20)
	_, said, err := real.Try(t, time.Minute, w.worker(`read -r value; [ "$value" != 2 ] && echo "$value" >>log`, "-f"))
	if err == nil {
		t.Error("consume succeeded, want a failure")
	}
	fixture.Contains(t, said, "offset 2 of failing-0 (exit status 1)")
	checkCommitted(t, u, w.name, 2)

	real.Run(t, time.Minute, w.worker(logValue, "-n 3"))
	checkCommitted(t, u, w.name, 5)
	real.Run(t, time.Minute, w.worker(logValue, ""))
	fixture.Equal(t, w.logged(), values...)
}

func failAJobOfAQueue(t *testing.T, u fixture.User) {
	w := newWorkshop(t, u, "retried", true, "--attempts 3 --backoff 1ms")
	w.fill(3)
	real.Run(t, time.Minute, w.worker(`read -r value; echo "$value/$RECORD_ATTEMPT" >>log; [ "$value" != 1 ]`, "-n 5"))
	fixture.Equal(t, slices.Sorted(slices.Values(w.logged())), "0/1", "1/1", "1/2", "1/3", "2/1")
	fixture.Equal(t, strings.Fields(u.Await("consume dlq.retried", "1")), "1")
}

func passEveryField(t *testing.T, w *workshop) {
	const hostile = `$(touch made); "; touch made; '`
	large := strings.Repeat("x", 200_000)
	w.SendRecords(w.Client(),
		&kgo.Record{Topic: w.name, Key: []byte(hostile), Value: []byte(hostile + "\x00\n"), Timestamp: time.UnixMilli(16e11),
			Headers: []kgo.RecordHeader{{Key: "PATH", Value: []byte("\xff")}}},
		&kgo.Record{Topic: w.name, Key: []byte("a\x00b")},
		&kgo.Record{Topic: w.name, Value: []byte{}},
		&kgo.Record{Topic: w.name, Key: []byte(large), Value: []byte(large), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte(large)}}})

	// Without SIGPIPE, the loop would never end.
	cmd := w.worker(`cat >value$RECORD_OFFSET; while :; do echo; done | true
		{ printf '%s|' "$RECORD_TOPIC-$RECORD_PARTITION" "$RECORD_TOMBSTONE" "${RECORD_KEY-none}" "${RECORD_HEADERS-none}"
		cat /dev/null $RECORD_KEY_FILE $RECORD_HEADERS_FILE; } >fields$RECORD_OFFSET; echo "$RECORD_TIMESTAMP" >>log`, "-n 4")
	temporary := t.TempDir()
	cmd.Env = append(os.Environ(), "RECORD_KEY=inherited", "TMPDIR="+temporary)
	real.Run(t, time.Minute, cmd)

	for name, want := range map[string]string{
		"value0": hostile + "\x00\n", "fields0": w.name + "-0|false|" + hostile + `|[{"key":"PATH","valueBase64":"/w=="}]|`,
		"value1": "", "fields1": w.name + "-0|true|none|[]|a\x00b",
		"value2": "", "fields2": w.name + "-0|false|none|[]|",
		"value3": large, "fields3": w.name + "-0|false|none|none|" + large + `[{"key":"h","value":"` + large + `"}]`,
	} {
		if got := w.file(name); got != want {
			t.Errorf("%s = %.200q, want %.200q", name, got, want)
		}
	}
	fixture.Contains(t, w.file("log"), "1600000000000")
	if _, err := os.Stat(filepath.Join(w.dir, "made")); err == nil {
		t.Error("the text of a record ran as a command")
	}
	if left, _ := os.ReadDir(temporary); len(left) > 0 {
		t.Errorf("temporary files = %v, want none", left)
	}
}

func signalDuringAJob(t *testing.T, w *workshop) {
	w.fill(2)
	cmd := w.worker(logValue+"; "+awaitGate+"; echo ended >>log", "")
	cmd.Args = append([]string{"setsid"}, cmd.Args...)
	cmd.Args[1] = cmd.Path
	var err error
	cmd.Path, err = exec.LookPath("setsid")
	fixture.Check(t, err)

	// Like Ctrl-C, the signal goes to the whole process group.
	p := real.Start(t, "worker", cmd)
	w.awaitLogged(p, 1)
	fixture.Check(t, syscall.Kill(-cmd.Process.Pid, syscall.SIGINT))
	p.UntilRunning(time.Minute, "the signal", func() bool { return strings.Contains(p.Output(), "still stopping") })
	w.openGate()
	if status := p.Wait(time.Minute); status != 130 {
		t.Errorf("exit status = %d, want 130", status)
	}

	real.Run(t, time.Minute, w.worker(logValue, "-n 1"))
	fixture.Equal(t, w.logged(), "0", "ended", "1")
}

func rebalanceDuringAJob(t *testing.T, u fixture.User) {
	w := newWorkshop(t, u, "rebalanced", false, "")
	values := w.fill(5)
	first := real.Start(t, "first", w.worker(logValue+"; "+awaitGate, "-f"))
	w.awaitLogged(first, 1)

	second := real.Start(t, "second", w.worker(logValue, "-f"))
	second.UntilRunning(time.Minute, "the wait", func() bool { return strings.Contains(second.Output(), "Waiting to join") })
	w.openGate()
	u.AwaitCommitted(w.name, w.name, 5)
	fixture.Equal(t, w.logged(), values...)
}

// outlastALock has a first job that takes as long as two locks, while a second one waits.
func outlastALock(t *testing.T, u fixture.User) {
	w := newWorkshop(t, u, "long", true, "--lock-duration 4s --backoff 1ms")
	w.fill(2)
	real.Run(t, time.Minute, w.worker(`read -r value; echo "$value/$RECORD_ATTEMPT" >>log; [ "$value" = 1 ] || sleep 8`, "-n 2"))
	fixture.Equal(t, w.logged(), "0/1", "1/1")
	u.Await("share-groups describe long", "Waiting: 0. In flight: 0.")
}

// killWorkers takes the jobs' own log for the truth.
func killWorkers(t *testing.T, w *workshop) {
	jobs, kills := 500, 4
	if load.EveryVariant() {
		jobs, kills = 10_000, 25
	}
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	values := w.fill(jobs)
	options := "-f"
	if w.isQueue {
		options = ""
	}

	for range kills {
		p := real.Start(t, "worker", w.worker(logValue, options))
		w.awaitLogged(p, min(jobs, len(w.logged())+1+random.IntN(jobs/kills)))
		p.Kill()
		w.removeMembers()
	}

	p := real.Start(t, "worker", w.worker(logValue, options))
	distinct := func() []string { return slices.Compact(slices.Sorted(slices.Values(w.logged()))) }
	p.UntilRunning(5*time.Minute, "every job", func() bool { return len(distinct()) >= jobs })
	p.Stop()
	fixture.Equal(t, distinct(), slices.Sorted(slices.Values(values))...)
}

// removeMembers spares the next member of a consumer group the session timeout of one that was killed.
func (w *workshop) removeMembers() {
	if w.isQueue {
		return
	}
	groups, err := w.SharedAdmin().DescribeGroups(w.Context(), w.name)
	fixture.Check(w.t, err)
	for _, m := range groups[w.name].Members {
		request := kmsg.NewPtrLeaveGroupRequest()
		request.Group = w.name
		request.Members = []kmsg.LeaveGroupRequestMember{{MemberID: m.MemberID}}
		_, err := request.RequestWith(w.Context(), w.Client())
		fixture.Check(w.t, err)
	}
}

func ignoreTheFilesGroup(t *testing.T, u fixture.User) {
	w := newWorkshop(t, u, "application", false, "")
	w.fill(2)
	application := u.As([]string{"group.id=application"})
	for range 2 {
		application.Succeeds("console-consumer application --from-beginning -n 1", "0\n", "only with --group")
	}
	application.Succeeds("console-share-consumer application --timeout-ms 1", "only with --group")
	fixture.Lacks(t, u.Run("groups list"), "application")

	application.Succeeds("console-consumer application --from-beginning -n 1 -g application")
	checkCommitted(t, u, w.name, 1)
}

func hideAbortedRecords(t *testing.T, u fixture.User) {
	u.CreateTopic("aborted", 1)
	begin(u, "a", "aborted", "k=aborted")(kgo.TryAbort)
	awaitStable(u, "aborted", 2)
	u.Produce("aborted", "k=kept")

	const line = "console-consumer --topic aborted --from-beginning --max-messages 1"
	fixture.Equal(t, strings.Fields(u.Run(line)), "kept")
	fixture.Equal(t, strings.Fields(u.Run(line+" --isolation-level read_uncommitted")), "aborted")
	fixture.Equal(t, strings.Fields(real.Run(t, time.Minute, asScript(t, strings.Fields(line+" --bootstrap-server "+u.Bootstrap)))), "aborted")
}

// BenchmarkExec compares --exec true with a shell's loop. Run it with -benchtime 1x.
func BenchmarkExec(b *testing.B) {
	const jobs = 5000
	c := startWorkerCluster(b)
	measure := func(b *testing.B, cmd *exec.Cmd) {
		start := time.Now()
		real.Run(b, time.Hour, cmd)
		b.ReportMetric(jobs/time.Since(start).Seconds(), "jobs/s")
		b.ReportMetric(float64((cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()).Microseconds())/jobs, "cpu-µs/job")
	}

	b.Run("loop", func(b *testing.B) {
		for b.Loop() {
			measure(b, exec.Command("sh", "-c", fmt.Sprintf("for i in $(seq %d); do sh -c true; done", jobs)))
		}
	})
	for kind, isQueue := range map[string]bool{"group": false, "queue": true} {
		w := newWorkshop(b, c.User, kind, isQueue, "")
		b.Run(kind, func(b *testing.B) {
			for b.Loop() {
				w.fill(jobs)
				measure(b, w.worker("true", fmt.Sprint("-n ", jobs)))
			}
		})
	}
	b.Run("queue with jobs on one of three brokers", func(b *testing.B) {
		w := startSpreadQueue(b)
		for b.Loop() {
			w.fill(jobs)
			measure(b, w.worker("true", fmt.Sprint("-n ", jobs)))
		}
	})
}
