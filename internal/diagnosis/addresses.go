package diagnosis

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/problem"
)

var addressShared = problem.Define(problem.Definition{
	Code: "advertised-address-shared", Severity: problem.Warning,
	Meaning: "Several brokers advertise the same host and port, such as a load balancer's. A client must reach the leader of each partition, " +
		"so the clients of that listener cannot use the partitions of all but one of them.",
	Remedy:  "Give each broker [a name or a port of its own](../operate/outside.md) in `advertised.listeners`.",
	Runbook: "docs/operate/outside.md",
})

func (b *Broker) checkAddresses(context.Context) ([]problem.Problem, error) {
	return sharedAddressProblems(b.Metadata.Cluster().Brokers, b.Health.Verdict().Suspects()), nil
}

// sharedAddressProblems leaves out the suspects of failure detection. A dead broker stays
// registered until its session expires, and its successor may already have its address.
func sharedAddressProblems(brokers []*metadata.Broker, suspects []int32) []problem.Problem {
	advertisers := map[string][]int32{}
	listeners := map[string]string{}
	for _, broker := range brokers {
		if slices.Contains(suspects, broker.ID) {
			continue
		}
		for _, e := range broker.Endpoints {
			address := net.JoinHostPort(strings.ToLower(e.Host), strconv.Itoa(int(e.Port)))
			if !slices.Contains(advertisers[address], broker.ID) {
				advertisers[address] = append(advertisers[address], broker.ID)
				listeners[address] = e.Listener
			}
		}
	}

	var problems []problem.Problem
	for _, address := range slices.Sorted(maps.Keys(advertisers)) {
		ids := advertisers[address]
		if len(ids) < 2 {
			continue
		}
		cause := fmt.Sprintf("brokers %v all advertise %s, so clients of the listener %s cannot choose among them", ids, address, listeners[address])
		problems = append(problems, addressShared.New(problem.Cluster(), cause, problem.Remedy{
			Text: "Give each broker a name or a port of its own in advertised.listeners. A load balancer's address is only for bootstrap.servers.",
		}))
	}
	return problems
}
