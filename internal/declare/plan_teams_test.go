package declare

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/declare/spec"
	"barnabas/internal/protocol/wire"
	"barnabas/test/support/testseed"
)

func loadText(t *testing.T, text string) *spec.Spec {
	t.Helper()
	s, err := spec.Load(spec.Sources{Paths: []string{"-"}, Stdin: strings.NewReader(text)})
	if err != nil {
		t.Fatalf("loading %s failed: %v", text, err)
	}
	return s
}

func randomTeam(random *rand.Rand, name string) string {
	some := func(choices ...string) string {
		random.Shuffle(len(choices), func(i, j int) { choices[i], choices[j] = choices[j], choices[i] })
		return strings.ReplaceAll(strings.Join(choices[:random.IntN(len(choices)+1)], ", "), "NAME", name)
	}
	members := func() string { return some("User:NAME-1", "User:NAME-2", "Group:NAME") }
	return fmt.Sprintf("teams: [{name: %s, prefixes: [%[1]s., %s], limits: {%s}, streams: [%s], applications: [%s], deployers: [%s], readers: [%s]}]\n",
		name, some("NAME-a.", "NAME-b."), some("min.replicas: 2", "max.partitions: 9"), some("NAME.x", "NAME.y"), members(), members(), members())
}

// stateOf returns a cluster that has nothing but what a file declares.
func stateOf(s *spec.Spec) *state {
	current := &state{defaults: s.Defaults.Values(), acls: map[spec.Binding]bool{}}
	for _, acl := range s.ACLs {
		current.acls[acl.Binding] = true
	}
	return current
}

// prune gives a cluster the teams and ACLs of a plan, unless that has faults.
func prune(s *spec.Spec, current *state) spec.Errors {
	plan, faults := newPlan(s, current, Policy{Prune: true})
	if len(faults) > 0 {
		return faults
	}
	for _, step := range plan.Steps {
		switch step.Action {
		case AddACL:
			current.acls[step.binding] = true
		case RemoveACL:
			delete(current.acls, step.binding)
		case SetTeams:
			maps.Copy(current.defaults, step.set.Values())
			for _, key := range step.unset {
				delete(current.defaults, key)
			}
		}
	}
	return nil
}

func TestAPrunedTeamHasWhatItsFileSaysAndOthersKeepTheirs(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	const outsider = "acls: [{principal: User:outsider, resource: {type: topic, name: shop., patternType: prefixed}, operations: [read, describeConfigs]}]\n"
	for range 200 {
		others := "---\n" + randomTeam(random, "pay") + outsider
		old, next := randomTeam(random, "shop"), randomTeam(random, "shop")
		current, want := stateOf(loadText(t, old+others)), stateOf(loadText(t, next+others))

		faults := prune(loadText(t, next), current)
		if len(faults) > 0 && strings.Contains(faults[0].Error(), "in a run that keeps the prefix") {
			keeping := regexp.MustCompile(`prefixes: \[.*?\]`).ReplaceAllString(next, "prefixes: [shop., shop-a., shop-b.]")
			faults = slices.Concat(prune(loadText(t, keeping), current), prune(loadText(t, next), current))
		}
		if len(faults) > 0 || !maps.Equal(current.acls, want.acls) || !maps.Equal(current.defaults, want.defaults) {
			t.Fatalf("from %sto %sfaults = %v, defaults = %v, ACLs = %v; want no fault, %v and %v",
				old, next, faults, current.defaults, sortedBindings(current.acls), want.defaults, sortedBindings(want.acls))
		}
	}
}

func TestPruningNamesWhatRemainsOfAFormerMembersRole(t *testing.T) {
	old := loadText(t, "teams: [{name: shop, streams: [shop.x], applications: [User:b]}]")
	for _, c := range []struct {
		next           string
		prune, isNamed bool
	}{
		{"teams: [{name: shop}]", true, true},
		{"teams: [{name: shop}]", false, false},
		{"teams: [{name: shop, prefixes: [store.]}]", true, true},
		{"teams: [{name: shop, prefixes: [store.]}]", false, true}, // no later run knows the prefix
	} {
		for i, remaining := range old.ACLs {
			current := stateOf(&spec.Spec{Defaults: old.Defaults, ACLs: old.ACLs[i : i+1]})

			plan, faults := newPlan(loadText(t, c.next), current, Policy{Prune: c.prune})
			notes := strings.Join(plan.Notes, "\n")
			isNamed := strings.Contains(notes, "User:b") && strings.Contains(notes, "no whole role in team shop")
			if len(faults) > 0 || isNamed != c.isNamed {
				t.Errorf("%+v with %v: faults = %v, notes = %q; want no fault, and a note that User:b keeps it: %t", c, remaining, faults, notes, c.isNamed)
			}
		}
	}
}

func TestNoRunLeavesARoleWhereNoLaterOneFindsIt(t *testing.T) {
	old := loadText(t, "teams: [{name: shop, applications: [User:b]}]")
	for _, c := range []struct {
		next  string
		prune bool
		want  []string
	}{
		{"teams: [{name: shop, prefixes: [store.]}]", false, []string{"User:b has a role"}},
		{"teams: [{name: shop, prefixes: [store.]}]", true, []string{"in a run that keeps the prefix"}},
		{"teams: [{name: shop, prefixes: [store.], readers: [User:b]}]", false, []string{"add --prune"}},
		{"teams: [{name: shop, prefixes: [store.], readers: [User:b]}]", true, nil},
		{"teams: [{name: shop, prefixes: [store., shop.]}]", false, nil},
		{"teams: [{name: shop, prefixes: [store.]}, {name: other, prefixes: [shop.]}]", false, nil},
	} {
		plan, faults := newPlan(loadText(t, c.next), stateOf(old), Policy{Prune: c.prune})
		var got []string
		for _, fault := range faults {
			got = append(got, fault.Error())
		}
		if !linesMatch(got, c.want) || strings.Contains(strings.Join(plan.Notes, "\n"), "no whole role") {
			t.Errorf("%s, pruning: %t: faults = %q, notes = %q; want %q, and no partial role", c.next, c.prune, got, plan.Notes, c.want)
		}
	}
}

func TestPlansWithTeams(t *testing.T) {
	loss := Policy{AllowRecordLoss: true}
	for _, c := range []struct {
		file   string
		policy Policy
		want   []string // a part of each step, and then of each fault
	}{
		{"topics: [{name: plain, replicationFactor: 2}]", loss, []string{"remove replicas", "team p: it needs at least 3"}},
		{"{topics: [{name: plain, replicationFactor: 2}], teams: [{name: p, prefixes: p, limits: {min.replicas: 2}}]}", loss,
			[]string{"configure teams", "remove replicas"}},
		{"cluster: {config: {team.p.contact: me, message.max.bytes: 9}}", Policy{Prune: true}, []string{"teams: team.p.contact=me", "configure cluster"}},
		{"teams: [{name: p, contact: me}]", Policy{CreateOnly: true}, nil},
		{"teams: [{name: q}]", Policy{CreateOnly: true}, []string{"team.q.prefixes=q."}},
	} {
		current := sampleState()
		current.defaults = map[string]string{"team.p.prefixes": "p", "team.p.min.replicas": "3"}
		plan, faults := newPlan(loadText(t, c.file), current, c.policy)
		var got []string
		for _, step := range plan.Steps {
			got = append(got, step.String())
		}
		for _, fault := range faults {
			got = append(got, fault.Error())
		}
		if !linesMatch(got, c.want) {
			t.Errorf("plan for %s = %q, want %q", c.file, got, c.want)
		}
	}
}

func TestInvalidTeamsAreRejected(t *testing.T) {
	for team, want := range map[string]string{
		"name: a.b":                          "invalid team name",
		"name: a, prefixes: []":              "at least one prefix",
		"name: a, prefixes: ['a,b']":         "invalid prefix",
		"name: a, prefixes: ['']":            "invalid prefix",
		"name: a, streams: [b.x]":            "must begin with a.",
		"name: a, readers: [bob]":            "invalid principal",
		"name: a, limits: {max.topics: 1}":   "unknown key",
		"name: a, quotas: {}":                "it has none",
		"name: default, readers: [User:bob]": "no members",
		"name: a}, {name: a":                 "already declared",
	} {
		_, err := spec.Load(spec.Sources{Paths: []string{"-"}, Stdin: strings.NewReader("teams: [{" + team + "}]")})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error for the team {%s} = %v, want %q", team, err, want)
		}
	}
}

func TestNoRequestHasMorePartitionsThanBrokersTake(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	var steps []Step
	for i := range 2000 {
		action := []Action{CreateTopic, AddPartitions}[i/1000]
		steps = append(steps, Step{Action: action, topic: spec.Topic{Partitions: 1 + random.IntN(1<<random.IntN(14))}})
	}

	sent := 0
	for batch := range batches(steps) {
		partitions := 0
		for _, step := range batch {
			partitions += step.topic.Partitions
		}
		if partitions > wire.MaxPartitionsPerRequest {
			t.Errorf("partitions of a request = %d, want at most %d", partitions, wire.MaxPartitionsPerRequest)
		}
		sent += len(batch)
	}
	if sent != len(steps) {
		t.Errorf("steps in requests = %d, want %d", sent, len(steps))
	}
}

func TestACheckFindsWhatFormerMembersAndRemovedTeamsKeep(t *testing.T) {
	const (
		outsider = "acls: [{principal: User:outsider, resource: {type: topic, name: shop.orders}, operations: [read]}]\n"
		both     = "teams: [{name: shop, readers: [User:a]}, {name: pay, readers: [User:b]}]"
	)
	withoutOneACL := func(current *state) { delete(current.acls, spec.Roles[2].Bindings("User:a", "shop.")[1]) }
	withoutKeysOfPay := func(current *state) { delete(current.defaults, "team.pay.prefixes") }

	for name, c := range map[string]struct {
		next   string
		prune  bool
		byHand func(*state)
		want   []string
	}{
		"no change":                   {next: both},
		"a file without teams":        {next: "topics: []"},
		"a whole role":                {next: "teams: [{name: shop}, {name: pay, readers: [User:b]}]", want: []string{"User:a"}},
		"a whole role that is pruned": {next: "teams: [{name: shop}, {name: pay, readers: [User:b]}]", prune: true},
		"a part of a role":            {"teams: [{name: shop}, {name: pay, readers: [User:b]}]", true, withoutOneACL, []string{"User:a"}},
		"a member of another team":    {next: "teams: [{name: shop}, {name: pay, readers: [User:a, User:b]}]", want: []string{"User:a"}},
		"a removed team":              {next: "teams: [{name: shop, readers: [User:a]}]", prune: true, want: []string{"User:b"}},
		"a removed team, and no keys": {"teams: [{name: shop, readers: [User:a]}]", true, withoutKeysOfPay, []string{"User:b"}},
	} {
		current := stateOf(loadText(t, outsider+both))
		if c.byHand != nil {
			c.byHand(current)
		}

		plan, faults := newPlan(loadText(t, c.next), current, Policy{Prune: c.prune, FindLeftovers: true})
		var got []string
		for _, leftover := range plan.Leftovers {
			got = append(got, leftover.Principal)
		}
		if got = slices.Compact(got); len(faults) > 0 || !slices.Equal(got, c.want) {
			t.Errorf("%s: principals with leftovers = %v, faults = %v; want %v", name, got, faults, c.want)
		}
	}
}
