package backup

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/security/acl"
	"barnabas/test/support/testseed"
)

// aclTable is a cluster's ACLs.
type aclTable map[acl.Pattern]acl.List

func (table aclTable) znodes() map[string][]byte {
	znodes := map[string][]byte{}
	for pattern, list := range table {
		znodes[pattern.Node().Path()] = acl.Encode(list.Entries)
	}
	return znodes
}

func (table aclTable) change(random *rand.Rand) {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	pattern := acl.Pattern{Resource: acl.Topic, Type: acl.Literal, Name: pick("app.a", "app.a-restored", "b", "*")}
	if random.IntN(3) == 0 {
		pattern.Type, pattern.Name = acl.Prefixed, pick("app.", "app.a", "app.a-")
	}
	if random.IntN(4) == 0 {
		delete(table, pattern)
		return
	}

	entry := acl.Entry{
		Principal: pick("User:ann", "User:bob", acl.AnyUser), Host: pick("*", "*", "127.0.0.1"),
		Operation:  []acl.Operation{acl.Read, acl.Read, acl.Write, acl.All}[random.IntN(4)],
		Permission: []acl.Permission{acl.Allow, acl.Allow, acl.Deny}[random.IntN(3)],
	}
	table[pattern] = acl.List{Entries: append(slices.Clone(table[pattern].Entries), entry)}
}

func TestARestoreNamesEveryoneWhoCouldNotReadTheOriginal(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 2000 {
		table, allowEveryone := aclTable{}, random.IntN(2) == 0
		for range random.IntN(6) {
			table.change(random)
		}
		last := &snapshot{ClusterID: "c", ACLs: table.znodes()}
		before := acl.NewPolicy(nil, allowEveryone).With(table)

		changes := random.IntN(4)
		for range changes {
			table.change(random)
		}
		after := acl.NewPolicy(nil, allowEveryone).With(table)
		name := []string{"app.a", "app.a-restored", "b"}[random.IntN(3)]

		change, err := compareAccess(last, "app.a", ClusterAccess{"c", table.znodes(), true, allowEveryone}, name)
		must(t, err)
		named := strings.Join(slices.Concat(change.LostDenies, change.NewerDenies, change.GainedAllows), "\n")
		report := fmt.Sprintf("%+v for %s, from %s to %s", change, name, last.ACLs, table.znodes())

		if changes == 0 && name == "app.a" && named+change.Open != "" {
			t.Fatalf("a false alarm: %s", report)
		}
		if slices.ContainsFunc(change.NewerDenies, func(deny string) bool { return slices.Contains(change.LostDenies, deny) }) {
			t.Fatalf("a Deny is named twice: %s", report)
		}

		// Under this policy, only a Deny of today keeps a user from the original.
		everyone := acl.Entry{Principal: acl.AnyUser, Host: "*", Operation: acl.All, Permission: acl.Allow}
		onlyDenies := after.With(aclTable{{Resource: acl.Topic, Type: acl.Prefixed, Name: "a"}: {Entries: []acl.Entry{everyone}}})

		for _, user := range []string{"User:ann", "User:bob", "User:stranger"} {
			for _, host := range []string{"127.0.0.1", "127.0.0.2"} {
				s := acl.Subject{Principal: user, Host: host}
				keptOut := !before.Permitted(s, acl.Topic, "app.a").Has(acl.Read) || !onlyDenies.Permitted(s, acl.Topic, "app.a").Has(acl.Read)
				gains := keptOut && after.Permitted(s, acl.Topic, name).Has(acl.Read)
				if gains && change.Open == "" && !strings.Contains(named, user) && !strings.Contains(named, acl.AnyUser) {
					t.Fatalf("%v gains access, and is not named: %s", s, report)
				}
			}
		}
	}
}

func TestARestoreWithoutAnAuthorizerWarnsOnlyIfTheBackupHasACLs(t *testing.T) {
	secured := aclTable{{Resource: acl.Topic, Type: acl.Literal, Name: "other"}: {Entries: []acl.Entry{
		{Principal: "User:ann", Host: "*", Operation: acl.Read, Permission: acl.Allow}}}}
	for want, table := range map[string]aclTable{"": nil, "this cluster has no authorizer": secured} {
		change, err := compareAccess(&snapshot{ClusterID: "old", ACLs: table.znodes()}, "t", ClusterAccess{ID: "new"}, "t")
		if err != nil || change.Open != want {
			t.Errorf("open because %q (%v), want %q", change.Open, err, want)
		}
	}
}

func TestUnreadableACLsAreNotComparedAsNone(t *testing.T) {
	at := acl.Pattern{Resource: acl.Topic, Type: acl.Prefixed, Name: "t"}.Node().Path()
	_, err := compareAccess(&snapshot{ACLs: map[string][]byte{at: []byte("{")}}, "t", ClusterAccess{HasAuthorizer: true}, "t")
	expectText(t, fmt.Sprint(err), "in the backup, the ACLs of Topic:PREFIXED:t are unreadable")
}

func TestTheACLsOfADeletedTopicComeFromItsLastSnapshot(t *testing.T) {
	// The topic exists in snapshots 3 to 5, counts as deleted up to 8, and has then expired.
	var history []*snapshot
	for seq := int64(1); seq <= 10; seq++ {
		s := legacySnapshot(seq)
		if seq < 3 || seq > 8 {
			delete(s.Topics, "t")
		} else if seq > 5 {
			s.Topics["t"].DeletedAt = minute(6)
		}
		history = append(history, s)
	}

	whole := newStore(t).add("old.1", history...)
	for known := int64(3); known <= 8; known++ {
		last, err := whole.lastWithTopic(t.Context(), "t", known)
		must(t, err)
		if last.Seq != 5 {
			t.Errorf("from snapshot %d, the last with the topic = %d, want 5", known, last.Seq)
		}
	}

	_, err := newStore(t).add("old.1", history[5:]...).lastWithTopic(t.Context(), "t", 7)
	expectText(t, fmt.Sprint(err), "no longer has a snapshot from before")
}
