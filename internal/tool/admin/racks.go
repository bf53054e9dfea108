package admin

import (
	"fmt"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/tool/cli"
)

// fullestRack returns the rack with the most of these brokers, and their number. A broker
// whose rack is unknown counts as a rack of its own.
func fullestRack(c *balance.Cluster, ids []int32) (rack string, most int) {
	counts := map[string]int{}
	for _, id := range ids {
		if b := c.Broker(id); b != nil && b.Rack != "" {
			if counts[b.Rack]++; counts[b.Rack] > most {
				rack, most = b.Rack, counts[b.Rack]
			}
		}
	}
	return rack, max(most, 1)
}

// planWarnings reports the moves that gather a partition's replicas in one rack, which the
// planner allows only where it has no choice.
func planWarnings(c *balance.Cluster, plan *balance.Plan) []string {
	var example string
	n := 0
	for _, m := range plan.Moves {
		_, before := fullestRack(c, m.From)
		if rack, after := fullestRack(c, m.To); after > before && len(m.To) <= len(m.From) {
			example = fmt.Sprintf("%s, with %d of %d replicas in rack %s", m.TopicPartition(), after, len(m.To), rack)
			n++
		}
	}
	if n == 0 {
		return nil
	}
	return []string{fmt.Sprintf("this plan makes %s depend more on one rack, such as %s",
		cli.Counted(n, "partition"), example)}
}

// voterWarnings reports a quorum that depends on one rack although there are enough to avoid that.
func voterWarnings(c *balance.Cluster, voters []int32) []string {
	racks := map[string]bool{}
	for _, b := range c.Brokers {
		if b.Rack != "" {
			racks[b.Rack] = true
		}
	}
	rack, most := fullestRack(c, voters)
	if len(racks) < 3 || most < 2 || 2*most < len(voters) {
		return nil
	}
	return []string{fmt.Sprintf("the loss of rack %s would stop the quorum: it has %d of the %d voters",
		rack, most, len(voters))}
}

func printWarnings(c *cli.Call, warnings []string) {
	for _, w := range warnings {
		c.Printf("Warning: %s.\n", w)
	}
}
