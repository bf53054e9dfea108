package history

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"

	"barnabas/internal/protocol/eventreq"
)

const (
	// maxPoints is about how many steps the figures of a response have. A day fits in minutes.
	maxPoints = 1500
	// maxFigureBytes bounds the figures of a response, which keeps the newest. Ordinary names take half of it.
	maxFigureBytes = 8 << 20
)

// stepOf returns a whole number of periods. It depends on the request alone, so that all brokers choose the same.
func (s *Service) stepOf(in eventreq.Request) int64 {
	span := min(max(in.Until-in.FiguresSince, 0), s.figures.maxAge.Milliseconds())
	return s.periodMs() * (1 + span/s.periodMs()/maxPoints)
}

// figureList sums the periods that a request selects into steps.
type figureList struct {
	viewer               *viewer
	in                   eventreq.Request
	period, step, idleMs int64

	steps map[int64]*eventreq.Figures
	idle  *eventreq.Figures // the last period, if it had no traffic
}

func (s *Service) collectFigures(out *eventreq.Response, v *viewer, in eventreq.Request, scan func(*journal, visitor) int64) {
	list := figureList{
		viewer: v, in: in, period: s.periodMs(), step: out.Step, idleMs: s.scaled(idleTime).Milliseconds(),
		steps: map[int64]*eventreq.Figures{},
	}
	s.mu.Lock()
	current, copied := keepLargest(s.mu.period), s.now()
	s.mu.Unlock()

	seen := map[int64]bool{} // no two periods end in one millisecond
	var f eventreq.Figures   // all lines share its maps
	scan(s.figures, func(at int64, body []byte) {
		// An earlier line may stand for idle periods in the range. A line is added after its period.
		inRange := at >= in.FiguresSince-list.idleMs && at-list.idleMs <= in.Until
		if !inRange || seen[at] || decodeFigures(body, &f) != nil {
			return
		}
		seen[at] = true
		if endedMeanwhile := f.Time == current.Time && at > copied; !endedMeanwhile {
			list.add(f)
		}
	})
	if current.Time != 0 {
		list.add(current)
	}

	var all []eventreq.Figures
	for _, at := range slices.Sorted(maps.Keys(list.steps)) {
		all = append(all, keepLargest(*list.steps[at]))
	}
	out.Figures = newestThatFit(all, maxFigureBytes)
	if len(out.Figures) < len(all) {
		out.Begins = max(out.Begins, all[len(all)-len(out.Figures)-1].Time+out.Step)
	}
}

// decodeFigures saves a quarter of the time by not scanning a string that has no escape, and no zeros from a power loss.
func decodeFigures(body []byte, f *eventreq.Figures) error {
	text, isOpened := bytes.CutPrefix(body, []byte(`"`))
	text, isClosed := bytes.CutSuffix(text, []byte(`"`))
	if isOpened && isClosed && bytes.IndexByte(text, '\\') < 0 && bytes.IndexByte(text, 0) < 0 {
		return f.UnmarshalText(text)
	}
	return json.Unmarshal(body, f)
}

// add takes the periods in order, and restores the idle ones that endPeriod has left out. It keeps no map of f.
func (l *figureList) add(f eventreq.Figures) {
	if l.idle != nil {
		end := min(f.Time, l.idle.Time+l.idleMs)
		for repeat := *l.idle; repeat.Time+l.period < end; {
			repeat.Time += l.period
			l.addPeriod(repeat)
		}
	}

	l.idle = nil
	if isIdle(f) {
		l.idle = &eventreq.Figures{Time: f.Time, Disk: f.Disk, Lag: maps.Clone(f.Lag)}
	}
	l.addPeriod(f)
}

func (l *figureList) addPeriod(f eventreq.Figures) {
	if f.Time < l.in.FiguresSince || f.Time > l.in.Until {
		return
	}
	if l.in.Topic != "" || l.in.Group != "" {
		maps.DeleteFunc(f.Topics, func(name string, _ eventreq.Traffic) bool { return l.in.Group != "" || name != l.in.Topic })
		maps.DeleteFunc(f.Lag, func(name string, _ int64) bool { return l.in.Topic != "" || name != l.in.Group })
	}
	l.viewer.hideInFigures(&f)

	at := f.Time - f.Time%l.step
	if l.steps[at] == nil {
		l.steps[at] = &eventreq.Figures{Time: at}
	}
	l.steps[at].Add(f)
}
