package ui

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"barnabas/internal/operation"
	"barnabas/internal/operation/groups"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

var errCommittedSincePreview = changedSincePreview("The group has committed offsets")

// deletionImpact returns the impact of deleting a group's offsets in one topic, or in all for "".
func (r *request) deletionImpact(name, topic string) (groups.Impact, error) {
	progress := groups.FetchProgress(r.ctx, r.kafka, name)[name]
	if progress.Err != nil {
		return groups.Impact{}, progress.Err
	}

	topics := progress.Topics()
	if topic != "" {
		topics = []string{topic}
	}
	bounds := r.knownBounds(topics...)
	return groups.DeletionImpact(progress, bounds.Partitions(progress, topics...), bounds), nil
}

// getDeletionPlan previews the deletion of a group, or of its offsets in a topic.
func getDeletionPlan(r *request) (any, error) {
	name, topic := r.query.Get("name"), r.query.Get("topic")
	impact, err := r.deletionImpact(name, topic)
	switch {
	case err != nil && topic == "": // a group whose offsets cannot be read may be just the one to delete
		return impactView{Group: name, WithoutOffset: []string{}, Warning: "The old offsets cannot be shown: " + explain(err).Message}, nil
	case err != nil:
		return nil, err
	case topic != "" && len(impact.Old) == 0:
		return nil, invalid("%s has no offsets in %s.", name, topic)
	case impact.IsShare:
		return r.viewImpact(shareGroup, impact), nil
	}
	return r.viewImpact(kafkaGroup, impact), nil
}

type groupDeletion struct {
	target
	Previewed *string // impactView.Old; nil if the preview could not read the offsets
}

// deleteGroup fails if the previewed offsets are no longer the way back.
func deleteGroup(r *request, in groupDeletion) (string, error) {
	if err := in.confirmed(); err != nil {
		return "", err
	}
	errActive := invalid("%s has active members. Stop them first.", in.Name)

	if in.Previewed != nil {
		impact, err := r.deletionImpact(in.Name, "")
		if err != nil {
			return "", unsent(err)
		}
		if oldOffsets(impact) != *in.Previewed {
			// Another preview would not help while members commit.
			if identity, _ := groups.Identify(r.ctx, r.kafka, in.Name); groups.IsActive(identity.State) {
				return "", errActive
			}
			return "", errCommittedSincePreview
		}
	}

	failed, err := groups.Delete(r.ctx, r.kafka, in.Name)
	if err = cmp.Or(err, failed[in.Name]); errors.Is(err, kerr.NonEmptyGroup) {
		err = errActive
	}
	return "Deleted group " + in.Name + " and its offsets.", err
}

type offsetDeletion struct {
	groupDeletion
	Topic string
}

// deleteOffsets deletes exactly the previewed offsets of a group in one topic.
func deleteOffsets(r *request, in offsetDeletion) (string, error) {
	if err := in.confirmed(); err != nil {
		return "", err
	}
	if in.Topic == "" {
		return "", invalid("The topic is missing.")
	}

	impact, err := r.deletionImpact(in.Name, in.Topic)
	switch {
	case err != nil:
		return "", unsent(err)
	case len(impact.Old) == 0:
		return "", invalid("%s has no offsets in %s.", in.Name, in.Topic)
	case in.Previewed == nil || oldOffsets(impact) != *in.Previewed:
		return "", &problem{http.StatusConflict, errCommittedSincePreview.Error(), "Stop the members that read the topic, and open the preview again."}
	}

	if impact.IsShare {
		var results map[string]error
		results, err = groups.DeleteShareOffsets(r.ctx, r.kafka, in.Name, []string{in.Topic})
		err = cmp.Or(err, results[in.Topic])
	} else {
		err = r.deleteCommits(in.Topic, impact)
	}

	switch {
	case errors.Is(err, kerr.GroupSubscribedToTopic):
		err = &problem{http.StatusConflict, "The group's members read " + in.Topic + ".", "Stop them, or remove the topic from their subscription."}
	case errors.Is(err, kerr.NonEmptyGroup):
		err = &problem{http.StatusConflict, errActiveMembers.Message, "Stop its consumers, then delete the offsets."}
	}
	return fmt.Sprintf("Deleted the offsets of %s in %s.", in.Name, in.Topic), err
}

// deleteCommits deletes the old offsets of an impact, which are all in one topic.
func (r *request) deleteCommits(topic string, impact groups.Impact) error {
	var set kadm.TopicsSet
	for _, o := range impact.Old {
		set.Add(topic, o.Partition)
	}
	results, err := groups.DeleteOffsets(r.ctx, r.kafka, impact.Group, set)
	if err != nil {
		return err
	}

	failed := maps.Clone(results[topic])
	maps.DeleteFunc(failed, func(_ int32, err error) bool { return err == nil })
	partitions := slices.Sorted(maps.Keys(failed))
	switch len(partitions) {
	case 0:
		return nil
	case len(impact.Old):
		return failed[partitions[0]]
	}
	return operation.Partly(fmt.Sprintf("The offsets of partitions %v remain, and the others were deleted.", partitions), failed[partitions[0]])
}
