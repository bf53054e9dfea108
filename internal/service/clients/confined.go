package clients

import (
	"slices"
	"strings"
	"unique"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
)

// This file limits the reports to a caller that is confined to its team (invariant 7).

var errNotInside = &command.Error{
	Code: wire.ClusterAuthorizationFailed, Message: "not authorized: a team may list only the clients of its own topics",
}

// loginGroups are the groups of a login, as a comparable value that equal logins share. The zero value has none.
type loginGroups struct{ joined unique.Handle[string] }

func newLoginGroups(names []string) loginGroups {
	if len(names) == 0 {
		return loginGroups{}
	}
	return loginGroups{unique.Make(strings.Join(names, "\x00"))}
}

func (g loginGroups) names() []string {
	if g == (loginGroups{}) {
		return nil
	}
	return strings.Split(g.joined.Value(), "\x00")
}

// isNamed reports whether the insiders of a topic or group may learn who a client is. A broker has every
// right, but is in no team.
func isNamed(caller command.Caller, id Identity, login loginGroups, resource string) bool {
	return !id.Broker && caller.Other(id.Principal, id.Address, login.names()).IsInsider(resource)
}

// isOwn reports whether a client has logged in as the caller. Those without a login are not one user.
func isOwn(caller command.Caller, id Identity) bool {
	return id.Principal == caller.Principal && !id.Unauthenticated && id.Principal != "User:ANONYMOUS"
}

// confine returns the failures of another principal's client on the caller's topics and groups: in one
// report that names the client, and in one that does not. Each is left out if it has none.
func (c *Client) confine(caller command.Caller, whole Report) (reports []Report) {
	c.mu.Lock()
	login := c.mu.login
	c.mu.Unlock()

	named := Report{Identity: c.id, Software: whole.Software, OnlyFailures: true}
	outside := Report{Outside: true, OnlyFailures: true}
	for _, f := range whole.Failures {
		switch {
		case c.id.Unauthenticated || !caller.SeesInside(f.ResourceType, f.Resource):
		case isNamed(caller, c.id, login, f.Resource):
			named.Failures = append(named.Failures, f)
		default:
			outside.Failures = append(outside.Failures, f)
		}
	}

	for _, r := range []Report{named, outside} {
		if len(r.Failures) > 0 {
			r.IdleMs = r.Failures[0].AgeMs // its last request may have been for another team
			reports = append(reports, r)
		}
	}
	return reports
}

// addOutsideUse adds a client's use to that of all clients outside the team.
func addOutsideUse(all []Use, u Use) []Use {
	u.Identity, u.Software = Identity{Outside: true, Broker: u.Broker && u.Inspects}, ""

	i := slices.IndexFunc(all, func(known Use) bool { return known.Identity == u.Identity && known.Inspects == u.Inspects })
	if i < 0 {
		return append(all, u)
	}
	all[i].Rate += u.Rate
	all[i].IdleMs = min(all[i].IdleMs, u.IdleMs)
	return all
}
