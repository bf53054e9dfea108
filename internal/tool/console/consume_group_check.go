package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/records"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// groupConflicts are the options that would skip records, or print them in place of the group's own.
var groupConflicts = []string{"where", "match-case", "since", "until", "last", "offset", "partition"}

// groupOption returns "" without --group.
func groupOption(a *cli.Args) (string, error) {
	group, err := a.One("group")
	switch {
	case err != nil || !a.Has("group"):
		return "", err
	case group == "":
		return "", cli.Usage("--group is empty.")
	}

	if i := slices.IndexFunc(groupConflicts, a.Has); i >= 0 {
		return "", cli.Terse("--%s does not go together with --group, which reads every record from where the group has stopped. "+
			"Leave out --group, or move the group with \"barnabas groups reset-offsets\".", groupConflicts[i])
	}
	return group, nil
}

// countPartitions rejects a missing topic, for which a member would wait.
func countPartitions(ctx context.Context, k *kgo.Client, topic string) (int, error) {
	meta, err := kadm.NewClient(k).Metadata(ctx, topic)
	described := meta.Topics[topic]
	if errors.Is(described.Err, kerr.UnknownTopicOrPartition) {
		return 0, records.ErrNoTopic
	}
	return len(described.Partitions), cmp.Or(err, described.Err)
}

// checkGroup rejects a group that is not for consumers. The coordinator would turn such a group
// into a consumer group while it has no members. A group that does not exist has no state.
func checkGroup(c *cli.Call, k *kgo.Client, group string) (g groups.Identity, err error) {
	err = retry(c.Context, func() error {
		g, err = groups.Identify(c.Context, k, group)
		return err
	})

	switch {
	case errors.Is(err, kerr.GroupIDNotFound):
		return groups.Identity{}, nil
	case errors.Is(err, kerr.CoordinatorNotAvailable):
		c.Notef("%s", offsetsTopicNeeds)
		return g, err
	case err != nil:
		return g, err
	case g.Type == groups.ShareType:
		return g, cli.Terse("Group '%s' is a share group. Choose another name, or take its jobs with \"barnabas console-share-consumer\".", group)
	case !g.Consumes():
		return g, cli.Terse("Group '%s' is a %s group, which a consumer cannot join. Choose another name.", group, strings.ToLower(g.Protocol))
	}
	return g, nil
}

// cautionOfApplications warns before the command joins a group in which other clients are running.
func cautionOfApplications(c *cli.Call, k *kgo.Client, group string, g groups.Identity) error {
	// The state is unknown if the members read a topic that this principal may not see.
	isUnknown := g.Type != "" && g.State == ""
	if !groups.IsActive(g.State) && !isUnknown {
		return nil
	}

	who := "running members"
	if reports, err := groups.DescribeMembers(c.Context, k, group); err == nil {
		var clients []string
		for _, m := range reports[0].Members {
			if m.Client != consumeClientID {
				clients = append(clients, fmt.Sprintf("%q on %s", m.Client, strings.TrimPrefix(m.Host, "/")))
			}
		}
		if len(clients) == 0 {
			return nil
		}
		slices.Sort(clients)
		who += ": " + cli.Named("client", slices.Compact(clients))
	}

	c.Warnf("group %s has %s. They will never get the records that this command prints. "+
		"To only look at those records, add --dry-run.", group, who)
	return c.Confirm("Join group " + group + ", and take records from them.")
}

// previewGroup prints the records that a group would get next. It neither joins nor commits.
func previewGroup(c *cli.Call, k *kgo.Client, group string, query records.Query, out *printer) error {
	if _, err := countPartitions(c.Context, k, query.Topic); err != nil {
		return err
	}
	if _, err := checkGroup(c, k, group); err != nil {
		return err
	}

	var err error
	if query.Resume, err = committedOffsets(c.Context, k, group, query.Topic); err != nil {
		return err
	}

	c.Notef("Dry run: these are the next records of group %s, which keeps its offsets.", group)
	return query.Run(c.Context, k, out)
}

// committedOffsets returns a group's offsets for those partitions of a topic that have one.
func committedOffsets(ctx context.Context, k *kgo.Client, group, topic string) (map[int32]int64, error) {
	var committed kadm.OffsetResponses
	err := retry(ctx, func() (err error) {
		committed, err = groups.FetchCommitted(kadm.RequireStable(ctx), k, group)
		return err
	})

	offsets := map[int32]int64{}
	for p, o := range committed[topic] {
		if o.At >= 0 {
			offsets[p] = o.At
		}
	}
	return offsets, err
}

// retry repeats a request while a coordinator is starting or moving, or a transaction is committing offsets.
func retry(ctx context.Context, request func() error) error {
	for start := time.Now(); ; {
		err := request()
		if !kerr.IsRetriable(err) || time.Since(start) > coordinatorPatience || !pacing.Sleep(ctx, 100*time.Millisecond) {
			return err
		}
	}
}
