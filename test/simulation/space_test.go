package simulation

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/storage/manifest"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The space invariant: each file on a serving broker is explained by a topic's settings
// or by a documented allowance, or is gone within recoveryTimeout.

// allowances match the names of what is kept for an operator, see docs/operate.
var allowances = []string{"set-aside.*.records", "*.cut", "*.stray-*"}

// temporaries match the names of what a broker must remove by itself.
var temporaries = []string{"*.deleted", "*.cleaned", "*.swap", "*-delete", "*-future"}

func matches(name string, patterns ...string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { ok, _ := path.Match(pattern, name); return ok })
}

// checkSpace waits until everything is gone that is due for removal now.
func (w *world) checkSpace() {
	began := time.Now()
	left := w.waste()
	for len(left) > 0 {
		if time.Since(began) > recoveryTimeout {
			w.history.violate(space, "%s is still there after %v", left[0], recoveryTimeout)
			return
		}
		wait(w.ctx, max(time.Second, time.Since(began)/4))
		now := w.waste()
		left = slices.DeleteFunc(left, func(what string) bool { return !slices.Contains(now, what) })
	}
}

// waste describes what the serving brokers store against the settings.
func (w *world) waste() (all []string) {
	all = append(w.remote.waste(w), w.unappliedRemovals()...)
	assigned := map[string]partition{}
	for _, p := range w.tree.partitions() {
		assigned[p.String()] = p
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.machines {
		for _, dir := range m.dirs {
			list, _ := m.disk.ReadDir(dir)
			for _, f := range list {
				var found []string
				switch p, ok := assigned[f.Name()]; {
				case matches(f.Name(), allowances...):
				case matches(f.Name(), temporaries...):
					found = []string{"a temporary directory"}
				case !f.IsDir():
				case !ok:
					if m.missedDeletionLocked(path.Join(dir, f.Name())) {
						found = []string{"a replica of a deleted topic"}
					}
				case slices.Contains(p.Replicas, int32(m.host)):
					found = m.wasteInLocked(path.Join(dir, f.Name()), p)
				}
				for _, what := range found {
					all = append(all, fmt.Sprintf("%s on %s: %s", path.Join(dir, f.Name()), m.name, what))
				}
			}
		}
	}
	return all
}

// missedDeletionLocked reports whether a directory has the records of a replica that was
// assigned when its topic was deleted. Other leftover logs are kept for the operator.
func (m *machine) missedDeletionLocked(dir string) bool {
	_, id, _ := strings.Cut(string(m.readLocked(path.Join(dir, "partition.metadata"))), "topic_id: ")
	last, known := m.w.assignments.Load(strings.TrimSpace(id))
	return known && !m.restored && slices.Contains(last.(znode.Assignment).Replicas, int32(m.host)) && len(m.filesLocked(dir, "*.log")) > 0
}

func (m *machine) wasteInLocked(dir string, p partition) (found []string) {
	for _, name := range m.filesLocked(dir, temporaries...) {
		if !manifest.IsMarker(path.Base(name)) { // a journal
			found = append(found, path.Base(name))
		}
	}
	stored, _ := znode.DecodeConfig(m.w.tree.data(znode.TopicConfig(p.Topic).Path()))
	for key, value := range stored {
		if slices.ContainsFunc(invalidConfigs, func(c [2]string) bool { return c[0] == key && c[1] == value }) {
			return found // cleanup may be suspended
		}
	}
	l := m.w.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	policies := l.policies[p.Topic]
	if p.Topic != expiringTopic || policies[len(policies)-1].retention < 0 {
		return found
	}
	for _, name := range m.filesLocked(dir, "*.log") {
		log, _ := decode(m.readLocked(name))
		fresh := func(e entry) bool {
			return time.Since(l.messages[e.id-1].timestamp) <= policies[len(policies)-1].retention
		}
		if len(log) > 0 && !slices.ContainsFunc(log, fresh) {
			found = append(found, "the expired segment "+strings.TrimSuffix(path.Base(name), ".log"))
		} else {
			break // segments expire in order
		}
	}
	return found
}

func TestDeletedTopicStaysDeletedAfterPowerLoss(t *testing.T) {
	onIdleCluster(t, 1, func(c *client) error {
		w := c.w
		for _, m := range w.machines {
			w.must(m.disk.SyncAll("/"))
		}
		request := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 2000, TopicNames: []string{scratchTopic}}
		if r := call[*kmsg.DeleteTopicsResponse](c, w.tree.controller(), request); r == nil || r.Topics[0].ErrorCode != 0 {
			return fmt.Errorf("deleting the topic: %+v", r)
		}
		w.mu.Lock()
		for _, m := range w.machines {
			m.powerOffLocked(time.Second)
			m.damageLocked(m.disk.CrashClone(vfs.LoseUnsynced, nil))
		}
		w.mu.Unlock()
		c.verify()
		return nil
	})
}
