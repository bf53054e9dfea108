package history

import (
	"math"
	"slices"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
)

const kib, mib, gib = 1 << 10, 1 << 20, 1 << 30

func realTime(d time.Duration) time.Duration { return d }

// writeRate returns a topic's bytes per second at a time.
type writeRate func(time.Duration) float64

func steadyRate(rate float64) writeRate { return func(time.Duration) float64 { return rate } }

func dailyCycle(at time.Duration) float64 {
	return 1000 * kib * (1 + 0.9*math.Sin(2*math.Pi*at.Hours()/24))
}

func nightlyLoad(at time.Duration) float64 {
	if at%day < time.Hour {
		return 10_000 * kib
	}
	return 0
}

// fromDayTen returns a rate that differs from the usual one for a while.
func fromDayTen(lasts time.Duration, rate, usual float64) writeRate {
	return func(at time.Duration) float64 {
		if 10*day <= at && at < 10*day+lasts {
			return rate
		}
		return usual
	}
}

// diskCase is a disk with six equal replicas of one topic, whose retention deletes whole segments of 1 GiB.
type diskCase struct {
	name   string
	rate   writeRate
	kept   time.Duration
	disk   int64
	adjust func(*config.Topic)
	// From day ten, the replicas are out of sync for catchesUp, or a link writes them for isCopiedFor.
	catchesUp, isCopiedFor time.Duration
}

// simulate runs 30 days, and returns the times of the first warning and of the full disk, or 0.
func (c diskCase) simulate() (warned, full time.Duration) {
	const step, replicas = time.Minute, 6
	topic := &config.Topic{Delete: true, RetentionMs: c.kept.Milliseconds(), RetentionBytes: -1, SegmentBytes: gib, SegmentMs: 7 * day.Milliseconds()}
	if c.adjust != nil {
		c.adjust(topic)
	}

	var now time.Duration
	isDuring := func(d time.Duration) bool { return 10*day <= now && now <= 10*day+d && d > 0 }
	f := newDiskForecast(realTime, func(wire.TopicPartition) bool { return isDuring(c.isCopiedFor) })
	var closedAt []time.Duration // of one replica's segments
	var active int64
	for now = step; now < 30*day; now += step {
		for active += int64(c.rate(now) * step.Seconds() / replicas); active >= gib; active -= gib {
			closedAt = append(closedAt, now)
		}
		for len(closedAt) > 0 && (now-closedAt[0] > c.kept || topic.RetentionBytes >= 0 && int64(len(closedAt)-1)*gib+active >= topic.RetentionBytes) {
			closedAt = closedAt[1:]
		}
		size := int64(len(closedAt))*gib + active
		if size*replicas >= c.disk {
			return warned, now
		}

		f.observe(func(yield func(logSample) bool) {
			for i := range int32(replicas) {
				tp := wire.TopicPartition{Topic: "clicks", Partition: i}
				yield(logSample{TopicPartition: tp, dir: "/data", size: size, config: topic, isInSync: !isDuring(c.catchesUp)})
			}
		}, now)
		if _, found := f.predict("/data", c.disk-size*replicas); found && warned == 0 {
			warned = now
		}
	}
	return warned, 0
}

func TestADiskThatWillNotFillRaisesNoWarningIn30Days(t *testing.T) {
	const week = 7 * day
	tiered := func(c *config.Topic) {
		c.RemoteStorage, c.LocalRetentionMs, c.LocalRetentionBytes, c.RetentionMs = true, c.RetentionMs, -1, -1
	}
	deadLetters := func(c *config.Topic) { c.DeadLetters, c.RetentionBytes = true, 10*gib }
	fastCopy := fromDayTen(time.Hour, 100_000*kib, 10*kib)
	for _, c := range []diskCase{
		{name: "steady at 85%", rate: steadyRate(1000 * kib), kept: week, disk: 685 * gib},
		{name: "steady at 85%, with a daily cycle", rate: dailyCycle, kept: week, disk: 685 * gib},
		{name: "steady at 85%, one day kept, with a daily cycle", rate: dailyCycle, kept: day, disk: 104 * gib},
		{name: "a nightly load that fits", rate: nightlyLoad, kept: week, disk: 330 * gib},
		{name: "a backfill of 5 min to 60%", rate: fromDayTen(5*time.Minute, 200_000*kib, 10*kib), kept: week, disk: 110 * gib},
		{name: "a backfill of 10 min to 60%", rate: fromDayTen(10*time.Minute, 100_000*kib, 10*kib), kept: week, disk: 110 * gib},
		{name: "a backfill of 1 h to 40%", rate: fastCopy, kept: week, disk: 900 * gib},
		{name: "a backfill of 4 h to 70%", rate: fromDayTen(4*time.Hour, 20_000*kib, 10*kib), kept: week, disk: 410 * gib},
		{name: "a backfill of 8 h to 50%", rate: fromDayTen(8*time.Hour, 10_000*kib, 10*kib), kept: week, disk: 570 * gib},
		{name: "a tiered topic that is kept forever", rate: steadyRate(1000 * kib), kept: day, disk: 104 * gib, adjust: tiered},
		{name: "dead letters within retention.bytes", rate: steadyRate(20_000 * kib), kept: week, disk: 80 * gib, adjust: deadLetters},
		{name: "a rebalance that copies replicas to 85%", rate: fastCopy, kept: week, disk: 420 * gib, catchesUp: time.Hour},
		{name: "a link's first copy to 85%", rate: fastCopy, kept: week, disk: 420 * gib, isCopiedFor: time.Hour},
	} {
		if warned, full := c.simulate(); warned != 0 || full != 0 {
			t.Errorf("%s: warned after %v and full after %v, want neither", c.name, warned, full)
		}
	}
}

func TestADiskThatFillsIsForecastInTime(t *testing.T) {
	const week = 7 * day
	for _, c := range []struct {
		diskCase
		ahead time.Duration
	}{
		{diskCase{name: "retention too long", rate: dailyCycle, kept: 30 * day, disk: 1000 * gib}, 6 * day},
		{diskCase{name: "a nightly load that does not fit", rate: nightlyLoad, kept: 30 * day, disk: 500 * gib}, 6 * day},
		{diskCase{name: "the rate doubles", rate: fromDayTen(30*day, 2000*kib, 1000*kib), kept: week, disk: 900 * gib}, day},
		{diskCase{name: "a flood of 40 times", rate: fromDayTen(30*day, 4000*kib, 100*kib), kept: week, disk: 100 * gib}, 55 * time.Minute},
		{diskCase{name: "a standby that is too small", rate: fromDayTen(30*day, 1000*kib, 0), kept: week, disk: 400 * gib, isCopiedFor: 30 * day}, day},
	} {
		if warned, full := c.simulate(); warned == 0 || full-warned < c.ahead {
			t.Errorf("%s: warned after %v and full after %v, want a warning %v ahead", c.name, warned, full, c.ahead)
		}
	}
}

// warnedChecks writes a topic for an hour, and returns the times of the checks that warn.
func warnedChecks(rate writeRate, free func(time.Duration) int64) (warned []time.Duration) {
	const step = 10 * time.Second
	f := newDiskForecast(realTime, func(wire.TopicPartition) bool { return false })
	log := logSample{dir: "/data", config: &config.Topic{}, isInSync: true}
	for now := step; now <= time.Hour; now += step {
		log.size += int64(rate(now) * step.Seconds())
		f.observe(slices.Values([]logSample{log}), now)
		if _, found := f.predict(log.dir, free(now)); found {
			warned = append(warned, now)
		}
	}
	return warned
}

func TestAFloodThatIsOverIsNotProjected(t *testing.T) {
	for _, usual := range []float64{0, 10 * kib} {
		for end := 30 * time.Minute; end < 35*time.Minute; end += 10 * time.Second {
			floodOf := func(lasts time.Duration) writeRate {
				return func(at time.Duration) float64 {
					if end-lasts < at && at <= end {
						return 100 * mib
					}
					return usual
				}
			}
			tight := func(time.Duration) int64 { return gib }
			if warned := warnedChecks(floodOf(20*time.Minute), tight); len(warned) == 0 || warned[len(warned)-1] != end {
				t.Errorf("a flood until %v: warned at %v, want the last warning at its end", end, warned)
			}
			if warned := warnedChecks(floodOf(9*time.Minute+50*time.Second), tight); len(warned) > 0 {
				t.Errorf("a backfill of under ten minutes until %v: warned at %v, want no warning", end, warned)
			}

			shrinks := func(at time.Duration) int64 {
				if at > end {
					return gib
				}
				return 1000 * gib
			}
			if warned := warnedChecks(floodOf(20*time.Minute), shrinks); len(warned) > 0 {
				t.Errorf("less space after a flood until %v: warned at %v, want no warning", end, warned)
			}
		}
	}
}

func TestAFloodInBurstsIsForecastWithoutABreak(t *testing.T) {
	for _, period := range []time.Duration{20 * time.Second, 70 * time.Second, 4 * time.Minute} {
		bursts := func(at time.Duration) float64 {
			if at%period == 0 {
				return 100 * mib
			}
			return 0
		}
		warned := warnedChecks(bursts, func(time.Duration) int64 { return gib })
		if want := 1 + 45*6; len(warned) != want {
			t.Errorf("a burst each %v: %d checks warned, want the %d from 15 minutes on", period, len(warned), want)
		}
	}
}

func TestTheRemedyOfAFillingDiskLimitsOnlyATopicThatMayLoseRecords(t *testing.T) {
	plain := config.Topic{Delete: true, RetentionBytes: -1, LocalRetentionBytes: -1, SegmentBytes: gib, MaxMessageBytes: mib}
	why := []string{"why", "--topic", "clicks"}
	for _, c := range []struct {
		name      string
		adjust    func(*config.Topic)
		want      []string
		losesData bool
	}{
		{"plain", func(*config.Topic) {}, []string{"configs", "set", "--topic", "clicks", "retention.bytes=100663296", "segment.bytes=25165824"}, true},
		{"tiered", func(c *config.Topic) { c.RemoteStorage, c.SegmentBytes = true, 8*mib },
			[]string{"configs", "set", "--topic", "clicks", "local.retention.bytes=100663296"}, false},
		{"compacted", func(c *config.Topic) { c.Compact = true }, why, false},
		{"of dead letters", func(c *config.Topic) { c.DeadLetters = true }, why, false},
		{"of Streams", func(c *config.Topic) { c.SetsCreateTime = true }, why, false},
	} {
		topic := plain
		c.adjust(&topic)
		remedy := limitTopic("clicks", &growth{size: 200 * mib, replicas: 2, config: &topic})
		if !slices.Equal(remedy.Command, c.want) || (remedy.Loss != "") != c.losesData {
			t.Errorf("%s: command = %q with the loss %q, want %q with a loss: %t", c.name, remedy.Command, remedy.Loss, c.want, c.losesData)
		}
	}
}
