package matrix

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"barnabas/test/support/load"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) { real.Main(m) }

// state is a way to prepare a new group.
type state struct {
	name    string
	prepare func(g *group)
}

// action is what a case does to a prepared group. It returns the response as text.
type action struct {
	name     string
	versions []int16
	perform  func(g *group, version int16) string
}

// row is an action in a state.
type row struct {
	state  state
	action action
}

// testCase is a row at one version.
type testCase struct {
	row
	version int16
}

func (c testCase) String() string {
	return fmt.Sprintf("%s / %s / v%d", c.state.name, c.action.name, c.version)
}

func cross(states []state, actions ...[]action) (rows []row) {
	for _, s := range states {
		for _, a := range slices.Concat(actions...) {
			rows = append(rows, row{s, a})
		}
	}
	return rows
}

//tier:interop plays every generated case
func TestGroupsBehaveAsKafkas(t *testing.T) {
	ours := newBroker(t, real.Barnabas(t, 1, append([]string{patientWrites}, properties...)...).Addr)
	ours.groupConfigs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{
		{Name: "share.redelivery.backoff.ms", Value: new("0")},
		{Name: "errors.deadletterqueue.topic.name", Value: new("")},
	}
	// Kafka starts only for a recording that must be written or checked.
	kafka := sync.OnceValue(func() *broker {
		all := slices.Concat(properties, kafkaProperties, []string{patientWrites, patientKRaft})
		return newBroker(t, real.KRaft(t, all...).Addr)
	})
	used := map[*difference]bool{}
	complete := true
	for _, m := range []struct {
		name string
		rows []row
	}{
		{"offsets", offsetRows()},
		{"consumers", consumerRows()},
		{"migration", migrationRows()},
		{"shares", shareRows()},
		{"streams", streamsRows()},
		{"administration", administrationRows()},
	} {
		all := allCases(m.rows)
		compared := 0
		t.Run(m.name, func(t *testing.T) {
			want := recorded(t, m.name, all, func() []string { return kafka().play(t, all) })
			cases := selectCases(t, m.rows)
			for i, got := range ours.play(t, cases) {
				name := cases[i].String()
				compare(t, name, got, want[name], used)
			}
			compared = len(cases)
			t.Logf("compared %d of %d cases", compared, len(all))
		})
		complete = complete && compared == len(all)
	}
	for _, d := range differences {
		if complete && !used[d] {
			t.Errorf("no case shows this difference any more: %s", d.reason)
		}
	}
}

func allCases(rows []row) (cases []testCase) {
	for _, r := range rows {
		for _, version := range r.action.versions {
			cases = append(cases, testCase{r, version})
		}
	}
	return cases
}

func selectCases(t *testing.T, rows []row) (cases []testCase) {
	if expression := os.Getenv("BARNABAS_MATRIX"); expression != "" || load.EveryVariant() {
		wanted, err := regexp.Compile(expression)
		if err != nil {
			t.Fatalf("BARNABAS_MATRIX: %v", err)
		}
		return slices.DeleteFunc(allCases(rows), func(c testCase) bool { return !wanted.MatchString(c.String()) })
	}
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	for _, r := range rows {
		versions := r.action.versions
		cases = append(cases, testCase{r, versions[random.IntN(len(versions))]})
	}
	return cases
}

// recorded returns Kafka's outcomes by the names of their cases.
func recorded(t *testing.T, matrix string, cases []testCase, ask func() []string) map[string]string {
	const separator = " = "
	var names []string
	for _, c := range cases {
		names = append(names, c.String())
	}
	lines := real.Recorded(t, matrix, slices.Concat(properties, kafkaProperties, names), func() (lines []string) {
		outcomes := ask()
		for i, c := range cases {
			beginsRow := c.version == c.action.versions[0]
			if beginsRow || outcomes[i] != outcomes[i-1] {
				lines = append(lines, names[i]+separator+outcomes[i])
			}
		}
		return lines
	})
	outcomes := map[string]string{}
	for _, line := range lines {
		name, outcome, _ := strings.Cut(line, separator)
		outcomes[name] = outcome
	}
	for i := 1; i < len(names); i++ {
		if outcomes[names[i]] == "" {
			outcomes[names[i]] = outcomes[names[i-1]]
		}
	}
	return outcomes
}

// play returns the outcomes of cases. Several run at once, since each mostly waits for the broker.
func (b *broker) play(t *testing.T, cases []testCase) []string {
	outcomes := make([]string, len(cases))
	var taken atomic.Int64
	work := func(t *testing.T) {
		w := b.newWorker(t)
		for {
			i := int(taken.Add(1)) - 1
			if i >= len(cases) {
				return
			}
			outcomes[i] = w.play(cases[i])
		}
	}
	var workers sync.WaitGroup
	var aborted atomic.Bool
	for range 12 {
		workers.Go(func() {
			passed := t.Run("worker", work) // a subtest, so that it may call Fatal
			aborted.CompareAndSwap(false, !passed)
		})
	}
	workers.Wait()
	if aborted.Load() {
		t.FailNow()
	}
	return outcomes
}

// unchanged stands in an outcome for a description that equals the one before it.
const unchanged = "same"

func (w *worker) play(c testCase) string {
	g := w.newGroup()
	defer func() {
		g.close()
		if w.t.Failed() {
			w.t.Logf("in the case %s", c)
		}
	}()
	c.state.prepare(g)
	before := g.describe()
	response := c.action.perform(g, c.version)
	after := g.describe()
	g.settle()
	settled := g.describe()
	if settled == after {
		settled = unchanged
	}
	if after == before {
		after = unchanged
	}
	return strings.Join([]string{response, after, settled}, partSeparator)
}
