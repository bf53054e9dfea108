package groups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Growth is a topic that goes from one number of partitions to a higher one. A group has no offset in
// the new partitions, so with auto.offset.reset=latest it skips what they get before it notices them.
type Growth struct {
	Topic    string
	From, To int32
}

// Warning says what may happen to the groups that have offsets in the topic. The caller adds
// [Growth.ResetCommand] for each.
func (g Growth) Warning(readers []string) string {
	return fmt.Sprintf("Groups with offsets in topic %s: %s. %s", g.Topic, strings.Join(readers, ", "), GrowthAdvice)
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

// readersTimeout bounds FindReaders, which is only for a warning.
const readersTimeout = 5 * time.Second

// FindReaders returns, by topic and in order, the consumer and streams groups that have offsets in it.
// Share groups are left out, because they read an added partition from its start.
//
// The error says why the result may lack groups. It comes with those that were found.
func FindReaders(ctx context.Context, k *kgo.Client) (byTopic map[string][]string, incomplete error) {
	ctx, cancel := context.WithTimeout(ctx, readersTimeout)
	defer cancel()

	listed, incomplete := operation.ListGroups(ctx, k)
	names := slices.DeleteFunc(listed.Groups(), func(name string) bool { return IsShare(listed[name]) })

	byTopic = map[string][]string{}
	all := FetchProgress(ctx, k, names...)
	for _, name := range names {
		incomplete = cmp.Or(incomplete, all[name].Err)
		for _, topic := range all[name].Topics() {
			byTopic[topic] = append(byTopic[topic], name)
		}
	}

	if incomplete == nil {
		incomplete = checkListing(ctx, k)
	}
	return byTopic, incomplete
}

// checkListing returns an error if ListGroups omits the groups that the caller may not describe.
func checkListing(ctx context.Context, k *kgo.Client) error {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeClusterAuthorizedOperations = true
	response, err := request.RequestWith(ctx, k)
	switch {
	case operation.LacksAPI(err):
		return nil
	case err != nil:
		return err
	case response.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationDescribe) == 0:
		return errorf(kerr.ClusterAuthorizationFailed, "without Describe on the cluster, this user sees only the groups that it may describe")
	}
	return nil
}
