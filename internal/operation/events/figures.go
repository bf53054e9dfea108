package events

import (
	"cmp"
	"maps"
	"slices"

	"barnabas/internal/protocol/eventreq"
)

// Period has the figures of all brokers for History.StepMs from Time on.
type Period struct {
	Time int64 `json:"time"`
	// Topics has the totals of each broker's busiest topics. The name "" is the sum of the others.
	Topics map[string]eventreq.Traffic `json:"topics"`
	Lag    map[string]int64            `json:"lag"`   // the highest of each group that lagged most, in records
	Disks  map[int32]int               `json:"disks"` // each broker's fullest, in percent
	// Missing are the brokers that have no figures for it, so that its sums may be too low.
	Missing []int32 `json:"missing,omitempty"`
}

// figures is the sum of all parts.
type figures struct {
	periods []Period // in order of time
	step    int64
	now     int64
	// lacksBroker means that some broker has returned no figures, although it may have had traffic.
	lacksBroker bool
	// beginnings are the times of each broker's first period.
	beginnings []int64
}

func sumFigures(parts []part) figures {
	var f figures
	sums := map[int64]*eventreq.Figures{}
	disks := map[int64]map[int32]int{} // also says which brokers have each period
	for _, p := range parts {
		f.step, f.now = max(f.step, p.Step), max(f.now, p.Now)
		f.lacksBroker = f.lacksBroker || p.missing != nil || p.Error != ""
		if len(p.Figures) > 0 {
			f.beginnings = append(f.beginnings, p.Figures[0].Time)
		}

		for _, own := range p.Figures {
			if sums[own.Time] == nil {
				sums[own.Time], disks[own.Time] = &eventreq.Figures{}, map[int32]int{}
			}
			sums[own.Time].Add(own)
			disks[own.Time][p.node] = own.Disk
		}
	}

	for _, at := range slices.Sorted(maps.Keys(sums)) {
		period := Period{Time: at, Topics: sums[at].Topics, Lag: sums[at].Lag, Disks: disks[at]}
		for _, p := range parts {
			if _, has := period.Disks[p.node]; !has {
				period.Missing = append(period.Missing, p.node)
			}
		}
		// A team's insider gets 0 for every disk.
		maps.DeleteFunc(period.Disks, func(_ int32, percent int) bool { return percent == 0 })
		f.periods = append(f.periods, period)
	}
	return f
}

// since returns the periods that end after a time.
func (f figures) since(at int64) []Period {
	first := slices.IndexFunc(f.periods, func(p Period) bool { return p.Time+f.step > at })
	if first < 0 {
		return []Period{}
	}
	return f.periods[first:]
}

// Peaks has the highest figure of each topic, group and broker. Each list begins with its highest.
type Peaks struct {
	Writes []Peak `json:"writes"` // of topics, in bytes per second
	Lags   []Peak `json:"lags"`   // of groups, in records
	Disks  []Peak `json:"disks"`  // of brokers, in percent
}

// Peak is the highest figure of one name, and the beginning of the period that had it.
type Peak struct {
	Name  string `json:"name"`
	Value int64  `json:"value"`
	Time  int64  `json:"time"`
	// User and Client are a topic's largest writer in that period.
	User   string `json:"user,omitempty"`
	Client string `json:"client_id,omitempty"`
}

func peaksOf(periods []Period, step int64) Peaks {
	writes, lags, disks := highest{}, highest{}, highest{}
	for _, p := range periods {
		for topic, t := range p.Topics {
			if topic != "" {
				writes.add(Peak{Name: topic, Value: perSecond(t.In, step), Time: p.Time, User: t.User, Client: t.Client})
			}
		}
		for group, lag := range p.Lag {
			lags.add(Peak{Name: group, Value: lag, Time: p.Time})
		}
		for node, percent := range p.Disks {
			disks.add(Peak{Name: brokerResource(node).Name, Value: int64(percent), Time: p.Time})
		}
	}
	return Peaks{Writes: writes.sorted(), Lags: lags.sorted(), Disks: disks.sorted()}
}

// highest keeps the first of the highest peaks of each name.
type highest map[string]Peak

func (h highest) add(p Peak) {
	if p.Value > h[p.Name].Value {
		h[p.Name] = p
	}
}

func (h highest) sorted() []Peak {
	peaks := slices.AppendSeq([]Peak{}, maps.Values(h))
	slices.SortFunc(peaks, func(a, b Peak) int { return cmp.Or(cmp.Compare(b.Value, a.Value), cmp.Compare(a.Name, b.Name)) })
	return peaks
}

func perSecond(total, stepMs int64) int64 { return total * 1000 / max(stepMs, 1) }
