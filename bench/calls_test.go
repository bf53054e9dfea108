//go:build bench

package bench

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// allCalls is the tracepoint of every system call. The others are named after their call.
const allCalls = "raw_syscalls:sys_enter"

var itemizedCalls = []string{"read", "write", "pread64", "pwrite64", "epoll_pwait", "futex", "nanosleep"}

// TestSystemCallsPerRecord counts the system calls of a leader and a follower while one producer waits
// for each record. The Go runtime's share depends on the rate: its threads go to sleep between rare records.
func TestSystemCallsPerRecord(t *testing.T) {
	if _, err := exec.LookPath("perf"); err != nil || os.Geteuid() != 0 {
		t.Skip("tracepoints need root and perf")
	}
	const topic = "calls"
	period := time.Duration(setting("BARNABAS_BENCH_SECONDS", 10)) * time.Second
	d := deploy(t, systemNamed("barnabas-quorum"), false)
	spread(d.Cluster, topic, 1)
	leader := dial(d.Cluster, 1, time.Minute)
	if leader == nil {
		t.Fatal("cannot connect to the leader")
	}
	defer leader.close()
	d.produceFor(leader, topic, 2*time.Second, 10*time.Millisecond) // past the first append and the short waits of a new fetcher

	idle := d.countCalls(func() { pause(period) })
	for _, interval := range []time.Duration{10 * time.Millisecond, 0} {
		var records float64
		busy := d.countCalls(func() { records = float64(d.produceFor(leader, topic, period, interval)) })
		for i, role := range []string{"leader", "follower"} {
			fmt.Printf("%5.0f records/s, %-8s %5.1f calls per record; without those of an idle broker %5.1f:", records/period.Seconds(),
				role, busy[i].calls[allCalls]/records, busy[i].beyond(idle[i], allCalls)/records)
			for _, name := range itemizedCalls {
				fmt.Printf(" %s %.1f", name, busy[i].beyond(idle[i], tracepoint(name))/records)
			}
			fmt.Println()
		}
	}
}

// produceFor sends one record at a time with acks=all, and returns how many it has sent.
func (d *deployment) produceFor(leader *rawConn, topic string, period, interval time.Duration) (records int) {
	request := kmsg.NewPtrProduceRequest()
	request.Version = 10
	request.Acks = -1
	request.TimeoutMillis = 30_000
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batchOf(100)}}}}
	for began := time.Now(); time.Since(began) < period; records++ {
		pause(time.Until(began.Add(time.Duration(records) * interval)))
		response, err := leader.do(request)
		fixture.Check(d.T(), err)
		fixture.Check(d.T(), kerr.ErrorForCode(response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode))
	}
	return records
}

func tracepoint(call string) string { return "syscalls:sys_enter_" + call }

// callCounts are the system calls of a process, by tracepoint.
type callCounts struct {
	calls  map[string]float64
	period time.Duration
}

// beyond returns the calls that an idle process would not have made in the same time.
func (c callCounts) beyond(idle callCounts, event string) float64 {
	return c.calls[event] - idle.calls[event]*c.period.Seconds()/idle.period.Seconds()
}

// countCalls returns the calls that brokers 1 and 2 make during work.
func (d *deployment) countCalls(work func()) []callCounts {
	stopLeader := d.startPerf(1)
	stopFollower := d.startPerf(2)
	work()
	return []callCounts{stopLeader(), stopFollower()}
}

// startPerf returns once perf counts a broker's calls. It counts for as long as its command runs, so
// that is cat: its echo shows the start, and the end of its input ends the count.
func (d *deployment) startPerf(id int32) (stop func() callCounts) {
	events := allCalls
	for _, name := range itemizedCalls {
		events += "," + tracepoint(name)
	}
	pid := strconv.Itoa(d.Node(int(id)).PID())
	perf := exec.CommandContext(d.T().Context(), "perf", "stat", "-x", ";", "-e", events, "-p", pid, "--", "cat")
	var report bytes.Buffer
	perf.Stderr = &report
	input, err := perf.StdinPipe()
	fixture.Check(d.T(), err)
	echo, err := perf.StdoutPipe()
	fixture.Check(d.T(), err)
	fixture.Check(d.T(), perf.Start())
	_, _ = io.WriteString(input, "\n") // if perf has failed, the echo is missing
	if _, err := io.ReadFull(echo, make([]byte, 1)); err != nil {
		exit := perf.Wait()
		d.T().Fatalf("perf: %v\n%s", exit, &report)
	}
	began := time.Now()
	return func() callCounts {
		counts := callCounts{calls: map[string]float64{}, period: time.Since(began)}
		fixture.Check(d.T(), input.Close())
		fixture.Check(d.T(), perf.Wait())
		for line := range strings.Lines(report.String()) {
			fields := strings.Split(line, ";") // count, unit, event and more; other lines are warnings
			if count, err := strconv.ParseFloat(fields[0], 64); err == nil && len(fields) > 2 {
				counts.calls[fields[2]] = count
			}
		}
		if len(counts.calls) != 1+len(itemizedCalls) {
			d.T().Fatalf("perf has not counted every event:\n%s", &report)
		}
		return counts
	}
}
