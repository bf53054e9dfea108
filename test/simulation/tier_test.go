package simulation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/bucket/memory"
	"barnabas/internal/tier"
	"barnabas/internal/tier/catalog"
)

// Seeds from firstTierSeed on tier every topic but the compacted one. They have share consumers too.
const firstTierSeed = 3_000_000_000

var errStore = errors.New("injected failure")

//race:both divides its variants
func TestTieredTopics(t *testing.T) {
	s := readSettings(t)
	var total totals
	for i := range setting(t, "TIER_SEEDS", 2, strconv.Atoi) {
		if !inThisRun(i == 0) {
			continue
		}
		runSeed(t, s, firstTierSeed+1+i, &total)
	}
}

// remote is the object store. It is nil in other seeds.
type remote struct{ *memory.Store }

func newRemote(seed uint64) *remote {
	if seed < firstTierSeed {
		return nil
	}
	return &remote{memory.New()}
}

func (r *remote) store() bucket.Store {
	if r == nil {
		return nil
	}
	return r.Store
}

func (r *remote) configure(properties map[string]string) {
	if r != nil {
		maps.Copy(properties, map[string]string{
			"remote.log.storage.system.enable": "true", "remote.log.manager.task.interval.ms": "1000",
			"remote.log.delete.grace.ms": "15000", "log.set.aside.retention.ms": "-1",
		})
	}
}

// overrides returns the configuration of a user topic.
func (r *remote) overrides(topic string) map[string]string {
	overrides := maps.Clone(topicConfigs[topic])
	if r != nil && topic != compactedTopic {
		maps.Copy(overrides, map[string]string{
			"remote.storage.enable": "true", "local.retention.ms": "2500", "segment.ms": "1500",
		})
	}
	return overrides
}

// start injects the store's faults, and reads old records, until ctx ends.
func (r *remote) start(ctx context.Context, w *world, rng *random, actors *sync.WaitGroup) {
	if r == nil {
		return
	}
	c, faults := w.newClient(ctx, "historian", rng.fork()), rng.fork()
	actors.Go(func() {
		defer c.close()
		for c.idle(2 * time.Second) {
			p := w.tree.id(c.anyPartition(eventsTopic))
			if got := c.fetch(p, c.rng.Int64N(20), readUncommitted); got != nil {
				log, _ := decode(got.RecordBatches)
				w.ledger.observe(p, log)
			}
			w.checkLogStart(p, c.leader(p.TopicPartition), c.earliest(p.TopicPartition))
		}
	})
	actors.Go(func() {
		defer r.SetFaults(nil)
		for ok := true; ok; ok = wait(ctx, faults.between(time.Second, 12*time.Second)) {
			mode := pick(faults, "healthy", "healthy", "flaky", "flaky", "flaky", "slow", "down", "full")
			w.history.add("store", "the store is %s", mode)
			r.SetFaults(storeFaults(mode, faults.fork()))
		}
	})
}

func storeFaults(mode string, rng *random) func(memory.Op, string) memory.Fault {
	var mu sync.Mutex
	return func(op memory.Op, _ string) memory.Fault {
		mu.Lock()
		defer mu.Unlock()
		f := memory.Fault{Delay: rng.spread(time.Millisecond, 50*time.Millisecond)}
		long := rng.spread(50*time.Millisecond, 12*time.Second)
		switch {
		case mode == "down", mode == "full" && op == memory.Put:
			f.Err = errStore
		case mode == "slow":
			f.Delay = long
		case mode == "flaky" && rng.chance(0.2):
			f = pick(rng, memory.Fault{Err: errStore}, memory.Fault{Err: errStore, Applied: true}, memory.Fault{Delay: long},
				memory.Fault{Err: errStore, Late: long}, memory.Fault{Late: long}, memory.Fault{Repeat: true})
		}
		return f
	}
}

func remotePrefix(p partitionID) string { return fmt.Sprintf("%s/0/%d/", p.topicID, p.Partition) }

// catalog returns a partition's catalog, which is empty if there is none, and all its segments.
func (r *remote) catalog(p partitionID) (c catalog.Catalog, segments []catalog.Entry) {
	c, _ = catalog.Decode(r.Peek(remotePrefix(p) + catalog.Key))
	for _, page := range c.Pages {
		var listed []catalog.Entry
		_ = json.Unmarshal(r.Peek(remotePrefix(p)+page.Name+catalog.PageSuffix), &listed) // else they count as lost
		segments = append(segments, listed...)
	}
	return c, catalog.From(append(segments, c.Segments...), c.Start)
}

// complete returns a replica's log, preceded by what the store has before it.
func (r *remote) complete(p partitionID, local entries) (log entries) {
	if r == nil {
		return local
	}
	_, segments := r.catalog(p)
	for _, s := range segments {
		part, _ := decode(r.Peek(remotePrefix(p) + s.Name + catalog.LogSuffix))
		log = append(log, part.below(s.End)...)
	}
	if len(local) > 0 {
		log = log.below(local[0].offset)
	}
	return append(log, local...)
}

// setAside returns the records of the objects that a divergence has set aside.
func (r *remote) setAside(p partitionID) (log entries) {
	if r == nil {
		return nil
	}
	c, _ := r.catalog(p)
	for _, key := range r.keys(p, catalog.LogSuffix) {
		if name, _ := catalog.NameOf(path.Base(key)); c.IsSetAside(name) {
			part, _ := decode(r.Peek(key))
			log = append(log, part...)
		}
	}
	return log
}

func (r *remote) keys(p partitionID, suffix string) []string {
	return slices.DeleteFunc(r.Keys(), func(key string) bool {
		return !strings.HasPrefix(key, remotePrefix(p)) || !strings.HasSuffix(key, suffix)
	})
}

// waste describes the objects that no catalog explains, and the local records of eventsTopic, which
// must all move to the store.
func (r *remote) waste(w *world) (all []string) {
	if r == nil {
		return nil
	}
	explained := map[string]bool{"cluster": true, tier.HeartbeatKey: true}
	for _, p := range w.tree.partitions() {
		c, segments := r.catalog(p.partitionID)
		listed := slices.Concat(c.Pages, segments)
		for _, key := range r.keys(p.partitionID, "") {
			name, named := catalog.NameOf(path.Base(key))
			isListed := slices.ContainsFunc(listed, func(e catalog.Entry) bool { return e.Name == name })
			explained[key] = !named || isListed || c.IsSetAside(name)
		}
		var atomic bool // otherwise a transaction may hang, and keep its records local
		w.audit(func(a audit) { atomic = a.atomic(p.TopicPartition) })
		for _, id := range p.Replicas {
			if p.Topic == eventsTopic && atomic && len(w.localLog(id, p.partitionID)) > 0 {
				all = append(all, fmt.Sprintf("the local log of %v on broker %d", p, id))
			}
		}
	}
	for _, key := range r.Keys() {
		if !explained[key] {
			all = append(all, "the object "+key)
		}
	}
	return all
}

func (w *world) localLog(broker int32, p partitionID) entries {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.machines[broker-1].imageLocked().logLocked(p)
}
