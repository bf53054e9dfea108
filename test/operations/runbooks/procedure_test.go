//go:build interop

package runbooks

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"

	"github.com/twmb/franz-go/pkg/kadm"
)

// procedure is a fault, and the steps that recover from it.
type procedure struct {
	fault   func()
	abandon func() // begins the steps, and stops after a mistake
	steps   func()
	// sampled repeats the procedure in CI too, and not only in make test-release.
	sampled bool
	// losesMetadata means that the page says so. Later rounds must still end as the first did.
	losesMetadata bool
	// warnings are the codes that the page announces.
	warnings []string
}

// repeat runs a procedure twice, with writes between, and then once more after an abandoned attempt.
// Each time, the cluster of r.User must end with the records and the metadata that it had.
func (r *reader) repeat(p procedure) {
	abandons := []bool{false}
	if load.EveryVariant() {
		abandons = []bool{false, false, true}
	} else if p.sampled {
		abandons = []bool{false, true}
	}

	r.Run("configs alter --topic orders --add-config segment.ms=86400000,preallocate=false")
	r.Await("configs describe --topic orders", "preallocate=false")
	allowed := append(warnings(r.User), p.warnings...)
	for round, abandoned := range abandons {
		r.t.Logf("round %d, abandoned at first: %v", round+1, abandoned)
		var before []string
		r.Eventually(func() (err error) {
			before, err = describe(r.User)
			return err
		})

		p.fault()
		if abandoned {
			p.abandon()
		}
		p.steps()

		r.write(r.User)
		r.checkRecords(r.User)
		if round > 0 || !p.losesMetadata {
			r.awaitMetadata(before)
		}
		awaitNoNewWarning(r.User, allowed)
	}
}

func awaitNoNewWarning(u fixture.User, allowed []string) {
	u.T().Helper()
	u.Eventually(func() error {
		if added := onlyIn(warnings(u), allowed); len(added) > 0 {
			return fmt.Errorf("status has the new problems %q, want none", added)
		}
		return nil
	})
}

// write adds a record to orders, and to the ledger.
func (r *reader) write(u fixture.User) {
	record := fmt.Sprintf("record=%d", len(r.ledger))
	u.Produce("orders", record)
	r.ledger = append(r.ledger, record)
}

// checkRecords compares orders with the ledger. Markers take offsets, so only the first records have known ones.
func (r *reader) checkRecords(u fixture.User) {
	r.t.Helper()
	records := u.Read("orders", 0)
	for i := 2; i < len(records); i++ {
		_, records[i], _ = strings.Cut(records[i], ":")
	}
	fixture.Equal(r.t, records, append([]string{"0:a=1", "1:b=2"}, r.ledger...)...)

	if offset := u.Committed("billing", "orders", 0); offset != 1 {
		r.t.Errorf("offset of billing = %d, want 1", offset)
	}
}

func (r *reader) awaitMetadata(want []string) {
	r.t.Helper()
	r.Eventually(func() error {
		got, err := describe(r.User)
		if err == nil && !slices.Equal(got, want) {
			return fmt.Errorf("the cluster has gained %q, and lost %q", onlyIn(got, want), onlyIn(want, got))
		}
		return err
	})
}

func onlyIn(list, other []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(item string) bool { return slices.Contains(other, item) })
}

func warnings(u fixture.User) (codes []string) {
	var status struct{ Findings []struct{ Code string } }
	u.Eventually(func() error {
		return json.NewDecoder(strings.NewReader(u.Output("status --output json"))).Decode(&status)
	})
	for _, f := range status.Findings {
		codes = append(codes, f.Code)
	}
	return codes
}

// describe returns what the admin API shows of a cluster, as sorted lines. It leaves out what a
// recovery may change: ids, leaders, addresses and internal topics.
func describe(u fixture.User) (lines []string, err error) {
	admin := u.Admin()
	defer admin.Close()
	ctx := u.Context()
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }

	topics, topicsErr := admin.ListTopics(ctx)
	for name, t := range topics {
		add("topic %s: %d partitions, %d replicas", name, len(t.Partitions), t.Partitions.NumReplicas())
	}

	configs, configsErr := admin.DescribeTopicConfigs(ctx, topics.Names()...)
	defaults, defaultsErr := admin.DescribeBrokerConfigs(ctx)
	for _, resource := range append(configs, defaults...) {
		err = errors.Join(err, resource.Err)
		for _, c := range resource.Configs {
			add("config of %s: %s=%s from %v", resource.Name, c.Key, c.MaybeValue(), c.Source)
		}
	}

	anyACL := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Allow().AllowHosts().Deny().DenyHosts().Operations()
	acls, aclsErr := admin.DescribeACLs(ctx, anyACL)
	for _, result := range acls {
		err = errors.Join(err, result.Err)
		for _, acl := range result.Described {
			add("ACL %v", acl)
		}
	}

	users, usersErr := admin.DescribeUserSCRAMs(ctx)
	for name, user := range users {
		add("user %s: %v", name, user.CredInfos)
	}
	quotas, quotasErr := admin.DescribeClientQuotas(ctx, false, nil)
	for _, quota := range quotas {
		add("quota of %v: %v", quota.Entity, quota.Values)
	}

	groups, groupsErr := admin.ListGroups(ctx)
	for name := range groups {
		offsets, offsetsErr := admin.FetchOffsets(ctx, name)
		err = errors.Join(err, offsetsErr)
		offsets.Each(func(o kadm.OffsetResponse) { add("group %s: %s-%d at %d", name, o.Topic, o.Partition, o.At) })
	}

	slices.Sort(lines)
	return lines, errors.Join(err, topicsErr, configsErr, defaultsErr, aclsErr, usersErr, quotasErr, groupsErr)
}
