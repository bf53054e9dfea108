package events

import (
	"slices"
	"testing"
	"time"

	"barnabas/internal/protocol/eventreq"
)

// writing gives a broker figures of the topic clicks, from a minute of the night on. Each rate is a minute's, in KiB/s.
func writing(p *part, first int, rates ...int64) {
	for i, rate := range rates {
		traffic := eventreq.Traffic{In: rate << 10 * 60, Records: rate * 60, User: "User:loader"}
		p.Figures = append(p.Figures, eventreq.Figures{Time: at(60 * (first + i)), Topics: map[string]eventreq.Traffic{"clicks": traffic}, Disk: 10 + i})
	}
}

func TestAJumpIsFoundInTheSumOfAllBrokers(t *testing.T) {
	parts := responses(600)
	writing(&parts[0], 0, 50, 50, 50, 50, 1000, 1100, 50)
	writing(&parts[1], 0, 50, 50, 50, 50, 1000, 1100, 50)
	h := assemble(parts, Query{Since: night})

	expectTexts(t, h.Events,
		"writes to clicks rose from 100.0 KiB/s to 2.1 MiB/s (2,200 records/s) for 2 min, 246.1 MiB in all; the largest writer was loader")
	want := []string{
		"Highest writes: clicks 2.1 MiB/s on Jan 31 01:05, most by loader.",
		"Fullest disks: node 1 16% on Jan 31 01:06; node 2 16% on Jan 31 01:06.",
	}
	if got := h.Peaks.Describe(time.Local); !slices.Equal(got, want) {
		t.Errorf("peaks = %q, want %q", got, want)
	}
	if got := h.Figures[0].Missing; !slices.Equal(got, []int32{3}) {
		t.Errorf("brokers without figures = %v, want [3]", got)
	}
}

func TestRepeatedJumpsAreOneLineWithTheHighestRate(t *testing.T) {
	parts := responses(600)
	writing(&parts[0], 0, 0, 0, 0, 4096, 0, 1024, 0)
	expectTexts(t, Condense(assemble(parts, Query{Since: night}).Events, time.Local),
		"writes to clicks rose from 0 B/s to 4.0 MiB/s (4,096 records/s) for 2 min, 300.0 MiB in all; "+
			"the largest writer was loader (the total of 2 times, the last at 01:05:00)")
}

func TestWhatIsNoJump(t *testing.T) {
	for name, prepare := range map[string]func(parts []part){
		"a leader that has moved": func(parts []part) {
			writing(&parts[0], 0, 900, 900, 900, 900, 0, 0)
			writing(&parts[1], 0, 0, 0, 0, 0, 900, 900)
		},
		"a leader that has moved from a broker that is down": func(parts []part) {
			parts[0] = missingPart(1, GapDown, "down")
			writing(&parts[1], 0, 0, 0, 0, 0, 900, 900)
		},
		"a leader whose history begins with its upgrade": func(parts []part) {
			writing(&parts[0], 4, 900, 900, 900, 900, 900)
			writing(&parts[1], 0, 0, 0, 0, 0, 0, 0, 0, 0, 0)
		},
		"a small topic":        func(parts []part) { writing(&parts[0], 0, 1, 1, 1, 1, 255) },
		"less than five times": func(parts []part) { writing(&parts[0], 0, 500, 500, 500, 500, 2499) },
	} {
		t.Run(name, func(t *testing.T) {
			parts := responses(600)
			prepare(parts)
			expectTexts(t, assemble(parts, Query{Since: night}).Events)
		})
	}
}

func TestLoadThatStaysIsOneJump(t *testing.T) {
	parts := responses(60 * 400)
	writing(&parts[0], 0, slices.Concat(slices.Repeat([]int64{0}, 100), slices.Repeat([]int64{1024}, 300))...)
	expectTexts(t, assemble(parts, Query{Since: night}).Events,
		"writes to clicks rose from 0 B/s to 1.0 MiB/s (1,024 records/s) for at least 1 h, 3.5 GiB in all; the largest writer was loader")
}
