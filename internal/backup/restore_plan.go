package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/zk/znode"
)

func (r *restorer) checkName(name string) error {
	if isInternal(name) {
		return fmt.Errorf("%s is an internal topic; group offsets are restored with the topics that they belong to", name)
	}
	if reason := r.o.BadTopicName(name); reason != "" {
		return errors.New(reason)
	}
	return nil
}

func (r *restorer) checkVacant(ctx context.Context, q *RestoreRequest) error {
	names, err := dynconfig.NewStore(r.o.ZooKeeper).Children(ctx, znode.Topics)
	if err != nil {
		return err
	}
	wanted := strings.ReplaceAll(cmp.Or(q.As, q.Topic), ".", "_") // such names collide
	for _, name := range slices.DeleteFunc(names, isInternal) {
		if q.Topic == "" {
			return fmt.Errorf("the cluster is not empty: it has topic %s; use a new cluster, or restore one --topic", name)
		}
		if strings.ReplaceAll(name, ".", "_") == wanted {
			return fmt.Errorf("topic %s exists, and a restore overwrites nothing; choose another name with --as", name)
		}
	}
	return nil
}

// choose finds the one backup that a request can mean. A topic comes from the cluster's own
// backup if that has it; a whole cluster never does.
func (r *restorer) choose(ctx context.Context, from *Settings, q *RestoreRequest) (znode.Restore, *snapshot, error) {
	plan := znode.Restore{As: cmp.Or(q.As, q.Topic), Removed: q.Removed, Selection: q.Options, Brokers: r.o.brokers()}
	found, err := from.find(ctx, q.Selection)
	if err != nil {
		return plan, nil, err
	}
	var usable, own []candidate
	var reasons []error
	locked := ""
	for _, c := range found {
		if c.err != nil && !errors.Is(c.err, errNoSnapshot) && !errors.Is(c.err, errWrongSecret) {
			return plan, nil, c.err // it may be the one that is meant
		}
		if errors.Is(c.err, errWrongSecret) && !strings.HasPrefix(c.name, r.o.ClusterID+".") {
			locked += fmt.Sprintf("\n  --backup=%s  (written with another secret)", c.name)
		}
		if c.err == nil {
			c.err = r.suits(c.snapshot, q)
		}
		if c.err != nil {
			reasons = append(reasons, fmt.Errorf("%s: %w", c.name, c.err))
		} else if usable = append(usable, c); c.snapshot.ClusterID == r.o.ClusterID {
			own = append(own, c)
		}
	}
	if len(own) > 0 {
		usable, locked = own, ""
	}
	if len(usable) == 0 {
		return plan, nil, errors.Join(reasons...)
	}
	if len(usable) > 1 || locked != "" {
		choices := locked
		for _, c := range usable {
			var s Status
			s.describe(c.snapshot)
			choices += fmt.Sprintf("\n  --backup=%s  (%d topics at %s)", c.name, s.Topics, formatTime(c.snapshot.Time))
		}
		return plan, nil, fmt.Errorf("%s holds several backups; choose one:%s", from.Location, choices)
	}
	c := usable[0]
	plan.Backup, plan.Snapshot = c.name, c.snapshot.Seq
	if q.Time.IsZero() && plan.Snapshot < c.all[len(c.all)-1].seq {
		plan.Warnings = append(plan.Warnings, "the newest snapshot is corrupt, so this is an earlier one")
	}
	if q.Topic != "" {
		plan.TopicID, err = chooseTopic(c.snapshot, q)
	}
	return plan, c.snapshot, err
}

func (r *restorer) suits(s *snapshot, q *RestoreRequest) error {
	if q.Topic != "" && len(q.matches(s)) == 0 {
		return fmt.Errorf("it has no topic %s; see barnabas backup list", strings.TrimSpace(q.Topic+" "+q.TopicID))
	}
	if q.Topic == "" && s.ClusterID == r.o.ClusterID {
		return errors.New("it has this cluster's id, and a restored cluster needs a new one")
	}
	return nil
}

// matches returns the ids of the topics that the request can mean.
func (q *RestoreRequest) matches(s *snapshot) (ids []string) {
	for id, t := range s.Topics {
		if t.Name == q.Topic && (q.TopicID == "" || q.TopicID == id) {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(a, b string) int { return s.Topics[a].DeletedAt.Compare(s.Topics[b].DeletedAt) })
	return ids
}

// chooseTopic does not guess among topics of one name: clients often create a deleted topic again.
func chooseTopic(s *snapshot, q *RestoreRequest) (id string, err error) {
	ids := q.matches(s)
	if len(ids) == 1 {
		return ids[0], nil
	}
	choices := ""
	for _, id := range ids {
		state := "current"
		if t := s.Topics[id]; t.deleted() {
			state = "deleted before " + formatTime(t.DeletedAt)
		}
		choices += fmt.Sprintf("\n  --topic-id=%s  (%s)", id, state)
	}
	return "", fmt.Errorf("the backup has several topics called %s; choose one:%s", q.Topic, choices)
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// warnings names what the original had, and this restore does not bring back.
func (r *restorer) warnings(c *contents, wholeCluster bool) (warnings []string) {
	for _, id := range c.ids {
		warnings = append(warnings, c.Topics[id].losses()...)
	}
	slices.Sort(warnings)
	if more := len(warnings) - maxProblems; more > 0 {
		warnings = append(warnings[:maxProblems], fmt.Sprintf("there are %d more such losses", more))
	}
	if wholeCluster && len(c.ACLs) > 0 && !r.o.Config.Load().HasAuthorizer() {
		warnings = append(warnings, "the ACLs are restored, but not enforced until you set authorizer.class.name")
	}
	if wholeCluster && len(c.Topics) > len(c.ids) {
		warnings = append(warnings, "deleted topics are left out; see barnabas backup list, and restore them with --topic")
	}
	for _, id := range c.ids {
		if c.Topics[id].Replicas > c.brokers {
			return append(warnings,
				fmt.Sprintf("replication factors and %s are limited to %d, the number of brokers", minISR, c.brokers))
		}
	}
	return warnings
}
