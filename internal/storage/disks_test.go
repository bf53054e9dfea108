package storage

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
	"barnabas/test/support/race"
)

// disks is a partition on a broker of three log dirs, each on a disk that may fail now
// and then, or be away from one start to the next.
type disks struct {
	t     *testing.T
	rng   *rand.Rand
	mem   *vfs.Mem
	clock *clock
	m     *Manager
	away  string // this one is not there
	flaky string // this one fails now and then
	boots int
	epoch int32
	id    wire.UUID
	sent  int
	acked []rec
	maybe map[string]bool // values that may be there
	trace []string

	hooking sync.Mutex // Open and Close work on several logs at once
}

var threeDirs = []string{"/a", "/b", "/c"}

// What is done at random with a log and its disks loses no record that was acknowledged,
// brings none back that went, and keeps the broker from no start.
func TestALogOnDisksThatComeAndGo(t *testing.T) {
	rng := seed(t)
	for range race.Sample(40, 8) {
		d := &disks{t: t, rng: rng, mem: vfs.NewMem(), clock: newClock(), id: wire.UUID{1}, maybe: map[string]bool{}}
		d.start()
		for range 150 {
			d.step()
		}
		_ = d.m.Close()
	}
}

func (d *disks) say(what ...any) { d.trace = append(d.trace, fmt.Sprintln(what...)) }

func (d *disks) fatal(what ...any) {
	d.t.Helper()
	d.t.Fatalf("%safter the steps:\n%s", fmt.Sprintln(what...), strings.Join(d.trace, ""))
}

func (d *disks) hook(op vfs.Op, name string, size int) error {
	d.hooking.Lock()
	defer d.hooking.Unlock()
	dir := name[:min(len(name), len("/a"))]
	if dir != d.away {
		if dir != d.flaky || d.rng.IntN(25) > 0 {
			return nil
		}
		d.say("fails:", op, name)
	}
	if op == vfs.OpWrite && size > 1 {
		return &vfs.ShortWrite{Written: d.rng.IntN(size), Err: syscall.EIO}
	}
	return syscall.EIO
}

// log returns the log if it can be used.
func (d *disks) log() *Log {
	l, ok := d.m.Log(tp0)
	if !ok || l.Err() != nil {
		return nil
	}
	return l
}

func (d *disks) start() {
	o := options(d.t, vfs.NewFaulty(d.mem, d.hook), d.clock)
	o.Dirs, o.BootID = threeDirs, fmt.Sprint("boot ", d.boots)
	o.Topic = func(string) *config.Topic {
		return topicConfig(d.t, "segment.bytes", "1000", "index.interval.bytes", "200", "retention.ms", "-1")
	}
	var err error
	if d.m, err = Open(o); err != nil {
		d.fatal("the broker does not start:", err)
	}
	d.epoch++
	whole := true
	for _, dir := range d.m.Dirs() {
		whole = whole && dir.Err == nil
	}
	l, found := d.m.Log(tp0)
	if found && l.TopicID() != d.id && !l.TopicID().IsZero() && l.Err() == nil { // a power loss brought it back
		_, err := d.m.SetAside(tp0, d.id, time.Now().Add(time.Hour))
		found = false
		d.say("an older topic's log, set aside:", err)
	}
	switch {
	case !found && !whole:
		return // as package replica does
	case !found && len(d.acked) > 0:
		d.fatal("there is no log")
	}
	d.create()
	d.check()
}

func (d *disks) create() {
	_, err := d.m.Create(tp0, d.id, nil)
	d.say("created or there:", err)
}

// check reads the log, on disks that do not fail meanwhile.
func (d *disks) check() {
	defer func(flaky string) { d.flaky = flaky }(d.flaky)
	d.flaky = ""
	l := d.log()
	if l == nil {
		return
	}
	n := 0
	for _, r := range readAll(d.t, l, l.StartOffset(), l.EndOffset(), 1<<20) {
		if n < len(d.acked) && r == d.acked[n] {
			n++
		} else if !d.maybe[r.value] {
			d.fatal("nobody sent", r, "in", l.Dir())
		}
	}
	if n < len(d.acked) {
		d.fatal("lost", d.acked[n], "in", l.Dir(), "from", l.StartOffset(), "to", l.EndOffset())
	}
}

func (d *disks) send(l *Log) {
	d.sent++
	v := fmt.Sprint("v", d.sent)
	d.maybe[v] = true
	info, err := l.Append(AppendRequest{Records: plain(d.t, 1, 1000, v), LogAppendTime: -1, LeaderEpoch: d.epoch})
	if err == nil && l.Flush() == nil {
		l.SetHighWatermark(info.LastOffset + 1)
		d.acked = append(d.acked, rec{info.FirstOffset, 1000, v, "k"})
	}
}

func (d *disks) step() {
	l, quiet := d.log(), d.flaky == "" && d.away == ""
	switch x := d.rng.IntN(40); {
	case x < 3:
		d.restart()
	case x < 5:
		d.flaky = append(threeDirs, "", "")[d.rng.IntN(5)]
	case x < 10:
		d.m.Tick(d.clock.advance(7 * time.Second))
	case l == nil:
	case x < 26:
		d.send(l)
	case x < 30:
		to := threeDirs[d.rng.IntN(3)]
		d.say("move from", l.Dir(), "to", to, d.m.Move(tp0, to))
	case x < 36:
		if mv := d.m.moveOf(tp0); mv != nil {
			_, _, err := mv.step()
			d.say("copied a piece:", err)
		}
	case x < 38 && quiet && len(d.acked) > 0:
		i := d.rng.IntN(len(d.acked))
		d.say("truncated to", d.acked[i].offset, l.TruncateTo(d.acked[i].offset))
		d.acked = d.acked[:i]
		d.epoch++
	case x == 39 && quiet:
		d.say("deleted:", d.m.Delete(tp0))
		d.id[0]++
		d.acked, d.maybe = nil, map[string]bool{}
		d.create()
	}
}

func (d *disks) restart() {
	how, clean := vfs.Crash(d.rng.IntN(3)), d.rng.IntN(3) == 0
	var after *vfs.Mem
	if clean {
		how = vfs.KillProcess
		_ = d.m.Close()
		after = d.mem.CrashClone(how, d.rng)
	} else {
		after = d.mem.CrashClone(how, d.rng)
		_ = d.m.Close()
	}
	d.mem = after
	if how != vfs.KillProcess {
		d.boots++
	}
	d.away = append(threeDirs, "", "", "")[d.rng.IntN(6)]
	d.say("stopped cleanly:", clean, "lost:", how, "away:", d.away, "flaky:", d.flaky)
	d.start()
}
