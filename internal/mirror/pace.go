package mirror

import (
	"context"
	"maps"
	"slices"
	"time"

	"barnabas/internal/mirror/plan"
)

// Kafka reports no changes of topics, groups or configs, so a link must read them all again. It
// reads a large source less often, which keeps the cost of an idle link near 20 KB a second.

const (
	// idleItemsPerSecond is the rate at which an idle link reads partitions and group offsets.
	idleItemsPerSecond = 120
	maxIdleInterval    = time.Minute

	// The configs of a topic or group take about 1.3 KB, so this delay for each costs 0.3 GB a day.
	configDelay       = 400 * time.Millisecond
	maxConfigInterval = 10 * time.Minute
)

func idleInterval(partitions, offsets int) time.Duration {
	return min(time.Duration(partitions+offsets)*time.Second/idleItemsPerSecond, maxIdleInterval)
}

func configInterval(resources int) time.Duration {
	return min(time.Duration(resources)*configDelay, maxConfigInterval)
}

// sameProgress reports whether two sets of reports have the same partitions, with the same End, Deletable and
// Copying.
func sameProgress(a, b plan.Reports) bool {
	return maps.EqualFunc(a, b, func(a, b plan.Report) bool {
		return a.End == b.End && a.Deletable == b.Deletable && a.Copying == b.Copying
	})
}

// idleAfter reports whether a sync has found the same group offsets and progress as the one before, has had no
// failure, and has left no offset, deletion or cut to wait for.
func (f *findings) idleAfter(before *findings) bool {
	pending := len(f.failures) > 0 || !f.offsets.queue.Current() || len(f.reports.Deletable()) > 0
	sameOffsets := maps.Equal(f.offsets.queue.Latest, before.offsets.queue.Latest)
	return !pending && !f.awaitsCut() && sameOffsets && sameProgress(f.reports, before.reports)
}

// awaitsCut reports whether a consistent link has records in awaited topics beyond its last safe cut. It is false
// until a cut has been read. A cut's ends include open transactions, so those do not keep it waiting.
func (f *findings) awaitsCut() bool {
	if f.offsets.cuts.latest == nil {
		return false
	}
	for tp, r := range f.reports {
		if _, awaited := f.awaited[tp.Topic]; awaited && r.End > f.offsets.queue.Safe.Ends[tp] {
			return true
		}
	}
	return false
}

// resting reports whether the next sync can wait. New records or an operator's change end the wait.
func (r *runner) resting(ctx context.Context) bool {
	f := r.findings.Load()
	if !time.Now().Before(f.idleUntil) || r.manager.state().Zxid != f.zxid {
		return false
	}
	return sameProgress(f.reports, r.manager.reports(ctx, reportRequest{LinkID: r.link.ID})) && r.sameCut(ctx, f)
}

// sameCut reports whether the source's latest cut has the content that the last sync saw. It is true for a link
// that is not consistent. No leader here would notice a new topic, partition or commit, and the response is small
// unless there is one.
func (r *runner) sameCut(ctx context.Context, f *findings) bool {
	known := f.offsets.cuts.latest
	if known == nil {
		return !r.link.FollowsCuts()
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	source, _ := r.source() // the sync has opened it
	next, err := askForCut(ctx, source, known)
	return err == nil && next.Content == known.Content
}

// sourceConfigs has the topic configs that were read at or after a time. It is immutable.
type sourceConfigs struct {
	byTopic map[string]SourceConfigs
	since   time.Time
}

// readConfigs puts the source's topic configs into f.configs. It reuses earlier readings for configInterval,
// but always reads the configs of a topic that has yet to be created here.
func (r *runner) readConfigs(ctx context.Context, source Source, f *findings) error {
	old := f.configs
	if time.Since(old.since) >= configInterval(len(f.topics)) {
		old = sourceConfigs{since: time.Now()}
	}
	f.configs = sourceConfigs{byTopic: map[string]SourceConfigs{}, since: old.since}
	current := r.manager.state()
	var unread []string
	for _, name := range slices.Sorted(maps.Keys(f.topics)) {
		configs, known := old.byTopic[name]
		if known && r.manager.partitionCount(name, current.Topics[name]) > 0 {
			f.configs.byTopic[name] = configs
		} else {
			unread = append(unread, name)
		}
	}
	if len(unread) == 0 {
		return nil
	}
	read, err := source.Configs(ctx, unread)
	maps.Copy(f.configs.byTopic, read)
	return err
}
