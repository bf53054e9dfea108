package balance

import (
	"math"
	"time"

	"barnabas/internal/protocol/wire"
)

// historyPeriod spans the daily and weekly cycles of applications. A History remembers one or two.
const historyPeriod = 8 * 24 * time.Hour

// History remembers how far partitions have risen and fallen. A broker knows only that a log
// varies by a segment, but one that is written in bursts varies by more. The zero value is ready to use.
type History struct {
	current, previous map[historyKey]sizeRange
	began             time.Time // of current
}

type historyKey struct {
	wire.TopicPartition
	id wire.UUID
}

// sizeRange is the sizes of a partition during a period.
type sizeRange struct {
	last, highest int64
	lowest        int64 // of those that it fell to, so that growth is not taken for a cycle
}

// Observe records the sizes of a snapshot.
func (h *History) Observe(now time.Time, c *Cluster) {
	if h.current == nil || now.Sub(h.began) >= historyPeriod {
		h.previous = h.current
		h.current = map[historyKey]sizeRange{}
		h.began = now
	}

	for i := range c.Partitions {
		p := &c.Partitions[i]
		key := historyKey{p.TopicPartition, p.TopicID}
		r, known := h.current[key]
		negligible := !known && p.Size <= smallReplica
		if negligible || p.Log(p.Leader, false) == nil {
			continue
		}

		if !known {
			r.lowest = math.MaxInt64
		}
		if p.Size < r.last {
			r.lowest = min(r.lowest, p.Size)
		}
		r.highest = max(r.highest, p.Size)
		r.last = p.Size
		h.current[key] = r
	}
}

// Apply raises Transient and Rise of a snapshot's partitions to what has been observed.
func (h *History) Apply(c *Cluster) {
	for _, period := range []map[historyKey]sizeRange{h.previous, h.current} {
		for i := range c.Partitions {
			p := &c.Partitions[i]
			if r, known := period[historyKey{p.TopicPartition, p.TopicID}]; known {
				p.Transient = max(p.Transient, p.Size-r.lowest)
				p.Rise = max(p.Rise, r.highest-p.Size)
			}
		}
	}
}
