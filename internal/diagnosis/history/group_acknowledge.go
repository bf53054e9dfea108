package history

import (
	"context"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/wire"
)

// acknowledgement asks the measuring goroutine to end a group's losses.
type acknowledgement struct {
	group   string
	records chan int64 // has room for the response
}

func (s *Service) serveAcknowledge(ctx context.Context, in eventreq.AcknowledgeRequest) (records int64, err error) {
	// A second writer of the group's totals could replace a loss that it has not yet copied.
	if leads, _ := s.o.Forecast.Coordinates(in.Group); !leads {
		return 0, wire.NotCoordinator
	}

	a := acknowledgement{group: in.Group, records: make(chan int64, 1)}
	select {
	case s.acknowledgements <- a:
		return <-a.records, nil
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// sleep serves acknowledgements for a while. It reports false if ctx has ended.
func (w *groupWatch) sleep(ctx context.Context, d time.Duration) bool {
	for over := time.After(d); ; {
		select {
		case a := <-w.acknowledgements:
			w.acknowledge(a)
		case <-over:
			return ctx.Err() == nil
		case <-ctx.Done():
			return false
		}
	}
}

// acknowledge does no I/O, so its caller need not wait long.
func (w *groupWatch) acknowledge(a acknowledgement) {
	w.forecast.setTime(time.Since(w.began), w.now())
	records := w.endLosses(a.group)
	w.publish()
	a.records <- records
}

// endLosses ends a group's warnings of losses, also for the time after a restart. It returns their records.
func (w *groupWatch) endLosses(group string) (records int64) {
	for topic, t := range w.forecast.losses[group] {
		if t.Records == 0 {
			continue
		}
		records += t.Records
		w.forecast.setTotal(group, topic, 0)

		end := newEntry(eventreq.Event{Resource: groupResource(group), Topics: []string{topic}})
		end.TotalTime = w.forecast.losses[group][topic].ChangedMs
		w.store(end)
	}
	return records
}
