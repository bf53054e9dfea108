package simulation

import (
	"fmt"
	"maps"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/tool"
	"barnabas/internal/tool/cli"
)

// A dimension is a way in which a cluster can be large. Its value is its letter in growthTable.
type dimension string

const (
	byBrokers    dimension = "B"
	byTopics     dimension = "T"
	byPartitions dimension = "P" // of one topic
	byGroups     dimension = "G"
	byMembers    dimension = "M" // of one group
	byUsers      dimension = "U"
	byACLs       dimension = "A"
)

type sizes map[dimension]int

// leastSizes are those of the dimensions that do not grow. The smaller they are, the less they hide.
var leastSizes = sizes{byBrokers: 4, byTopics: 1, byPartitions: 4, byGroups: 1, byMembers: 1, byUsers: 1, byACLs: 1}

// A comparison is two clusters that differ in one dimension.
type comparison struct {
	name         string
	dimension    dimension
	small, large int
	roundTrip    time.Duration // between any two hosts. Only this and timers take virtual time
}

const (
	// far makes round trips in series stand out from the waits for timers.
	far = 20 * time.Millisecond
	// near lets a broker react to each event of its peers. From afar it would handle several at once.
	near = time.Millisecond
)

// comparisons begin with a full page of the UI, which has 50 rows.
var comparisons = []comparison{
	{"brokers", byBrokers, 6, 24, near},
	{"topics", byTopics, 50, 400, far},
	{"partitions", byPartitions, 50, 400, far},
	{"groups", byGroups, 50, 400, far},
	{"members", byMembers, 50, 500, far},
	{"users", byUsers, 50, 400, far},
	{"ACLs", byACLs, 50, 400, far},
}

// TestGrowth runs each operation of growthTable on a small and a large cluster of each dimension,
// and fails if a cost grows faster than the table allows.
//
//race:off counts requests in large clusters
func TestGrowth(t *testing.T) {
	for _, c := range comparisons {
		t.Run(c.name, c.run)
	}
}

func (c comparison) run(t *testing.T) {
	small := map[string]cost{}
	c.forEachOperation(t, c.small, func(op operation, measure func() cost) { small[op.name] = measure() })
	if t.Failed() {
		return
	}

	c.forEachOperation(t, c.large, func(op operation, measure func() cost) {
		large := measure()
		if !op.changes && len(c.excesses(op, small[op.name], large)) > 0 {
			// The brokers' periodic work may have coincided with it. That does not happen twice in a row.
			large = measure()
		}

		t.Logf("%s: %v, then %v", op.name, small[op.name], large)
		if excesses := c.excesses(op, small[op.name], large); len(excesses) > 0 {
			t.Errorf("%s: the cost grows too much from %d to %d %s:\n%s\ntraffic with %d: %v\ntraffic with %d: %v",
				op.name, c.small, c.large, c.name, strings.Join(excesses, "\n"), c.small, small[op.name].traffic, c.large, large.traffic)
		}
	})
}

// forEachOperation visits growthTable on a new cluster.
func (c comparison) forEachOperation(t *testing.T, size int, visit func(op operation, measure func() cost)) {
	n := maps.Clone(leastSizes)
	n[c.dimension] = size

	cluster := largeCluster{brokers: n[byBrokers], roundTrip: c.roundTrip, meter: &meter{traffic{}}, configure: configureForGrowth}
	cluster.run(t, func(s site) error {
		if err := s.populate(n); err != nil {
			return fmt.Errorf("fill a cluster of %d %s: %w", size, c.name, err)
		}
		for _, op := range growthTable {
			visit(op, func() cost {
				measured, err := op.measure(s, n, c.roundTrip)
				if err != nil {
					t.Errorf("%s fails with %d %s: %v", op.name, size, c.name, err)
				}
				return measured
			})
		}
		return nil
	})
}

// excesses describes the counts that have grown too fast.
func (c comparison) excesses(op operation, small, large cost) (found []string) {
	// Noise is what does not depend on the size: which broker a client happens to ask, and
	// for a change, when it meets the brokers' timers. It is far below one request for each added topic.
	noise := cost{requests: 10, bytes: 4000, zookeeper: 10, series: 8}
	if op.changes {
		noise = cost{requests: 40, bytes: 30_000, zookeeper: 100, series: int(2500 * time.Millisecond / c.roundTrip)}
	}

	// Each Metadata response lists all brokers, in about 20 bytes each. One request to each would take over 700.
	if c.dimension == byBrokers {
		noise.bytes += 100 * (c.large - c.small)
	}

	for _, count := range []struct {
		name                string
		allowance           string
		small, large, noise int
	}{
		{"Kafka requests", op.growth.requests, small.requests, large.requests, noise.requests},
		{"bytes", op.growth.bytes, small.bytes, large.bytes, noise.bytes},
		{"ZooKeeper requests", op.growth.zookeeper, small.zookeeper, large.zookeeper, noise.zookeeper},
		{"round trips in series", op.growth.series, small.series, large.series, noise.series},
	} {
		power := powerOf(c.dimension, count.allowance)
		if limit := c.limit(count.small, power) + count.noise; count.large > limit {
			found = append(found, fmt.Sprintf("%s = %d and %d, want at most %d, which is %s",
				count.name, count.small, count.large, limit, []string{"constant", "linear", "quadratic"}[power]))
		}
	}
	return found
}

// limit lets a count grow with a power of the size, and by a quarter more. The next power is over three times as high.
func (c comparison) limit(small, power int) int {
	// What a broker does for each of its peers grows a little faster than the brokers.
	ratio := float64(c.large-1) / float64(c.small-1)
	return int(1.25 * float64(small) * math.Pow(ratio, float64(power)))
}

// powerOf returns 0, 1 or 2 for an allowance such as "B² T P".
func powerOf(d dimension, allowance string) int {
	terms := strings.Fields(allowance)
	switch {
	case slices.Contains(terms, string(d)+"²"):
		return 2
	case slices.Contains(terms, string(d)):
		return 1
	}
	return 0
}

// cost is what one run of an operation took.
type cost struct {
	requests, bytes, zookeeper, series int
	traffic                            traffic
}

func (c cost) String() string {
	return fmt.Sprintf("%d requests, %d B, %d to ZooKeeper, %d in series", c.requests, c.bytes, c.zookeeper, c.series)
}

func (op operation) measure(s site, n sizes, roundTrip time.Duration) (c cost, err error) {
	s.w.net.takeTraffic()
	began := time.Now()
	err = op.run(s, n)
	c.series = int(time.Since(began) / roundTrip)
	if op.changes {
		wait(s.ctx, time.Second) // the other brokers still react
	}

	c.traffic = s.w.net.takeTraffic()
	counts := op.counts
	if counts == nil {
		counts = isRequested
	}
	maps.DeleteFunc(c.traffic, func(kind requestKind, _ volume) bool { return !counts(kind) })

	for kind, v := range c.traffic {
		c.bytes += v.bytes
		if kind.protocol == zookeeperProtocol {
			c.zookeeper += v.requests
		} else {
			c.requests += v.requests
		}
	}
	return c, err
}

// TestGrowthIsMeasuredForAllThatReads keeps growthTable complete.
func TestGrowthIsMeasuredForAllThatReads(t *testing.T) {
	var names []string
	for _, c := range tool.Commands() {
		for _, action := range c.Actions {
			if action.Effect == cli.Reads {
				names = append(names, strings.TrimSpace(c.Name+" "+action.Word))
			}
		}
	}

	source, err := os.ReadFile("../../internal/ui/server.go")
	routes := regexp.MustCompile(`"GET (/api/[^"]+)"`).FindAllStringSubmatch(string(source), -1)
	if len(routes) == 0 {
		t.Fatalf("found no routes of the UI: %v", err)
	}
	for _, route := range routes {
		names = append(names, route[1])
	}

	for _, name := range names {
		measured := slices.ContainsFunc(growthTable, func(op operation) bool {
			return op.name == name || strings.HasPrefix(op.name, name+" ") || strings.HasPrefix(op.name, name+"?")
		})
		if _, exempt := notMeasured[name]; measured == exempt {
			t.Errorf("%q must be in either growthTable or notMeasured", name)
		}
	}
	for name := range notMeasured {
		if !slices.Contains(names, name) {
			t.Errorf("notMeasured has %q, which is no command or page that reads", name)
		}
	}
}
