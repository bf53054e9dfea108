package clients

import (
	"slices"

	table "barnabas/internal/service/clients"
	"barnabas/internal/sys/prose"
)

// FoldAdminClients replaces the admin clients of each user with their sum, because every command
// leaves one behind. A user's only one stays as it is. The result is for display, and is not sorted.
func FoldAdminClients(all []Client) (rows []Client) {
	byUser := map[table.Identity][]Client{}
	for _, c := range all {
		if !table.AdminClientID.MatchString(c.ClientID) {
			rows = append(rows, c)
			continue
		}
		user := table.Identity{Principal: c.Principal, Unauthenticated: c.Unauthenticated, Broker: c.Broker}
		byUser[user] = append(byUser[user], c)
	}

	for _, members := range byUser {
		rows = append(rows, fold(members))
	}
	return rows
}

func fold(members []Client) Client {
	if len(members) == 1 {
		return members[0]
	}

	sum := Client{Identity: members[0].Identity, IdleMs: members[0].IdleMs, Failures: []table.Failure{}}
	var addresses, software []string
	for _, c := range members {
		sum.addCounts(c.Report)
		sum.ThrottledMs += c.ThrottledMs
		sum.Brokers = append(sum.Brokers, c.Brokers...)
		addresses = append(addresses, c.Address)
		if c.Software != "" {
			software = append(software, c.Software)
		}
	}

	slices.Sort(sum.Brokers)
	sum.Brokers = slices.Compact(sum.Brokers)
	sum.ClientID = "adminclient-*"
	sum.Address = JoinFew(addresses, 3)
	sum.Software = JoinFew(software, 3)
	sum.OnlyFailures = members[0].OnlyFailures
	sum.Folded = len(members)
	return sum
}

// JoinFew sorts the values, and returns the first few distinct ones and the number of the others.
func JoinFew(values []string, most int) string {
	slices.Sort(values)
	return prose.First(slices.Compact(values), most)
}
