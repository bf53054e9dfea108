package diagnosis

import (
	"strings"
	"testing"

	"barnabas/internal/cluster/metadata"
)

func TestOnlyAnAddressOfSeveralLiveBrokersIsAProblem(t *testing.T) {
	at := func(host string, port int32) metadata.Endpoint {
		return metadata.Endpoint{Listener: "EXTERNAL", Host: host, Port: port}
	}
	for name, c := range map[string]struct {
		brokers  [][]metadata.Endpoint
		suspects []int32
		want     string
	}{
		"a port each":                 {brokers: [][]metadata.Endpoint{{at("lb", 1)}, {at("lb", 2)}}},
		"a name each":                 {brokers: [][]metadata.Endpoint{{at("a", 443)}, {at("b", 443)}}},
		"two listeners of one broker": {brokers: [][]metadata.Endpoint{{at("a", 443), at("a", 443)}, {at("b", 443)}}},
		"a dead broker's successor":   {brokers: [][]metadata.Endpoint{{at("a", 443)}, {at("a", 443)}}, suspects: []int32{1}},
		"a load balancer": {
			brokers: [][]metadata.Endpoint{{at("a", 1), at("lb", 443)}, {at("b", 443)}, {at("c", 1), at("LB", 443)}},
			want:    "brokers [1 3] all advertise lb:443",
		},
	} {
		var brokers []*metadata.Broker
		for i, endpoints := range c.brokers {
			brokers = append(brokers, &metadata.Broker{ID: int32(i + 1), Endpoints: endpoints})
		}

		var causes []string
		for _, p := range sharedAddressProblems(brokers, c.suspects) {
			cause, _, _ := strings.Cut(p.Cause, ",")
			causes = append(causes, cause)
		}
		if got := strings.Join(causes, "; "); got != c.want {
			t.Errorf("%s: causes = %q, want %q", name, got, c.want)
		}
	}
}
