package group

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/operation"
	"barnabas/internal/operation/groups"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// internalTopics returns the topics that may be deleted with a group. A topology can name any topic as
// a changelog, and does name the source of a table, so only those count that are named as the group's own.
func (t streamsTool) internalTopics(g *groups.StreamsGroup) (names []string) {
	sources := g.SourceTopics()
	for _, sub := range g.Subtopologies() {
		for _, name := range slices.Concat(sub.RepartitionSources, sub.Changelogs) {
			switch kind, _ := topicname.OfStreams(name); {
			case slices.Contains(sources, name), slices.Contains(names, name):
			case strings.HasPrefix(name, g.Group+"-") && kind != topicname.NotStreams:
				names = append(names, name)
			default:
				fmt.Fprintf(t.Err, "Warning: topic '%s' is kept, since its name is not that of an internal topic of group '%s'.\n",
					name, g.Group)
			}
		}
	}
	return names
}

// topicsToDelete returns the internal topics that the options select.
func (t streamsTool) topicsToDelete(g *groups.StreamsGroup) ([]string, error) {
	if t.Args.Count("delete-all-internal-topics", "delete-internal-topic") == 0 {
		return nil, nil
	}
	internal := t.internalTopics(g)
	named := t.Args.All("delete-internal-topic")
	for _, name := range named {
		if !slices.Contains(internal, name) {
			return nil, cli.Errorf("Topic '%s' is not an internal topic of streams group '%s'.", name, g.Group)
		}
	}
	if t.Args.Has("delete-all-internal-topics") {
		return internal, nil
	}
	return named, nil
}

func (t streamsTool) deleteTopics(names []string) error {
	if len(names) == 0 {
		return nil
	}
	if t.DryRun() {
		t.Notef("Dry run: would delete the internal topics %s.", strings.Join(names, ", "))
		return nil
	}
	deleted, err := t.admin.DeleteTopics(t.Context, names...)
	for _, d := range deleted.Sorted() {
		if !errors.Is(d.Err, kerr.UnknownTopicOrPartition) {
			err = cmp.Or(err, operation.WithMessage(d.Err, d.ErrMessage))
		}
	}
	if err != nil {
		return cli.Wrapf(err, "Deleting the internal topics %s failed: %s", strings.Join(names, ", "), cli.ErrorText(err))
	}
	fmt.Fprintf(t.Err, "Deleted the internal topics %s.\n", strings.Join(names, ", "))
	return nil
}

// deleteOne deletes the group before its topics, because only the coordinator can tell that it has no members.
func (t streamsTool) deleteOne(name string) (topics []string, err error) {
	g, err := t.find(name) // DeleteGroups would take a group of any type
	if err != nil {
		return nil, err
	}
	if topics, err = t.topicsToDelete(g); err != nil {
		return nil, err
	}
	failed, err := deleteOrPreview(t.Context, t.Call, t.admin, name)
	err = cmp.Or(err, failed[name])
	if errors.Is(err, kerr.NonEmptyGroup) {
		err = cli.Errorf("Streams group '%s' is not EMPTY.", name)
	}
	return topics, err
}

// delete deletes the named groups after one confirmation, and their internal topics if that was
// requested. A group that cannot be deleted keeps its topics. A failure does not stop the other
// deletions, but the command fails at the end.
func (t streamsTool) delete(names []string) error {
	what := " and all offsets."
	if t.Args.Has("delete-all-internal-topics") {
		what = " with all offsets and internal topics."
	}
	noteGroupDeletion(t.Call, t.admin, names)
	if err := t.Confirm("This deletes " + cli.Named("streams group", names) + what); err != nil {
		return err
	}

	done := []string{}
	failed := map[string]string{}
	var withTopics []string
	var topicErrors []error
	for _, name := range names {
		topics, err := t.deleteOne(name)
		if err != nil {
			failed[name] = cli.ErrorText(err)
			continue
		}
		done = append(done, name)
		if err := t.deleteTopics(topics); err != nil {
			topicErrors = append(topicErrors, err)
		} else if len(topics) > 0 {
			withTopics = append(withTopics, name)
		}
	}

	printFailures(t.Call, "streams group", "", failed)
	switch {
	case t.DryRun():
		topicErrors = append(topicErrors, printPreview(t.Call, "streams group", done, failed))
	case t.JSON:
		topicErrors = append(topicErrors, t.PrintJSON(map[string]any{"deleted": done, "failed": failed}))
	default:
		t.printDeleted(done, withTopics, failed)
	}

	if err := errors.Join(topicErrors...); err != nil || len(failed) == 0 {
		return err
	}
	return cli.ErrReported
}

func (t streamsTool) printDeleted(done, withTopics []string, failed map[string]string) {
	if len(failed) == 0 {
		fmt.Fprintf(t.Out, "Deletion of requested streams groups ('%s') was successful.\n", strings.Join(done, "', '"))
	} else if len(done) > 0 {
		fmt.Fprintf(t.Out, "\nThese streams groups were deleted successfully: '%s'.\n", strings.Join(done, "', '"))
	}
	if len(withTopics) > 0 {
		fmt.Fprintf(t.Out, "Deletion of associated internal topics of the streams groups ('%s') was successful.\n",
			strings.Join(withTopics, "', '"))
	}
}

// scope returns the partitions that --input-topic or --all-input-topics names.
func (t streamsTool) scope(g *groups.StreamsGroup, committed kadm.OffsetResponses) (kadm.TopicsSet, error) {
	sources := g.SourceTopics()
	if t.Args.Has("all-input-topics") || !t.Args.Has("input-topic") {
		set := kadm.TopicsSet{}
		committed.Each(func(o kadm.OffsetResponse) {
			if o.At >= 0 && slices.Contains(sources, o.Topic) {
				set.Add(o.Topic, o.Partition)
			}
		})
		if takesAnyType(t.Call) {
			return defaultScope(t.Call, t.admin, set)
		}
		return set, nil
	}
	set, err := namedPartitions(t.Call, t.admin, t.Args.All("input-topic"))
	for _, topic := range set.Topics() {
		if committed[topic] == nil && !slices.Contains(sources, topic) {
			return nil, cli.Errorf("Group '%s' neither reads topic '%s' nor has offsets in it.", g.Group, topic)
		}
	}
	return set, err
}

// deleteOffsets deletes a group's offsets in the selected input topics, after confirmation, and
// prints the status of each partition. It returns cli.ErrReported if any partition failed.
func (t streamsTool) deleteOffsets(name string) error {
	g, err := t.find(name)
	if err != nil {
		return err
	}
	committed, err := groups.FetchCommitted(t.Context, t.admin.kafka, name)
	if err != nil {
		return err
	}
	set, err := t.scope(g, committed)
	if err != nil {
		return err
	}

	noteOffsetsDeletion(t.Call, t.admin, name, set)
	if t.DryRun() {
		return printOffsetsPreview(t.Call, name, set, committed)
	}
	if err := t.Confirm("This deletes offsets of streams group " + name + "."); err != nil {
		return err
	}
	deleted, err := groups.DeleteOffsets(t.Context, t.admin.kafka, name, set)
	if err != nil {
		return err
	}
	results := []map[string]any{}
	rows := [][]string{{"TOPIC          ", "PARTITION ", "STATUS"}}
	var outcome error
	for _, topic := range set.Sorted() {
		for _, p := range slices.Sorted(slices.Values(topic.Partitions)) {
			status := "Successful"
			if err := deleted[topic.Topic][p]; err != nil {
				status = "Error: " + cli.ErrorText(err)
				outcome = cli.ErrReported
				t.Notef("The offset of %s-%d was not deleted: %s", topic.Topic, p, cli.ErrorText(err))
			}
			results = append(results, map[string]any{"topic": topic.Topic, "partition": p, "status": status})
			rows = append(rows, []string{topic.Topic, cli.Itoa(p), status})
		}
	}
	switch {
	case t.JSON:
		return cmp.Or(t.PrintJSON(map[string]any{"group": name, "offsets": results}), outcome)
	case outcome != nil:
		fmt.Fprint(t.Out, "\nError: Encountered some partition-level error, see the follow-up details.\n\n")
	default:
		fmt.Fprintf(t.Out, "Request succeeded for deleting offsets from group %s.\n\n", name)
	}
	t.PrintColumns(0, rows)
	return outcome
}

// resetOffsets plans for all groups before it changes one.
func (t streamsTool) resetOffsets(names []string) (err error) {
	var rows []resetRow
	if t.Args.Has("from-file") {
		if rows, err = readFromFile(t.Call); err != nil {
			return err
		}
		if err := checkResetGroups(t.Call, rows, names); err != nil {
			return err
		}
	}
	var resets []reset
	var topics []string
	for _, name := range names {
		planned, internal, err := t.planReset(name, rows)
		if err != nil {
			return err
		}
		resets = append(resets, planned...)
		topics = append(topics, internal...)
	}

	if err := confirmReset(t.Call, t.admin, resets, false); err != nil {
		return err
	}
	if len(topics) > 0 {
		if err := t.Confirm("This deletes " + cli.Named("topic", topics) + "."); err != nil {
			return err
		}
	}
	if t.Args.Has("execute") {
		if err := executeReset(t.Call, t.admin, resets); err != nil {
			return err
		}
	}
	if err := printResets(t.Call, resets, len(names) > 1); err != nil {
		return err
	}
	return t.deleteTopics(topics)
}

// checkInactive fails if a group of another type has members.
func (t streamsTool) checkInactive(name string) error {
	reports, err := groups.Describe(t.Context, t.admin.kafka, name)
	if err == nil && len(reports[0].Members) > 0 {
		return activeGroupError(name, reports[0].State)
	}
	if err == nil && !reports[0].Exists() {
		return checkNewGroup(t.Call, t.admin, name)
	}
	return err
}

// planReset returns a group's new offsets, and the internal topics to delete.
func (t streamsTool) planReset(name string, rows []resetRow) (resets []reset, topics []string, err error) {
	g, err := t.find(name)
	if errors.Is(err, kerr.GroupIDNotFound) && t.Args.Has("from-file") {
		// After a move to another cluster, the offsets come before the application's first start.
		if err := t.checkInactive(name); err != nil {
			return nil, nil, err
		}
		resets, err = resetsFromFile(t.Call, t.admin, name, rows)
		return resets, nil, err
	}
	if err != nil {
		return nil, nil, err
	}

	if len(g.Members) > 0 {
		return nil, nil, activeGroupError(name, g.State)
	}
	if topics, err = t.topicsToDelete(g); err != nil {
		return nil, nil, err
	}

	if t.Args.Has("from-file") {
		resets, err = resetsFromFile(t.Call, t.admin, name, rows)
		return resets, topics, err
	}

	committed, err := groups.FetchCommitted(t.Context, t.admin.kafka, name)
	if err != nil {
		return nil, nil, err
	}
	set, err := t.scope(g, committed)
	if err != nil {
		return nil, nil, err
	}
	resets, err = planPartitions(t.Call, t.admin, name, set, committed)
	return resets, topics, err
}
