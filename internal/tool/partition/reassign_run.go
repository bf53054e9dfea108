package partition

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/cluster/mover"
	"barnabas/internal/operation"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The configs that throttle moves.
var (
	brokerThrottles = []string{"leader.replication.throttled.rate", "follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second"}
	topicThrottles  = []string{"leader.replication.throttled.replicas", "follower.replication.throttled.replicas"}
)

// active returns the reassignments in progress for the partitions of moves, or all if
// there are no moves.
func active(c *cli.Call, k *kgo.Client, moves []move) ([]topics.Reassignment, error) {
	query := topics.ReassignmentQuery{Timeout: cli.RequestTimeout}
	for _, m := range moves {
		query.Partitions.Add(m.Topic, m.Partition)
	}

	going, err := topics.ListReassignments(c.Context, k, query)
	return going.Sorted(), err
}

func listMoves(c *cli.Call, k *kgo.Client) error {
	found, err := active(c, k, nil)
	if err != nil {
		return err
	}
	if c.JSON {
		list := []map[string]any{}
		for _, r := range found {
			list = append(list, map[string]any{"topic": r.Topic, "partition": r.Partition, "replicas": r.Replicas, "adding": r.AddingReplicas, "removing": r.RemovingReplicas})
		}
		return c.PrintJSON(map[string]any{"reassignments": list})
	}
	if len(found) == 0 {
		fmt.Fprintln(c.Out, "No partition reassignments found.")
		return nil
	}
	fmt.Fprintln(c.Out, "Current partition reassignments:")
	for _, r := range found {
		fmt.Fprintf(c.Out, "%s-%d: replicas: %s.", r.Topic, r.Partition, cli.JoinInts(r.Replicas, ","))
		if len(r.AddingReplicas) > 0 {
			fmt.Fprintf(c.Out, " adding: %s.", cli.JoinInts(r.AddingReplicas, ","))
		}
		if len(r.RemovingReplicas) > 0 {
			fmt.Fprintf(c.Out, " removing: %s.", cli.JoinInts(r.RemovingReplicas, ","))
		}
		fmt.Fprintln(c.Out)
	}
	return nil
}

// checkMoves returns where the partitions are now, and the ids of the brokers.
func checkMoves(c *cli.Call, admin *kadm.Client, moves []move) (current []move, brokers []int32, err error) {
	var topics []string
	for _, m := range moves {
		topics = append(topics, m.Topic)
	}
	slices.Sort(topics)
	meta, err := admin.Metadata(c.Context, slices.Compact(topics)...)
	if err != nil {
		return nil, nil, err
	}
	brokers = meta.Brokers.NodeIDs()
	for _, m := range moves {
		p, ok := meta.Topics[m.Topic].Partitions[m.Partition]
		if ok {
			current = append(current, move{Topic: m.Topic, Partition: m.Partition, Replicas: p.Replicas})
		}
	}
	return current, brokers, nil
}

func executeMoves(c *cli.Call, admin *kadm.Client, k *kgo.Client) error {
	moves, err := readPlan(c, c.Args.Text("reassignment-json-file"))
	if err != nil {
		return err
	}
	current, brokers, err := checkMoves(c, admin, moves)
	if err != nil {
		return err
	}

	going, err := active(c, k, nil)
	if err != nil {
		return err
	}
	if len(going) > 0 && !c.Args.Has("additional") {
		return byName(c,
			bare("Cannot execute because there is an existing partition assignment.  Use --additional to override this and create a new partition assignment in addition to the existing one. The --additional flag can also be used to change the throttle by resubmitting the current reassignment."),
			cli.Errorf("A reassignment of %s is in progress. Wait for it, or add --additional to start this plan beside it.", cli.Counted(len(going), "partition")))
	}

	for _, m := range moves {
		for _, r := range m.Replicas {
			if !slices.Contains(brokers, r) {
				return cli.Errorf(byName(c, "Unknown broker id %d", "The plan names broker %d, which is down or does not exist."), r)
			}
		}
	}

	found := map[string]bool{}
	for _, m := range current {
		found[m.Topic] = true
	}
	for _, m := range moves {
		if !found[m.Topic] {
			return topicNotFound(c, m.Topic)
		}
	}

	if c.Args.Has("disallow-replication-factor-change") {
		if err := checkReplicaCounts(moves, current, going); err != nil {
			return err
		}
	}

	if c.DryRun() {
		return previewMoves(c, moves, current)
	}

	sortMoves(current)
	if !c.JSON {
		fmt.Fprintf(c.Out, "Current partition replica assignment\n\n%s\n\nSave this to use as the --reassignment-json-file option during rollback\n", planText(current))
	}

	// The throttles are set first, because a move that started before them would copy at full speed.
	if err := throttle(c, admin, moves, current, going); err != nil {
		return err
	}
	if err := startMoves(c, admin, moves); err != nil {
		return err
	}

	if s, _ := (mover.Client{Kafka: k}).Status(c.Context); s != nil && s.Auto { // the moves have started either way
		fmt.Fprintln(c.Err, "Warning: automatic balancing is on, and undoes moves that leave the cluster uneven. "+
			"To empty a broker, use barnabas decommission. balance.auto.enable=false turns it off.")
	}
	if c.Args.Has("wait") {
		return awaitMoves(c, admin, k, moves)
	}
	return nil
}

// checkReplicaCounts rejects a plan that changes a replication factor. That of a moving partition is its target's.
func checkReplicaCounts(moves, current []move, going []topics.Reassignment) error {
	counts := map[string]int{}
	for _, m := range current {
		counts[m.String()] = len(m.Replicas)
	}
	for _, r := range going {
		counts[fmt.Sprintf("%s-%d", r.Topic, r.Partition)] = len(r.Replicas) - len(r.RemovingReplicas)
	}

	for _, m := range moves {
		if count, exists := counts[m.String()]; exists && count != len(m.Replicas) {
			return cli.Errorf("The plan changes the replication factor of %s from %d to %d, so nothing was started.", m, count, len(m.Replicas))
		}
	}
	return nil
}

func startMoves(c *cli.Call, admin *kadm.Client, moves []move) error {
	var req kadm.AlterPartitionAssignmentsReq
	for _, m := range moves {
		req.Assign(m.Topic, m.Partition, m.Replicas)
	}
	done, err := admin.AlterPartitionAssignments(c.Context, req)
	if err != nil {
		return err
	}
	var names, failed []string
	for _, r := range done.Sorted() {
		if r.Err != nil {
			failed = append(failed, fmt.Sprintf("%s-%d: %s", r.Topic, r.Partition, cli.ErrorText(operation.WithMessage(r.Err, r.ErrMessage))))
		} else {
			names = append(names, fmt.Sprintf("%s-%d", r.Topic, r.Partition))
		}
	}
	if failed != nil {
		return bare("Error reassigning partition(s):\n%s", strings.Join(failed, "\n"))
	}
	if !c.JSON {
		fmt.Fprintf(c.Out, "Successfully started partition reassignment%s for %s\n", map[bool]string{true: "s"}[len(names) > 1], strings.Join(names, ","))
	}
	err = moveDirs(c, admin, dirMoves(moves))
	if err == nil && c.JSON && !c.Args.Has("wait") { // with --wait, the document is the final state
		err = c.PrintJSON(map[string]any{"started": names})
	}
	return err
}

// throttle sets the leader and follower throttles for the moves and for the
// reassignments already in progress.
func throttle(c *cli.Call, admin *kadm.Client, moves, current []move, going []topics.Reassignment) error {
	rate, _, err := c.Args.Integer("throttle", 64)
	if err != nil {
		return err
	}
	dirs, _, err := c.Args.Integer("replica-alter-log-dirs-throttle", 64)
	if err != nil || rate < 0 && dirs < 0 {
		return err
	}

	involved := map[int32]bool{}
	leaders, followers := map[string][]string{}, map[string][]string{}
	before := map[string][]int32{}
	for _, m := range current {
		before[m.String()] = m.Replicas
	}
	planned := map[string]bool{}
	for _, m := range moves {
		planned[m.String()] = true
	}

	all := slices.Clone(moves)
	for _, r := range going { // what it sets replaces their throttled replicas
		m := move{Topic: r.Topic, Partition: r.Partition, Replicas: r.AddingReplicas}
		before[m.String()] = slices.DeleteFunc(r.Replicas, func(id int32) bool { return slices.Contains(r.AddingReplicas, id) })
		if !planned[m.String()] {
			all = append(all, m)
		}
	}

	for _, m := range all {
		for _, r := range before[m.String()] {
			involved[r] = true
			leaders[m.Topic] = append(leaders[m.Topic], fmt.Sprintf("%d:%d", m.Partition, r))
		}
		for _, r := range m.Replicas {
			involved[r] = true
			if !slices.Contains(before[m.String()], r) {
				followers[m.Topic] = append(followers[m.Topic], fmt.Sprintf("%d:%d", m.Partition, r))
			}
		}
	}
	for _, lists := range []map[string][]string{leaders, followers} {
		for topic := range lists { // as in a TreeSet of Java
			slices.Sort(lists[topic])
		}
	}

	if rate >= 0 {
		for _, topic := range cli.SortedKeys(leaders) {
			configs := []kadm.AlterConfig{
				{Op: kadm.SetConfig, Name: topicThrottles[0], Value: throttleList(c, topic, "leader", leaders[topic])},
				{Op: kadm.SetConfig, Name: topicThrottles[1], Value: throttleList(c, topic, "follower", followers[topic])},
			}
			if err := altered(admin.AlterTopicConfigs(c.Context, configs, topic)); err != nil {
				return err
			}
		}
	}

	copying := map[int32]bool{}
	for _, d := range dirMoves(moves) {
		copying[d.broker] = true
	}
	err = setRate(c, admin, involved, rate, brokerThrottles[:2])
	if err == nil {
		err = setRate(c, admin, copying, dirs, brokerThrottles[2:])
	}
	if err != nil || c.JSON {
		return err
	}

	if !c.Args.Has("wait") { // which removes the throttle itself
		fmt.Fprintln(c.Out, "Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is removed.")
	}
	if rate >= 0 {
		fmt.Fprintf(c.Out, "The inter-broker throttle limit was set to %d B/s\n", rate)
	}
	if dirs >= 0 {
		fmt.Fprintf(c.Out, "The replica-alter-dir throttle limit was set to %d B/s\n", dirs)
	}
	return nil
}

// throttleList returns the value of a topic's throttled replicas. A list that no request can carry becomes "*".
// That delays only replicas that are out of sync, like a list, and clearThrottles removes either.
func throttleList(c *cli.Call, topic, side string, replicas []string) *string {
	list := strings.Join(replicas, ",")
	if len(list) <= wire.MaxString {
		return &list
	}

	fmt.Fprintf(c.Err, "Warning: the %d throttled %ss of %s do not fit into a config, so the throttle covers all of its partitions. "+
		"Writes to those that do not move count against the rate too.\n", len(replicas), side, topic)
	return new("*")
}

// setRate sets a throttle of brokers, unless it is negative.
func setRate(c *cli.Call, admin *kadm.Client, brokers map[int32]bool, rate int64, keys []string) error {
	if rate < 0 || len(brokers) == 0 { // an empty list would set the cluster default
		return nil
	}
	var changes []kadm.AlterConfig
	for _, k := range keys {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: k, Value: new(strconv.FormatInt(rate, 10))})
	}
	return altered(admin.AlterBrokerConfigs(c.Context, changes, slices.Sorted(maps.Keys(brokers))...))
}

func altered(done kadm.AlterConfigsResponses, err error) error {
	if err != nil {
		return err
	}
	for _, r := range done {
		if r.Err != nil {
			return operation.WithMessage(r.Err, r.ErrMessage)
		}
	}
	return nil
}

// clearThrottles removes what throttle set, on all brokers and the topics of
// moves.
func clearThrottles(c *cli.Call, admin *kadm.Client, moves []move, brokers []int32) error {
	if c.DryRun() {
		c.Would(clearThrottlesStep)
		return nil
	}
	if !c.JSON {
		fmt.Fprintf(c.Out, "Clearing broker-level throttles on broker%s %s\n", map[bool]string{true: "s"}[len(brokers) > 1], cli.JoinInts(brokers, ","))
	}
	drop := func(keys []string) (list []kadm.AlterConfig) {
		for _, k := range keys {
			list = append(list, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: k})
		}
		return list
	}
	if err := altered(admin.AlterBrokerConfigs(c.Context, drop(brokerThrottles), brokers...)); err != nil {
		return err
	}
	topics := map[string]bool{}
	for _, m := range moves {
		topics[m.Topic] = true
	}
	names := cli.SortedKeys(topics)
	if !c.JSON {
		fmt.Fprintf(c.Out, "Clearing topic-level throttles on topic%s %s\n", map[bool]string{true: "s"}[len(names) > 1], strings.Join(names, ","))
	}
	return altered(admin.AlterTopicConfigs(c.Context, drop(topicThrottles), names...))
}

func verifyMoves(c *cli.Call, admin *kadm.Client, k *kgo.Client) error {
	moves, err := readPlan(c, c.Args.Text("reassignment-json-file"))
	if err != nil {
		return err
	}
	_, err = reportMoves(c, admin, k, moves)
	return err
}

// reportMoves prints the state of each move, and removes the throttles if no
// reassignment of any plan is in progress. It returns the number of partitions that do
// not match the plan.
func reportMoves(c *cli.Call, admin *kadm.Client, k *kgo.Client, moves []move) (elsewhere int, err error) {
	going, err := active(c, k, nil)
	if err != nil {
		return 0, err
	}
	moving := map[string]bool{}
	for _, r := range going {
		moving[fmt.Sprintf("%s-%d", r.Topic, r.Partition)] = true
	}

	current, brokers, err := checkMoves(c, admin, moves)
	if err != nil {
		return 0, err
	}
	now := map[string][]int32{}
	for _, m := range current {
		now[m.String()] = m.Replicas
	}

	sortMoves(moves)
	states := map[string]string{}
	if !c.JSON {
		fmt.Fprintln(c.Out, "Status of partition reassignment:")
	}
	for _, m := range moves {
		var line, state string
		switch {
		case moving[m.String()]:
			state, line = "moving", fmt.Sprintf("Reassignment of partition %s is still in progress.", m)
		case slices.Equal(now[m.String()], m.Replicas):
			state, line = "done", fmt.Sprintf("Reassignment of partition %s is completed.", m)
		default:
			elsewhere++
			state, line = "different", fmt.Sprintf("There is no active reassignment of partition %s, but replica set is %s rather than %s.", m, cli.JoinInts(now[m.String()], ","), cli.JoinInts(m.Replicas, ","))
		}
		states[m.String()] = state
		if !c.JSON {
			fmt.Fprintln(c.Out, line)
		}
	}

	over, aside, err := reportDirs(c, admin, moves, states)
	elsewhere += aside
	if err == nil && over && len(going) == 0 && !c.Args.Has("preserve-throttles") {
		err = clearThrottles(c, admin, moves, brokers)
	}
	return elsewhere, err
}

// reportDirs prints the state of the moves between log directories, in the same JSON
// document as the partitions. It returns whether all have ended, and how many
// partitions are on the right brokers but in the wrong directory.
func reportDirs(c *cli.Call, admin *kadm.Client, moves []move, partitions map[string]string) (over bool, elsewhere int, err error) {
	found, err := dirStates(c, admin, dirMoves(moves))
	if err != nil {
		return false, 0, err
	}
	over = true
	states, aside := map[string]string{}, map[string]bool{}
	var lines []string
	for _, s := range found {
		states[s.String()] = s.state
		lines = append(lines, s.line)
		over = over && s.state != dirMoving && s.state != dirMissing
		if s.state == dirDifferent && partitions[s.move.String()] == "done" {
			aside[s.move.String()] = true
		}
	}
	if !c.JSON {
		fmt.Fprintln(c.Out, strings.Join(lines, "\n"))
		return over, len(aside), nil
	}
	document := map[string]any{"partitions": partitions}
	if len(states) > 0 {
		document["logDirs"] = states
	}
	return over, len(aside), c.PrintJSON(document)
}

// cancelMoves cancels the moves of the plan that are in progress: first those between brokers, and
// then those between log directories. It then clears the throttles, unless --preserve-throttles is
// given.
func cancelMoves(c *cli.Call, admin *kadm.Client, k *kgo.Client) error {
	moves, err := readPlan(c, c.Args.Text("reassignment-json-file"))
	if err != nil {
		return err
	}
	going, err := active(c, k, moves)
	if err != nil {
		return err
	}

	if c.DryRun() {
		return previewCancellation(c, admin, moves, going)
	}

	var names []string
	if len(going) > 0 {
		var req kadm.AlterPartitionAssignmentsReq
		for _, r := range going {
			req.CancelAssign(r.Topic, r.Partition)
			names = append(names, fmt.Sprintf("%s-%d", r.Topic, r.Partition))
		}
		done, err := admin.AlterPartitionAssignments(c.Context, req)
		if err == nil {
			err = done.Error()
		}
		if err != nil {
			return err
		}
	}

	switch {
	case c.JSON:
	case names == nil:
		fmt.Fprintln(c.Out, "None of the specified partition reassignments are active.")
	default:
		fmt.Fprintf(c.Out, "Successfully cancelled partition reassignment%s for: %s\n", map[bool]string{true: "s"}[len(names) > 1], strings.Join(names, ","))
	}

	back, err := cancelDirs(c, admin, dirMoves(moves))
	if err == nil && c.JSON {
		err = c.PrintJSON(map[string]any{"cancelled": append(append([]string{}, names...), back...)})
	}
	if err != nil || c.Args.Has("preserve-throttles") {
		return err
	}

	_, brokers, err := checkMoves(c, admin, moves)
	if err != nil {
		return err
	}
	return clearThrottles(c, admin, moves, brokers)
}

// lateMetadata is the number of retries for a broker whose metadata does not yet show
// the completed moves.
const lateMetadata = 5

// awaitMoves shows how many moves are done until all are.
func awaitMoves(c *cli.Call, admin *kadm.Client, k *kgo.Client, moves []move) error {
	bar := c.Progress("partitions moved", int64(len(moves)))
	defer bar.End()
	for late := 0; late < lateMetadata; {
		moving, err := moving(c, admin, k, moves)
		if err != nil {
			return err
		}
		if moving == 0 {
			if there, err := matchPlan(c, admin, moves); there || err != nil {
				break // reportMoves hits the same error
			}
			late++
		} else {
			bar.Show(int64(len(moves) - moving))
		}
		if !pacing.Sleep(c.Context, time.Second) {
			return c.Context.Err()
		}
	}

	bar.End()
	elsewhere, err := reportMoves(c, admin, k, moves)
	switch {
	case err != nil || elsewhere == 0:
	case c.JSON:
		c.Notef("%d of %d partitions do not match the plan.", elsewhere, len(moves))
		err = cli.ErrReported // the document says where they are
	default:
		err = cli.Errorf("%d of %d partitions do not match the plan: another command cancelled or changed their moves.", elsewhere, len(moves))
	}
	return err
}

// moving counts the partitions that move between brokers or, when there are none,
// within brokers.
func moving(c *cli.Call, admin *kadm.Client, k *kgo.Client, moves []move) (int, error) {
	going, err := active(c, k, moves)
	if err != nil || len(going) > 0 {
		return len(going), err
	}
	found, err := dirStates(c, admin, dirMoves(moves))
	copied := map[string]bool{}
	for _, s := range found {
		if s.state == dirMoving {
			copied[s.move.String()] = true
		}
	}
	return len(copied), err
}

// matchPlan reports whether all partitions have their planned replicas.
func matchPlan(c *cli.Call, admin *kadm.Client, moves []move) (bool, error) {
	current, _, err := checkMoves(c, admin, moves)
	now := map[string][]int32{}
	for _, m := range current {
		now[m.String()] = m.Replicas
	}
	return !slices.ContainsFunc(moves, func(m move) bool { return !slices.Equal(now[m.String()], m.Replicas) }), err
}
