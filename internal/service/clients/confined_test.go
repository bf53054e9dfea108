package clients

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/protocol/command"
)

// member returns a caller that is confined to the names that begin with "t". The group "shop" makes an insider.
func member(principal, _ string, groups []string) command.Caller {
	isInside := func(name string) bool { return slices.Contains(groups, "shop") && strings.HasPrefix(name, "t") }
	return command.Caller{
		Principal: principal, Confined: true, IsInsider: isInside, Other: member,
		MayDescribe: func(_ command.Resource, name string) bool { return isInside(name) },
	}
}

func TestATeamGetsOnlyTheFailuresOfOthersOnItsOwnTopics(t *testing.T) {
	denied := Cause{Kind: Denied, Detail: "Write", ResourceType: command.Topic, Resource: "t"}
	colleague := Identity{Principal: "User:bob", ClientID: "app", Address: "127.0.0.2"}
	anonymous := Identity{Principal: "User:ANONYMOUS"}
	for name, c := range map[string]struct {
		caller string
		id     Identity
		groups []string
		want   Identity
	}{
		"an insider by a group of its login":    {"User:alice", colleague, []string{"other", "shop"}, colleague},
		"the same user without that group":      {"User:alice", colleague, []string{"other"}, Identity{Outside: true}},
		"a broker":                              {"User:alice", Identity{Principal: "User:node", Broker: true}, []string{"shop"}, Identity{Outside: true}},
		"another client without a login at all": {"User:ANONYMOUS", anonymous, nil, Identity{Outside: true}},
	} {
		var table Table
		client := table.Connect(c.id, epoch)
		client.SetLoginGroups(c.groups)
		client.Count(1000, 1000, epoch)
		client.Deny("Write", command.Topic, "t", epoch)
		client.Reject(5, "INVALID_RECORD", "elsewhere", epoch)
		table.Connect(Identity{Principal: c.caller, Unauthenticated: true}, epoch).FailLogin("wrong password", epoch)

		got := table.list(member(c.caller, "", []string{"shop"}), Selection{}, epoch)
		if want := []Report{{Identity: c.want, Failures: []Failure{{Cause: denied}}, OnlyFailures: true}}; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: reports = %+v, want %+v", name, got, want)
		}
	}
}

func TestATopicsClientIsNamedByTheGroupsOfItsOwnLogin(t *testing.T) {
	f, h := newTopicsFixture(10), new(hostedTopic)
	for i, groups := range [][]string{{"shop"}, {"bank"}, nil} {
		f.table.Connect(app(i), f.now).SetLoginGroups(groups)
		f.note(app(i), Reads, h, 100)
	}

	got := map[Identity]int64{}
	for _, u := range f.report(member("User:alice", "", []string{"shop"}), "t", h, true, f.now).Uses {
		got[u.Identity] = u.Rate
	}
	if want := (map[Identity]int64{app(0): 100, {Outside: true}: 200}); !reflect.DeepEqual(got, want) {
		t.Errorf("rates = %+v, want %+v", got, want)
	}
	if got := f.Rate(h, Reads, f.now); got != 300 {
		t.Errorf("the topic's rate = %d, want 300", got)
	}
}
