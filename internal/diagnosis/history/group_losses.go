package history

import (
	"cmp"
	"maps"
	"time"
)

// loss is the records that one check has found lost. The topic is "" if it is one of a share group's several.
type loss struct {
	group, topic string
	records      int64
}

// lossTotal is all that a group has lost in a topic, until lossTime has passed without a loss. Only the group's
// coordinator changes it, and all brokers keep a copy.
type lossTotal struct {
	Group   string `json:"group"`
	Topic   string `json:"topic,omitempty"`
	Records int64  `json:"records"` // 0 once the group is deleted, so that no older copy brings the loss back
	// ChangedMs is by the cluster's clock. The copy with the highest one counts.
	ChangedMs int64 `json:"changed"`
	// IsRecalled means that it comes from a journal, and that no coordinator has since seen the group. It may have been deleted.
	IsRecalled bool `json:"recalled,omitempty"`

	changedAt time.Duration // ChangedMs by the forecast's clock
}

// addLoss adds a loss to the earlier ones of its group and topic.
func (f *groupForecast) addLoss(l loss) {
	f.setTotal(l.group, l.topic, f.losses[l.group][l.topic].Records+l.records)
}

func (f *groupForecast) setTotal(group, topic string, records int64) {
	changedMs := max(f.wallMs, f.losses[group][topic].ChangedMs+1) // the clock may have been set back
	f.storeTotal(lossTotal{Group: group, Topic: topic, Records: records, ChangedMs: changedMs, changedAt: f.now})
}

func (f *groupForecast) storeTotal(t lossTotal) {
	if f.losses[t.Group] == nil {
		f.losses[t.Group] = map[string]lossTotal{}
	}
	f.losses[t.Group][t.Topic] = t
}

// adoptTotal takes a copy from another broker or from the journal, if it is newer.
func (f *groupForecast) adoptTotal(t lossTotal) {
	own := f.losses[t.Group][t.Topic]
	order := cmp.Or(cmp.Compare(t.ChangedMs, own.ChangedMs), cmp.Compare(t.Records, own.Records))
	if order == 0 && !t.IsRecalled {
		own.IsRecalled = false
		f.storeTotal(own)
	}

	t.changedAt = f.timeOf(t.ChangedMs)
	if order > 0 && f.isWithin(lossTime, t.changedAt) {
		f.storeTotal(t)
	}
}

// timeOf converts a past time of the cluster's clock.
func (f *groupForecast) timeOf(ms int64) time.Duration {
	return f.now - time.Duration(max(0, f.wallMs-ms))*time.Millisecond
}

// reviewLosses confirms the losses of the groups that the latest check has sampled, and ends those of deleted groups.
// wasSearched reports whether that check would have sampled a group if it existed.
func (f *groupForecast) reviewLosses(wasSearched func(group string) bool) {
	for id, topics := range f.losses {
		g := f.groups[id]
		for topic, t := range topics {
			switch {
			case g != nil && g.sampledAt == f.now:
				t.IsRecalled = false
				topics[topic] = t
			case t.Records > 0 && wasSearched(id):
				f.setTotal(id, topic, 0)
			}
		}
	}
}

func (f *groupForecast) expireLosses() {
	maps.DeleteFunc(f.losses, func(_ string, topics map[string]lossTotal) bool {
		maps.DeleteFunc(topics, func(_ string, t lossTotal) bool { return !f.isWithin(lossTime, t.changedAt) })
		return len(topics) == 0
	})
}
