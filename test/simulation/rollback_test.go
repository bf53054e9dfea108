package simulation

import (
	"context"
	"fmt"
	"path"
	"sync"
	"testing"
	"time"

	"barnabas/internal/sys/vfs"
)

// All brokers are killed under load, and the first to return has lost records without a sign.
// Unlike the stale-disk fault, this excuses no loss: the ISRs were full.
//
//race:both divides its variants
func TestUnnoticedRollbackLosesNothing(t *testing.T) {
	for seed := range uint64(8) {
		if !inThisRun(seed == 0) {
			continue
		}
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			onIdleCluster(t, seed, func(c *client) error {
				w, rng := c.w, newRandom(seed)
				victim := w.machines[pick(rng, w.tree.partitions()...).Leader-1]
				w.mu.Lock()
				backup := victim.imageLocked().disk
				w.mu.Unlock()
				for _, p := range w.tree.partitions() {
					if p.Topic == eventsTopic && !c.eventually(func() error { return c.writable(p.TopicPartition) }) {
						return fmt.Errorf("%v is not writable", p)
					}
				}

				ctx, cancel := context.WithTimeout(w.ctx, 25*time.Second)
				defer cancel()
				var clients sync.WaitGroup
				for i, run := range []func(*client){idempotentProducer(eventsTopic), idempotentProducer(eventsTopic), transactionalProducer, groupMember} {
					actor := w.newClient(ctx, fmt.Sprint("client", i), rng.fork())
					clients.Go(func() {
						defer actor.close()
						run(actor)
					})
				}
				wait(ctx, rng.between(0, 3*time.Second))
				w.killAllAndRollBack(victim, backup, func() time.Duration { return rng.between(time.Second, 15*time.Second) })
				clients.Wait()
				c.verify()
				return nil
			})
		})
	}
}

// killAllAndRollBack restores a machine's disk within its latest generation, and starts it first.
func (w *world) killAllAndRollBack(victim *machine, backup *vfs.Mem, othersDown func() time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.history.add("fault", "kill -9 all brokers and restore %s", victim.name)
	for _, m := range w.machines {
		if m == victim {
			m.process.exitLocked(time.Second)
		} else {
			m.process.exitLocked(othersDown())
		}
	}
	current := victim.imageLocked().disk
	for _, dir := range victim.dirs {
		file := path.Join(dir, ".barnabas_generation")
		if data, err := vfs.ReadFile(current, file, 64); err == nil {
			w.must(vfs.WriteFile(backup, file, data, 0o644))
		}
	}
	victim.damageLocked(backup)
}
