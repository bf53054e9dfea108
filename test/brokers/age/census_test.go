//go:build interop && soak

package age

import (
	"errors"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/test/support/fixture"
)

const (
	// A census is settled once no count has fallen for quietTime. While one is above that of the
	// previous round, the expiries get up to settleTime.
	quietTime  = 10 * time.Second
	settleTime = 90 * time.Second
)

// uncounted matches what has a fixed retention or cap that the test cannot reach, or is known to stay.
var uncounted = regexp.MustCompile(strings.Join([]string{
	`files: \d+/(__|_schemas-)`,                           // the internal logs
	`files: \d+/\.barnabas_history_`,                      // a journal appears with its first event, and has two files at most
	`znodes: /(config/changes|kafka-acl[a-z-]*-changes)/`, // notifications are kept for 15 minutes
	`znodes: /barnabas_revocations/`,                      // the newest 10,000 are kept
	`^standby metric series: .*-share"`,                   // a link does not delete share groups
}, "|"))

// census has the amount of each resource, summed over a cluster's nodes, by a name such as "primary znodes".
type census map[string]amount

type amount struct {
	count int
	names []string // unless the resource has none
}

func (c census) add(resource, name string) {
	if !uncounted.MatchString(resource + ": " + name) {
		c[resource] = amount{c[resource].count + 1, append(c[resource].names, name)}
	}
}

func takeCensus(t *testing.T, clusters map[string]*fixture.Secured) census {
	c := census{}
	for role, cluster := range clusters {
		c.addZnodes(t, role, cluster, "/")
		for _, n := range cluster.Nodes {
			c.addMetrics(t, role, cluster, n)
			c.addFiles(t, role, n)
		}
	}
	return c
}

func (c census) addZnodes(t *testing.T, role string, cluster *fixture.Secured, parent string) {
	children, _, err := cluster.Session().Children(t.Context(), parent)
	if errors.Is(err, jute.ErrNoNode) {
		return
	}
	fixture.Check(t, err)

	c.add(role+" znodes", parent)
	for _, child := range children {
		c.addZnodes(t, role, cluster, path.Join(parent, child))
	}
}

func (c census) addMetrics(t *testing.T, role string, cluster *fixture.Secured, n *fixture.Node) {
	request, err := http.NewRequestWithContext(cluster.Context(), "GET", "http://"+n.HTTP+"/metrics", nil)
	fixture.Check(t, err)

	values := map[string]string{}
	for line := range strings.Lines(string(fetch(t, cluster, request))) {
		if end := strings.LastIndex(line, " "); end > 0 && line[0] != '#' {
			values[line[:end]] = strings.TrimSpace(line[end:])
			c.add(role+" metric series", strconv.Itoa(n.ID)+"/"+line[:end])
		}
	}

	for resource, metric := range map[string]string{role + " goroutines": "go_goroutines", role + " descriptors": "process_open_fds"} {
		count, err := strconv.Atoi(values[metric])
		if err != nil {
			t.Fatalf("%s of %s node %d = %q, want a number", metric, role, n.ID, values[metric])
		}
		c[resource] = amount{count: c[resource].count + count}
	}
}

func (c census) addFiles(t *testing.T, role string, n *fixture.Node) {
	fixture.Check(t, fs.WalkDir(os.DirFS(n.Dir), ".", func(name string, _ fs.DirEntry, err error) error {
		if name != "." && errors.Is(err, fs.ErrNotExist) { // it was removed during the walk
			return nil
		}
		c.add(role+" files", strconv.Itoa(n.ID)+"/"+name)
		return err
	}))
}

// takeSettledCensus returns the least amount that it sees of each resource, since background work comes and goes.
func takeSettledCensus(t *testing.T, clusters map[string]*fixture.Secured, history []census) census {
	least := takeCensus(t, clusters)
	began, fell := time.Now(), time.Now()
	for range time.Tick(2 * time.Second) {
		mayFall := len(history) == 0 // the first census has nothing to go by
		for resource, now := range takeCensus(t, clusters) {
			if now.count < least[resource].count {
				least[resource], fell = now, time.Now()
			}
			mayFall = mayFall || least[resource].count > history[len(history)-1][resource].count
		}

		if time.Since(fell) > quietTime && (!mayFall || time.Since(began) > settleTime) {
			break
		}
	}
	return least
}

// checkNoGrowth fails for a resource that has grown in every round, or clearly in all but one.
// A single step is no leak: a pool opens another connection, or an error gets its first metric series.
func checkNoGrowth(t *testing.T, history []census) {
	first, last := history[0], history[len(history)-1]
	for _, resource := range slices.Sorted(maps.Keys(last)) {
		var counts, steps []int
		for i, c := range history {
			counts = append(counts, c[resource].count)
			if i > 0 {
				steps = append(steps, counts[i]-counts[i-1])
			}
		}
		t.Logf("%s after each round: %v", resource, counts)

		// Noise may hide a leak in one round.
		slices.Sort(steps)
		if steps[0] > 0 || steps[1] >= namesPerRound/2 {
			added := slices.DeleteFunc(last[resource].names, func(name string) bool { return slices.Contains(first[resource].names, name) })
			t.Errorf("%s = %v, want no steady growth\n%s", resource, counts, strings.Join(added, "\n"))
		}
	}
}
