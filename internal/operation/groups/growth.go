package groups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation"
	"barnabas/internal/operation/acls"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Growth is a topic that goes from one number of partitions to a higher one. Most groups are at offset 0
// in the new partitions. One whose last commit went to Kafka or to a release before 0.13.0, or was copied by
// a link, has no offset there. With auto.offset.reset=latest, it skips what they get before it notices them.
type Growth struct {
	Topic    string
	From, To int32
}

// Warning says what may happen to the groups that [FindReaders] has found. The caller adds
// [Growth.ResetCommand] for each.
func (g Growth) Warning(readers []string) string {
	return fmt.Sprintf("Groups with offsets in topic %s, but none in its new partitions: %s. %s", g.Topic, strings.Join(readers, ", "), GrowthAdvice)
}

// GrowthAdvice precedes a [Growth.ResetCommand].
const GrowthAdvice = "A group with auto.offset.reset=latest may skip the first records of the new partitions. " +
	"To read them, stop its members once the partitions exist, and reset it:"

// ResetCommand returns the arguments of barnabas that make a group read the new partitions from their start.
func (g Growth) ResetCommand(group string) []string {
	var added []string
	for p := g.From; p < g.To; p++ {
		added = append(added, strconv.Itoa(int(p)))
	}
	return []string{"groups", "reset-offsets", "--group", group, "--topic", g.Topic + ":" + strings.Join(added, ","), "--to-earliest", "--execute"}
}

// WarnOfKeys returns a sentence for each grown topic that is known to be compacted.
func WarnOfKeys(ctx context.Context, k *kgo.Client, growths ...Growth) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, readersTimeout)
	defer cancel()

	var names []string
	for _, g := range growths {
		names = append(names, g.Topic)
	}
	values := topics.KnownConfigs(ctx, clientconn.AnyBroker{Client: k}, names, "cleanup.policy")
	for _, name := range names {
		if strings.Contains(values[name]["cleanup.policy"], "compact") {
			warnings = append(warnings, fmt.Sprintf("Topic %s is compacted. With more partitions, a key's new records may go to another "+
				"partition than its old ones. The key then has two current values, and a tombstone removes only one.", name))
		}
	}
	return warnings
}

// readersTimeout bounds the lookups that are only for a warning.
const readersTimeout = 5 * time.Second

// beginLookup returns a context and a client for the search for a topic's readers. It finds the silent brokers
// first. One of them would otherwise take all the time, and leave none to ask the other coordinators.
func beginLookup(ctx context.Context, k *kgo.Client) (_ context.Context, _ *kgo.Client, end func()) {
	probe, cancelProbe := context.WithTimeout(ctx, readersTimeout+clientconn.NetworkTime(k))
	defer cancelProbe()
	responsive, release := clientconn.Responsive(probe, k)

	ctx, cancel := context.WithTimeout(ctx, readersTimeout+clientconn.NetworkTime(k))
	return ctx, responsive, func() {
		cancel()
		release()
	}
}

// FindReaders returns, by grown topic and in order, the consumer and streams groups that have offsets in it, but
// none in its new partitions. Share groups are left out, because they read an added partition from its start.
//
// The error says why the result may lack groups. It comes with those that were found.
func FindReaders(ctx context.Context, k *kgo.Client, growths ...Growth) (byTopic map[string][]string, incomplete error) {
	ctx, k, end := beginLookup(ctx, k)
	defer end()

	readers, incomplete := readersByTopic(ctx, k, func(g kadm.ListedGroup) bool { return !IsShare(g) })
	byTopic = map[string][]string{}
	for _, g := range growths {
		var names []string
		for _, reader := range readers[g.Topic] {
			names = append(names, reader.Group)
		}
		byTopic[g.Topic] = g.withoutOffset(ctx, k, names)
	}
	return byTopic, incomplete
}

// readersByTopic returns, by topic and in order, those of the selected groups that have offsets in it.
func readersByTopic(ctx context.Context, k *kgo.Client, selects func(kadm.ListedGroup) bool) (readers map[string][]Progress, incomplete error) {
	listed, incomplete := operation.ListGroups(ctx, k)
	names := slices.DeleteFunc(listed.Groups(), func(name string) bool { return !selects(listed[name]) })

	readers = map[string][]Progress{}
	all := FetchProgress(ctx, k, names...)
	for _, name := range names {
		incomplete = cmp.Or(incomplete, all[name].Err)
		for _, topic := range all[name].Topics() {
			readers[topic] = append(readers[topic], all[name])
		}
	}

	if incomplete == nil {
		incomplete = checkListing(ctx, k)
	}
	return readers, incomplete
}

// withoutOffset removes from readers the groups that are known to have an offset in the first new partition.
// It names that partition, which a listing lacks in a dry run, or until the coordinator has heard of it.
func (g Growth) withoutOffset(ctx context.Context, k *kgo.Client, readers []string) []string {
	if len(readers) == 0 {
		return nil
	}

	request := kmsg.NewPtrOffsetFetchRequest()
	for _, name := range readers {
		topics := []kmsg.OffsetFetchRequestGroupTopic{{Topic: g.Topic, Partitions: []int32{g.From}}}
		group := kmsg.OffsetFetchRequestGroup{Group: name, MemberEpoch: -1, Topics: topics}
		group.UnknownTags.Set(wire.PlannedTag, nil)
		request.Groups = append(request.Groups, group)
	}
	response, _ := request.RequestWith(ctx, k) // a group without a response keeps its warning
	if response == nil {
		return readers
	}

	hasOffset := map[string]bool{}
	for _, group := range response.Groups {
		for _, t := range group.Topics {
			for _, p := range t.Partitions {
				hasOffset[group.Group] = p.ErrorCode == 0 && p.Offset >= 0
			}
		}
	}
	return slices.DeleteFunc(readers, func(name string) bool { return hasOffset[name] })
}

// checkListing returns an error if ListGroups omits the groups that the caller may not describe.
func checkListing(ctx context.Context, k *kgo.Client) error {
	rights, err := acls.ClusterRights(ctx, k)
	switch {
	case operation.LacksAPI(err):
		return nil
	case err != nil:
		return err
	case !rights.Has(acl.Describe):
		return errorf(kerr.ClusterAuthorizationFailed, "without Describe on the cluster, this user sees only the groups that it may describe")
	}
	return nil
}
