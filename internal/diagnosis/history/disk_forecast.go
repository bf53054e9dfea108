package history

import (
	"iter"
	"maps"
	"math"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
)

// windows is for how many windows in a row a topic must have grown. The slowest counts, so a burst is no trend.
const windows = 3

// outlooks look further ahead the longer a growth has lasted.
var outlooks = [...]struct {
	window, horizon time.Duration
	// A link or a restore copies a backlog as fast as it can, and then stops.
	countsCopies bool
	// A compacted topic grows until the cleaner's turn.
	countsCompacted bool
}{
	{window: 5 * time.Minute, horizon: time.Hour},
	{window: 8 * time.Hour, horizon: 2 * day, countsCopies: true}, // shorter windows take a daily cycle for a trend
	{window: day, horizon: 7 * day, countsCopies: true, countsCompacted: true},
}

// diskForecast decides when a log directory will be full. It has no clock and does no I/O.
type diskForecast struct {
	scaled  func(time.Duration) time.Duration
	isCopy  func(wire.TopicPartition) bool // whether a link or a restore writes a partition
	checks  int64
	logs    map[wire.TopicPartition]watchedLog
	topics  map[topicInDir]*growth
	checked time.Duration // the time of the latest check
	// marked has the times at which the last windows ended, by a monotonic clock, the oldest first.
	marked [len(outlooks)][windows + 1]time.Duration
}

// logSample is a replica's log in one check.
type logSample struct {
	wire.TopicPartition
	dir      string
	size     int64
	config   *config.Topic
	isInSync bool
}

// watchedLog is the size of a log in the latest check that found it in sync.
type watchedLog struct{ size, check int64 }

type topicInDir struct{ dir, topic string }

// totals sum the changes of a topic's size: all, the increases alone, and those by a link or a restore.
type totals struct{ net, written, copied int64 }

// growth is the history of a topic in a directory.
type growth struct {
	totals
	marks  [len(outlooks)][windows + 1]totals // at the times of diskForecast.marked
	pauses [len(outlooks)]pauses

	// These are of the latest check.
	check          int64
	size, replicas int64
	config         *config.Topic
	writtenBefore  int64
}

// pauses are the times in which a topic got far less than in an outlook's last window. Without them, the rate of
// a flood that is over would be projected until the next window ends.
type pauses struct {
	present time.Duration
	// longest is of those that have ended in this window, and longestBefore in the last.
	longest, longestBefore time.Duration
}

// add takes the time between two checks.
func (p *pauses) add(elapsed time.Duration, isPaused bool) {
	if isPaused {
		p.present += elapsed
		return
	}
	p.present, p.longest = 0, max(p.longest, p.present)
}

// isUnusual reports whether the writes seem to have ended. A topic that is written in bursts has paused before.
func (p *pauses) isUnusual(window time.Duration) bool {
	return p.present > max(window/60, 2*p.longest, 2*p.longestBefore)
}

// filling is a forecast that a directory will be full.
type filling struct {
	fullIn time.Duration
	topic  string // which gains most until then
	growth *growth
	rate   float64 // of that topic, in bytes per second
}

func newDiskForecast(scaled func(time.Duration) time.Duration, isCopy func(wire.TopicPartition) bool) *diskForecast {
	return &diskForecast{scaled: scaled, isCopy: isCopy, logs: map[wire.TopicPartition]watchedLog{}, topics: map[topicInDir]*growth{}}
}

// observe takes all logs at a time.
func (f *diskForecast) observe(logs iter.Seq[logSample], now time.Duration) {
	f.checks++
	for l := range logs {
		f.observeLog(l)
	}
	maps.DeleteFunc(f.logs, func(_ wire.TopicPartition, l watchedLog) bool { return l.check != f.checks })
	maps.DeleteFunc(f.topics, func(_ topicInDir, g *growth) bool { return g.check != f.checks })
	for _, g := range f.topics {
		f.observePauses(g, now-f.checked)
	}
	f.checked = now

	// Checks are not punctual, and a window that missed one by a moment would last until the next.
	early := f.scaled(10*time.Second) / 2
	for i, o := range outlooks {
		if now-f.marked[i][windows] < f.scaled(o.window)-early {
			continue
		}
		push(&f.marked[i], now)
		for _, g := range f.topics {
			push(&g.marks[i], g.totals)
			g.pauses[i] = pauses{present: g.pauses[i].present, longestBefore: g.pauses[i].longest}
		}
	}
}

func (f *diskForecast) observePauses(g *growth, elapsed time.Duration) {
	const pausedBelow = 0.25 // of the last window's rate; a backfill ends in a topic's usual writes, not in none
	for i := range outlooks {
		written, window := g.marks[i][windows].written-g.marks[i][windows-1].written, f.marked[i][windows]-f.marked[i][windows-1]
		least := pausedBelow * float64(written) * float64(elapsed) / float64(max(window, 1))
		g.pauses[i].add(elapsed, float64(g.written-g.writtenBefore) <= least)
	}
}

func push[T any](marks *[windows + 1]T, newest T) {
	copy(marks[:], marks[1:])
	marks[windows] = newest
}

func (f *diskForecast) observeLog(l logSample) {
	key := topicInDir{l.dir, l.Topic}
	g := f.topics[key]
	if g == nil {
		g = &growth{}
		f.topics[key] = g
	}
	if g.check != f.checks {
		g.check, g.size, g.replicas, g.config = f.checks, 0, 0, l.config
		g.writtenBefore = g.written
	}
	g.size += l.size
	g.replicas++

	// A replica that is being added, or catches up, grows faster than its topic and then stops.
	if !l.isInSync {
		return
	}
	if before, isKnown := f.logs[l.TopicPartition]; isKnown && l.size != before.size {
		g.net += l.size - before.size
		g.written += max(0, l.size-before.size)
		if f.isCopy(l.TopicPartition) {
			g.copied += l.size - before.size
		}
	}
	f.logs[l.TopicPartition] = watchedLog{size: l.size, check: f.checks}
}

// curve is how a topic is expected to grow: at a rate in bytes per second, until retention stops it after room bytes.
type curve struct {
	topic      string
	growth     *growth
	rate, room float64
}

// predict returns when a directory's topics will have used its free bytes, by the shortest outlook that sees it.
func (f *diskForecast) predict(dir string, free int64) (_ filling, found bool) {
	const steps = 100
	for i, o := range outlooks {
		curves := f.curves(dir, i)
		for step := 1; step <= steps && len(curves) > 0; step++ {
			soonest := filling{fullIn: f.scaled(o.horizon) / steps * time.Duration(step)}
			var sum, most float64
			for _, c := range curves {
				gained := min(c.rate*soonest.fullIn.Seconds(), c.room)
				sum += gained
				if gained > most || gained == most && c.topic < soonest.topic {
					most, soonest.topic, soonest.growth, soonest.rate = gained, c.topic, c.growth, c.rate
				}
			}
			if sum >= float64(free) {
				return soonest, true
			}
		}
	}
	return filling{}, false
}

// curves returns those of a directory's topics that keep growing in an outlook.
func (f *diskForecast) curves(dir string, outlook int) (curves []curve) {
	o := outlooks[outlook]
	for key, g := range f.topics {
		if key.dir != dir || g.config.Compact && !o.countsCompacted {
			continue
		}
		rate, writes := slowestRates(&g.marks[outlook], &f.marked[outlook], o.countsCopies)
		if rate == 0 || g.pauses[outlook].isUnusual(f.scaled(o.window)) {
			continue
		}
		if room := g.limit(writes) - float64(g.size); room > 0 {
			curves = append(curves, curve{key.topic, g, rate, room})
		}
	}
	return curves
}

// slowestRates returns the lowest net growth and the lowest writes of the last windows, in bytes per second.
// Both are 0 unless the topic has grown in each window.
func slowestRates(marks *[windows + 1]totals, times *[windows + 1]time.Duration, countsCopies bool) (net, writes float64) {
	net, writes = math.Inf(1), math.Inf(1)
	for i := range windows {
		gained, seconds := marks[i+1].net-marks[i].net, (times[i+1] - times[i]).Seconds()
		if !countsCopies {
			gained -= marks[i+1].copied - marks[i].copied
		}
		if gained <= 0 {
			return 0, 0
		}
		net = min(net, float64(gained)/seconds)
		writes = min(writes, float64(marks[i+1].written-marks[i].written)/seconds)
	}
	return net, writes
}

// limit returns the size at which retention holds a topic that gets a number of bytes per second.
func (g *growth) limit(writes float64) float64 {
	c, replicas := g.config, float64(g.replicas)
	keptMs, keptBytes := localRetention(c)
	limit := math.Inf(1)

	// Retention deletes whole segments, so a replica holds up to one more than retention.bytes.
	if keptBytes >= 0 {
		segment := int64(c.SegmentBytes)
		if c.RollByRetention {
			segment = min(segment, c.EarlyRollBytes())
		}
		limit = replicas * (float64(keptBytes) + float64(segment))
	}

	// On average, half of a replica's oldest segment is beyond retention.ms.
	if keptMs >= 0 {
		kept := writes * float64(keptMs) / 1000
		segments := min(replicas*float64(c.SegmentBytes), writes*float64(c.SegmentMs)/1000)
		if c.RollByRetention {
			segments = min(segments, max(kept, replicas*config.MinEarlyRoll))
		}
		limit = min(limit, kept+segments/2)
	}
	return limit
}
