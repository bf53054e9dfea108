package clients

import (
	"cmp"
	"slices"
)

// Orders are the values that Sort takes. The first is the default.
var Orders = []string{
	"failing", "traffic", "bytes-in", "bytes-out", "requests", "connections",
	"throttled", "rejected", "denials", "failed-logins", "name",
}

// Sort puts the highest value of one of the Orders first, and among equals the most traffic.
func Sort(all []Client, order string) {
	slices.SortFunc(all, func(a, b Client) int { return Compare(&a, &b, order) })
}

// Compare is the comparison of Sort.
func Compare(a, b *Client, order string) int {
	byName := cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Address, b.Address))
	if order == "name" {
		return byName
	}
	return cmp.Or(cmp.Compare(b.value(order), a.value(order)), cmp.Compare(b.value("traffic"), a.value("traffic")), byName)
}

func (c *Client) value(order string) int64 {
	switch order {
	case "traffic":
		return c.BytesIn + c.BytesOut
	case "bytes-in":
		return c.BytesIn
	case "bytes-out":
		return c.BytesOut
	case "requests":
		return int64(1000 * c.Requests)
	case "connections":
		return int64(c.Connections)
	case "throttled":
		return c.ThrottledMs
	case "rejected":
		return c.RejectedRecords
	case "denials":
		return c.Denials
	case "failed-logins":
		return c.FailedLogins
	}

	// Those that keep failing come before a flood of strangers that have each failed once.
	if len(c.Failures) == 0 {
		return 0
	}
	return 1 + c.RejectedRecords + c.Denials + c.FailedLogins
}

// IsRoutine reports whether the client is another broker, and works.
func (c *Client) IsRoutine() bool { return c.Broker && len(c.Failures) == 0 }
