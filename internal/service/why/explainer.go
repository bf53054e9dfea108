// Package why tells an operator or a team what one broker knows to be wrong with a topic or a log directory.
// It only reads, and has no state.
package why

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/replica"
	"barnabas/internal/replica/delivery"
	"barnabas/internal/service/backdated"
	"barnabas/internal/storage"
	"barnabas/internal/sys/prose"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/tier"
)

// ZooKeeper is what this package uses of dynconfig.Store.
type ZooKeeper interface {
	Connected() bool
}

// Controller is this broker's own, active or not (*controller.Controller).
type Controller interface {
	IsActive() bool
	Why(ctx context.Context, topic string) ([]string, error)
}

// Options are the arguments of [New].
type Options struct {
	BrokerID   int32
	HasQuorum  bool // the voters take the place of a ZooKeeper ensemble
	ZooKeeper  ZooKeeper
	Controller Controller
	Replicas   *replica.Manager
	Storage    *storage.Manager
	Tier       *tier.Manager
	Delivery   *delivery.Manager
	Mixed      *backdated.MixedSegments
}

// Explainer is safe for concurrent use.
type Explainer struct {
	o Options
}

// New returns an Explainer.
func New(o Options) *Explainer { return &Explainer{o: o} }

// mostReasons bounds the response for a topic of many partitions.
const mostReasons = 1000

// Topic returns what this broker knows about a topic: as the active
// controller, as a leader, and from its own log directories.
func (e *Explainer) Topic(ctx context.Context, caller command.Caller, topic string) []string {
	r := reader{caller}
	reasons := []string{}
	switch {
	case e.o.ZooKeeper.Connected():
	case e.o.HasQuorum:
		reasons = append(reasons, fmt.Sprintf("Broker %d is not connected to the metadata quorum: its metadata may be stale. "+
			"Check that a majority of the voters runs; without one, leaders and ISRs cannot change.", e.o.BrokerID))
	default:
		reasons = append(reasons, fmt.Sprintf("Broker %d is not connected to ZooKeeper: its metadata may be stale. "+
			"Check that the ensemble is reachable and has a quorum; without one, leaders and ISRs cannot change.", e.o.BrokerID))
	}

	// These come early, so that the many partitions which they explain do not crowd them out.
	reasons = append(reasons, e.whyDisks(r, topic)...)
	reasons = append(reasons, e.whyNoSpaceIsFreed(topic)...)
	reasons = append(reasons, e.whyLargeSegments(topic)...)
	if e.o.Controller.IsActive() {
		said, err := e.o.Controller.Why(ctx, topic)
		if err != nil {
			said = []string{"The controller did not respond" + r.detail(": "+err.Error()) + "."}
		}
		reasons = append(reasons, said...)
	}

	if t := e.o.Replicas.Topic([]byte(topic)); t != nil {
		suspended, isFilling := "", false
		for index := range t.Len() {
			if p := t.Partition(int32(index)); p != nil {
				reasons = append(reasons, e.whyReplicas(p)...)
				reasons = append(reasons, e.whyDamage(r, p)...)
				reasons = append(reasons, e.whyCleanup(p)...)
				reasons = append(reasons, e.whyTier(r, p)...)
				isFilling = isFilling || p.View().Role == replica.Leader && p.WriteMode() != replica.Writable
				if log := p.Log(); log != nil {
					for _, reason := range e.o.Mixed.Why(log, t.ID()) {
						reasons = append(reasons, r.either(reason, backdated.HideClient(reason)))
					}
					suspended = log.Config().CleanupSuspended
				}
			}
		}
		if suspended != "" {
			reasons = append(reasons, fmt.Sprintf("Broker %d: retention and compaction are suspended%s.", e.o.BrokerID, r.detail(": "+strings.TrimSuffix(suspended, "."))))
		}

		// An operator learns that from the status of the link, which is closed to a team.
		if isFilling && r.Confined {
			reasons = append(reasons, fmt.Sprintf("Broker %d: the topic is read-only while a mirror link or a restore fills it.", e.o.BrokerID))
		}
	}

	reasons = append(reasons, e.whyTopicID(r, topic)...)
	reasons = append(reasons, e.whyDeadLetters(r, topic)...)

	if len(reasons) > mostReasons {
		reasons = append(reasons[:mostReasons], fmt.Sprintf("And %d more.", len(reasons)-mostReasons))
	}
	return reasons
}

// whyReplicas says of a partition that is led here which replicas are not in
// sync, and of one whose log is offline that it is.
func (e *Explainer) whyReplicas(p *replica.Partition) (reasons []string) {
	if e.o.Replicas.Lost(p.TopicPartition) {
		return []string{fmt.Sprintf("Partition %d: broker %d has lost records and declines to lead. Start the other replicas. "+
			"If the partition then stays offline, as it does beside Kafka brokers, elect one of them at the risk of losing records: "+
			"barnabas leader-election --bootstrap-server HOST:PORT --election-type unclean --topic %s --partition %d",
			p.Index, e.o.BrokerID, problem.Quote(p.Topic), p.Index)}
	}
	if p.View().Role == replica.Offline {
		return []string{fmt.Sprintf("Partition %d: the replica on broker %d is offline, its log directory has failed.", p.Index, e.o.BrokerID)}
	}
	w, leads := p.Why()
	if !leads {
		return nil
	}
	for _, l := range w.Lagging {
		reasons = append(reasons, fmt.Sprintf("Partition %d: replica %d is not in sync: %s.", p.Index, l.Replica, whyLagging(&l)))
	}
	if w.Rejected {
		reasons = append(reasons, fmt.Sprintf("Partition %d: acks=all is rejected: %d in sync %v, and min.insync.replicas requires %d.", p.Index, len(w.ISR), w.ISR, w.MinISR))
	}
	return reasons
}

func whyLagging(l *replica.Lagging) string {
	switch {
	case !l.Alive:
		return "its broker is not registered"
	case l.Behind < 0:
		return "its broker is registered, but has not fetched since the last leader change. If the leader is reachable from there, the cause is on that broker; see its log"
	case l.Joining:
		return "it has caught up, and an ISR expansion is in progress"
	case l.Throttled:
		return fmt.Sprintf("it is %d records behind, held back by leader.replication.throttled.rate", l.Behind)
	default:
		return fmt.Sprintf("it is %d records behind and last fetched %s ago", l.Behind, prose.Duration(l.Fetched.Round(time.Millisecond)))
	}
}

// whyDisks says which of this broker's log directories with the topic's logs
// take nothing more, and which have failed.
func (e *Explainer) whyDisks(r reader, topic string) (reasons []string) {
	for _, d := range e.o.Storage.Dirs() {
		if d.Err != nil {
			offline := r.either(fmt.Sprintf("log directory %s is offline: %v", d.Path, d.Err), "a log directory is offline")
			reasons = append(reasons, fmt.Sprintf("Broker %d: %s.", e.o.BrokerID, offline))
		}
	}

	full := e.o.Storage.FullDirs()
	if len(full) == 0 {
		return reasons
	}

	var led, followed []int32
	for _, l := range e.o.Storage.Logs() {
		tp := l.Partition()
		if tp.Topic != topic || !slices.Contains(full, l.Dir()) {
			continue
		}
		if p := e.o.Replicas.Partition(tp); p != nil && p.View().Role == replica.Leader {
			led = append(led, tp.Partition)
		} else {
			followed = append(followed, tp.Partition)
		}
	}
	slices.Sort(led)
	slices.Sort(followed)

	cause := fmt.Sprintf("Broker %d: the disk%s is almost full", e.o.BrokerID, r.detail(fmt.Sprintf(" of %v", full)))
	for _, dir := range full {
		if vfs.LacksInodes(dir) && len(led)+len(followed) > 0 {
			reasons = append(reasons, fmt.Sprintf("Broker %d: the disk%s has free bytes, but is out of inodes (df -i). "+
				"Remove other programs' files from it, or delete topics or segments.", e.o.BrokerID, r.detail(" of "+dir)))
		}
	}
	if len(led) > 0 {
		reasons = append(reasons, fmt.Sprintf("%s: partitions %v reject writes until disk space is freed.", cause, led))
	}
	if len(followed) > 0 {
		reasons = append(reasons, fmt.Sprintf("%s: its followers of partitions %v copy no records until disk space is freed.", cause, followed))
	}
	return reasons
}

func (e *Explainer) whyDeadLetters(r reader, topic string) (reasons []string) {
	for _, s := range e.o.Delivery.Stuck(topic) {
		reasons = append(reasons, fmt.Sprintf("Partition %d: %s cannot write the dead letters of %s%s.",
			s.Partition, r.shareGroup(s.Group), prose.Count(s.Records, "record"), r.detail(": "+s.Err.Error())))
	}
	return reasons
}
