package acl

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/testseed"
)

// login is a subject as the model sees it.
type login struct {
	principal, host string
	groups          []string
}

// model decides by scanning every ACL, and shares no code with Policy.
type model struct {
	acls         []Binding
	allowIfNoACL bool
}

func (l login) matches(e Entry) bool {
	group, isGroup := strings.CutPrefix(e.Principal, "Group:")
	named := e.Principal == l.principal || e.Principal == "User:*" || isGroup && slices.Contains(l.groups, group)
	return named && (e.Host == "*" || e.Host == l.host)
}

// has reports whether an ACL whose pattern is selected gives l this permission for one of the operations.
func (m model) has(l login, selected func(Pattern) bool, permission Permission, ops ...Operation) bool {
	return slices.ContainsFunc(m.acls, func(b Binding) bool {
		e := b.Entry
		return selected(b.Pattern) && l.matches(e) && e.Permission == permission && (e.Operation == All || slices.Contains(ops, e.Operation))
	})
}

func isWildcard(p Pattern) bool { return p.Type == Literal && p.Name == "*" }

func (m model) permits(l login, op Operation, topic string) bool {
	covers := func(p Pattern) bool {
		return isWildcard(p) || p.Name == topic || p.Type == Prefixed && strings.HasPrefix(topic, p.Name)
	}
	impliedBy := map[Operation][]Operation{Describe: {Read, Write, Delete, Alter}, DescribeConfigs: {AlterConfigs}}
	covered := slices.ContainsFunc(m.acls, func(b Binding) bool { return covers(b.Pattern) })

	switch {
	case l.principal == "User:root":
		return true
	case !covered:
		return m.allowIfNoACL
	}
	return m.has(l, covers, Allow, append(impliedBy[op], op)...) && !m.has(l, covers, Deny, op)
}

// permitsAny follows Kafka's authorizeByResourceType.
func (m model) permitsAny(l login, op Operation) bool {
	switch {
	case l.principal == "User:root":
		return true
	case m.has(l, isWildcard, Deny, op):
		return false
	case m.allowIfNoACL || m.has(l, isWildcard, Allow, op):
		return true
	}
	return m.has(l, func(allowed Pattern) bool {
		dominates := func(p Pattern) bool {
			return p == allowed || p.Type == Prefixed && strings.HasPrefix(allowed.Name, p.Name)
		}
		return !m.has(l, dominates, Deny, op)
	}, Allow, op)
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// The names are chosen to collide: with a user's, with the wildcard, and by letter case.
var groupNames = []string{"pay", "Pay", "ops", "alice", "root", "*", "/a/b", "Group:pay", "User:alice"}

func randomModel(r *rand.Rand) model {
	m := model{allowIfNoACL: r.IntN(4) == 0}
	for range r.IntN(30) {
		group := "Group:" + pick(r, groupNames...)
		m.acls = append(m.acls, Binding{
			Pattern{Topic, pick(r, Literal, Prefixed), pick(r, "*", "a", "ab", "b")},
			Entry{
				Principal:  pick(r, group, group, group, group, "User:alice", "User:pay", "User:*", "group:pay"),
				Host:       pick(r, "*", "*", "10.0.0.1", "10.0.0.2"),
				Operation:  pick(r, All, Read, Write, Describe, AlterConfigs),
				Permission: pick(r, Allow, Allow, Deny),
			},
		})
	}
	return m
}

func randomLogin(r *rand.Rand) login {
	// A delegation token may be owned by Group:pay.
	l := login{principal: pick(r, "User:alice", "User:alice", "User:bob", "User:root", "Group:pay"), host: pick(r, "10.0.0.1", "10.0.0.2")}
	for range pick(r, 0, 1, 2, 3, 8) {
		l.groups = append(l.groups, pick(r, groupNames...))
	}
	return l
}

func TestDecisionsForRandomGroupsAgreeWithAModel(t *testing.T) {
	seed := testseed.New(t)
	r := rand.New(rand.NewPCG(seed, 0))
	for range 1000 {
		m := randomModel(r)
		lists := map[Pattern]List{}
		for _, b := range m.acls {
			lists[b.Pattern] = List{Entries: append(lists[b.Pattern].Entries, b.Entry)}
		}
		policy := NewPolicy([]string{"User:root", "Group:root"}, m.allowIfNoACL).With(lists)

		for range 5 {
			l := randomLogin(r)
			subject := Subject{Principal: l.principal, Host: l.host, Groups: NewGroups(l.groups)}
			for _, op := range []Operation{Read, Write, Delete, Describe, DescribeConfigs} {
				topic := pick(r, "a", "ab", "abc", "b", "c")
				if got, want := policy.Permitted(subject, Topic, topic).Has(op), m.permits(l, op, topic); got != want {
					t.Fatalf("seed %d: %v may %v %s = %t, want %t under %+v", seed, l, op, topic, got, want, m)
				}
			}
			if got, want := policy.PermitsAny(subject, Write, Topic), m.permitsAny(l, Write); got != want {
				t.Fatalf("seed %d: %v may write some topic = %t, want %t under %+v", seed, l, got, want, m)
			}
		}
	}
}

// manyGroups returns a member of 200 groups and 20,000 ACLs, of which 50 for groups cover the topic "orders".
func manyGroups() (*Policy, Subject) {
	guid := func(i int) string { return fmt.Sprintf("7f3c1b9e-52aa-4d1c-9e0b-%012d", i) }
	var names []string
	for i := range 200 {
		names = append(names, guid(i))
	}

	lists := map[Pattern]List{}
	for i := range 20_000 {
		pattern := Pattern{Topic, Literal + PatternType(i%2), fmt.Sprint("team-", i)}
		if i < 50 {
			pattern = Pattern{Topic, Literal, "orders"}
		}
		lists[pattern] = List{Entries: append(lists[pattern].Entries, Entry{GroupPrefix + guid(i+199), "*", Write, Allow})}
	}
	return NewPolicy(nil, false).With(lists), Subject{Principal: "User:alice", Host: "10.0.0.1", Groups: NewGroups(names)}
}

func TestADecisionForGroupsDoesNotAllocate(t *testing.T) {
	policy, member := manyGroups()
	var permitted Operations
	allocations := testing.AllocsPerRun(100, func() { permitted = policy.Permitted(member, Topic, "orders") })
	if allocations != 0 || !permitted.Has(Write) {
		t.Errorf("allocations = %v and may write = %t, want 0 and true", allocations, permitted.Has(Write))
	}
}

func TestAPolicyKnowsWhetherItDeniesAGroup(t *testing.T) {
	policy := NewPolicy(nil, false)
	for _, step := range []struct {
		topic   string
		entries []Entry
		want    bool
	}{
		{"a", []Entry{{"Group:g", "*", Read, Allow}, {"User:u", "*", Read, Deny}}, false},
		{"a", []Entry{{"Group:g", "*", Read, Deny}, {"Group:h", "*", Read, Deny}}, true},
		{"b", []Entry{{"Group:g", "*", Read, Deny}}, true},
		{"a", nil, true},
		{"b", []Entry{{"Group:g", "*", Read, Allow}}, false},
	} {
		policy = policy.With(map[Pattern]List{{Topic, Literal, step.topic}: {Entries: step.entries}})
		if got := policy.DeniesGroups(); got != step.want {
			t.Errorf("DeniesGroups once %s has %v = %t, want %t", step.topic, step.entries, got, step.want)
		}
	}
}

func TestAPolicyKnowsWhetherItNamesAGroup(t *testing.T) {
	policy := NewPolicy(nil, false)
	for _, step := range []struct {
		topic   string
		entries []Entry
		want    bool
	}{
		{"a", []Entry{{"User:u", "*", Read, Allow}}, false},
		{"a", []Entry{{"Group:g", "*", Read, Allow}, {"Group:h", "*", Read, Allow}}, true},
		{"b", []Entry{{"Group:g", "*", Read, Deny}}, true},
		{"a", nil, true},
		{"b", []Entry{{"User:u", "*", Read, Deny}}, false},
	} {
		policy = policy.With(map[Pattern]List{{Topic, Literal, step.topic}: {Entries: step.entries}})
		if got := policy.NamesGroups(); got != step.want {
			t.Errorf("NamesGroups once %s has %v = %t, want %t", step.topic, step.entries, got, step.want)
		}
	}
}

func BenchmarkPermittedByGroups(b *testing.B) {
	policy, member := manyGroups()
	for b.Loop() {
		policy.Permitted(member, Topic, "orders")
	}
}
