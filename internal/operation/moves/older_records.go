package moves

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/operation"
)

// checkKeepsOlderRecords rejects a plan that removes a follower of a leader that lacks older records. A new
// replica copies from the leader, so the follower may have the only copy. status is nil under a Kafka controller.
func checkKeepsOlderRecords(ctx context.Context, client mover.Client, c *balance.Cluster, status *mover.Status, plan *balance.Plan) error {
	byLeader := map[int32][]balance.Move{}
	for _, move := range plan.Moves {
		if p := c.Partition(move.TopicPartition()); removesFollower(c, p, move) {
			byLeader[p.Leader] = append(byLeader[p.Leader], move)
		}
	}

	// All at once, so that several hung leaders cost one timeout.
	errs := make([]error, len(byLeader))
	var asked sync.WaitGroup
	for i, leader := range slices.Sorted(maps.Keys(byLeader)) {
		asked.Go(func() { errs[i] = checkLeader(ctx, client, status, leader, byLeader[leader]) })
	}
	asked.Wait()

	return cmp.Or(ctx.Err(), cmp.Or(errs...))
}

// removesFollower reports whether a move removes a follower that can be in sync. One that is online
// counts even outside the ISR, which it may have joined since the snapshot.
func removesFollower(c *balance.Cluster, p *balance.Partition, move balance.Move) bool {
	return slices.ContainsFunc(balance.Without(move.From, move.To), func(id int32) bool {
		online := c.Alive(id) && !slices.Contains(p.Offline, id)
		return id != p.Leader && (online || slices.Contains(p.ISR, id))
	})
}

// checkLeader asks one leader about the moves that remove its followers.
func checkLeader(ctx context.Context, client mover.Client, status *mover.Status, leader int32, moves []balance.Move) error {
	warnings, responded := survey.LackedRecords(ctx, client.Kafka, leader)
	for _, w := range warnings {
		if slices.ContainsFunc(moves, func(move balance.Move) bool { return concernsMove(w, move) }) {
			return operation.Errorf("%s, and the plan may remove their only copy; nothing was changed. "+
				"To keep them, first let one of those brokers lead, and rebuild the other replicas: "+
				"see docs/recover/offline-partition.md#if-the-leader-lacks-older-records. "+
				"If they are not needed, delete them with delete-records, or add %s:%s to warnings.silenced",
				w.Cause, w.Code, w.Resource.Name)
		}
	}

	// A suspect may never respond, and the moves may be the way to get rid of it.
	if responded || isSuspect(status, leader) {
		return nil
	}
	return operation.Errorf("broker %d leads %s, but did not respond to the check for records that only its followers hold; "+
		"nothing was changed. Try again, and restart that broker if this persists", leader, moves[0].TopicPartition())
}

// concernsMove reports whether a warning can be about the partition of a move. Its resource is the topic, and
// only its text has the partition. If a release words that differently, it counts for the whole topic.
func concernsMove(warning survey.Finding, move balance.Move) bool {
	if warning.Resource.Name != move.Topic {
		return false
	}

	var partition int32
	_, rest, _ := strings.Cut(warning.Cause, " leads "+move.Topic+"-")
	_, err := fmt.Sscanf(rest, "%d from offset", &partition)
	return err != nil || partition == move.Partition
}

// isSuspect reports whether the controller's failure detection suspects a broker.
func isSuspect(status *mover.Status, broker int32) bool {
	prefix := fmt.Sprintf("broker %d is suspect", broker)
	return status != nil && slices.ContainsFunc(status.Problems, func(text string) bool { return strings.HasPrefix(text, prefix) })
}
