package matrix

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var joinVersions = []int16{5, 9}

func migrationRows() []row {
	migrating := slices.Concat(classicStates(), mixedStates(), reconciliationStates(consumer), []state{
		newState("last consumer", stable("a:consumer", "b:eager")),
		newState("last consumer static", stable("a:consumer:static", "b:eager:static")),
		newState("last consumer waiting", stable("b:eager:static"), starts("a:consumer:static")),
		newState("last consumer assigning", stable("a:consumer:static", "b:eager:static", "c:eager"), stops("c")),
		newState("last consumer revoking", stable("a:consumer:static"), starts("b:eager"), steps("b"), steps("a")),
		newState("last two consumers", stable("a:consumer:static", "b:consumer:static", "c:eager")),
		newState("classic static preparing", stable("a:eager:static", "b:eager"), stops("b")),
		newState("classic with user data", func(g *group) { g.add("a:eager").userData = []byte("state") }, (*group).settle),
	})
	return slices.Concat(
		cross(migrating, arrivals(), restarts(), removals()),
		cross(typeStates(), arrivals()),
		cross(slices.Concat(typeStates(), mixedStates()), classicRequests()),
		rolls(),
	)
}

// start sends the first request of a new client. version is that of JoinGroup.
func (g *group) start(spec string, version int16, topics ...string) string {
	c := g.add(spec)
	c.joinVersion = version
	c.topics = topics
	return c.step()
}

func arrivals() (actions []action) {
	for _, spec := range []string{"n:eager", "n:cooperative", "n:eager:static", "n:consumer", "a:eager:static", "a:consumer:static"} {
		actions = append(actions, action{spec + " starts", joinVersions, func(g *group, version int16) string {
			return g.start(spec, version, "left")
		}})
	}
	return actions
}

func restarts() []action {
	actions := []action{{"a stops", []int16{1}, func(g *group, _ int16) string { return g.client("a").stop() }}}
	for _, kind := range []string{eager, cooperative, consumer} {
		for _, topic := range []string{"left", "right"} {
			name := fmt.Sprintf("a restarts as %s on %s", kind, topic)
			actions = append(actions, action{name, joinVersions, func(g *group, version int16) string {
				return g.restart("a", kind, version, topic)
			}})
		}
	}
	return actions
}

func (g *group) restart(name, kind string, version int16, topics ...string) string {
	old := g.client(name)
	if !old.stopped {
		old.stop()
	}
	g.collectJoins()
	spec := name + ":" + kind
	if old.instance != nil {
		spec += ":static"
	}
	return g.start(spec, version, topics...)
}

// removals are those of an administrator, after the members have crashed.
func removals() (actions []action) {
	for _, names := range [][]string{{"a"}, {"a", "b"}, {"a", "stranger"}} {
		name := "remove " + strings.Join(names, " and ")
		actions = append(actions, action{name, []int16{3, 5}, func(g *group, version int16) string {
			var members []member
			for _, name := range names {
				c := g.client(name)
				c.stopped = true
				if c.instance != nil {
					members = append(members, member{InstanceID: c.instance})
				} else {
					members = append(members, member{MemberID: c.id})
				}
			}
			return g.remove(version, members...)
		}})
	}
	return actions
}

func classicRequests() (actions []action) {
	for _, s := range senders {
		beat := func(g *group, version int16) string {
			from := s.of(g.client("a"))
			r := &kmsg.HeartbeatRequest{Version: version, Group: g.id, MemberID: from.id, InstanceID: from.instance, Generation: from.epoch}
			return codeName(ask[*kmsg.HeartbeatResponse](g, r).ErrorCode)
		}
		sync := func(g *group, version int16) string {
			from := s.of(g.client("a"))
			response := ask[*kmsg.SyncGroupResponse](g, &kmsg.SyncGroupRequest{
				Version: version, Group: g.id, MemberID: from.id, InstanceID: from.instance, Generation: from.epoch,
				ProtocolType: new("consumer"), Protocol: new("range"),
			})
			return fmt.Sprint(codeName(response.ErrorCode), " ", g.decodeAssignment(response.MemberAssignment))
		}
		actions = append(actions,
			action{"Heartbeat from " + s.name, []int16{0, 4}, beat},
			action{"SyncGroup from " + s.name, []int16{0, 5}, sync},
		)
	}
	return actions
}

// rolls restart every member with the other protocol, one at a time.
func rolls() (rows []row) {
	for _, kinds := range [][2]string{{eager, consumer}, {cooperative, consumer}, {consumer, eager}, {consumer, cooperative}} {
		for _, membership := range []string{"dynamic", "static"} {
			for _, names := range [][]string{{"a"}, {"a", "b"}, {"a", "b", "c"}} {
				var specs []string
				for _, name := range names {
					specs = append(specs, name+":"+kinds[0]+":"+membership)
				}
				roll := func(g *group, version int16) string {
					var seen []string
					for _, name := range names {
						g.restart(name, kinds[1], version, "left")
						g.settle()
						seen = append(seen, g.describe())
					}
					return strings.Join(seen, "; ")
				}
				from := newState(fmt.Sprint(len(names), " ", membership, " ", kinds[0]), hasOffset, stable(specs...))
				rows = append(rows, row{from, action{"roll to " + kinds[1], joinVersions, roll}})
			}
		}
	}
	return rows
}
