package group

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// deployment is the life of an application with the counting topology.
type deployment struct {
	partitions, standbys int
	// steps has the members at each rebalance. The first letter of an id names the instance.
	steps [][]string
}

// generateDeployment starts, stops and restarts instances, which keep their state on disk.
func generateDeployment(seed uint64) deployment {
	random := rand.New(rand.NewPCG(seed, 0))
	d := deployment{partitions: 2 + random.IntN(11), standbys: random.IntN(2)}
	threads := 1 + random.IntN(4)
	running := map[rune][]string{}
	start := func(instance rune) {
		running[instance] = nil
		count := threads
		if seed%4 == 0 { // the instances differ
			count += int(instance) % 3
		}
		for range count {
			running[instance] = append(running[instance], fmt.Sprintf("%c%x", instance, random.Uint32()))
		}
	}
	for _, instance := range "ABC" {
		start(instance)
	}
	for range 8 {
		d.steps = append(d.steps, sortedNames(slices.Concat(slices.Collect(maps.Values(running))...)))
		instance := 'A' + random.Int32N(4)
		switch action := random.IntN(5); {
		case action == 0:
			for _, each := range slices.Sorted(maps.Keys(running)) {
				start(each)
			}
		case action < 3 && running[instance] != nil && len(running) > 2:
			delete(running, instance)
		default:
			start(instance)
		}
	}
	return d
}

func (d deployment) String() string {
	text := fmt.Sprint(d.partitions, " ", d.standbys)
	for _, members := range d.steps {
		text += " " + strings.Join(members, ",")
	}
	return text
}

// run returns a word for each step. That lists for each task the instances that hold it, the active one first.
func (d deployment) run(t *testing.T) string {
	b := newBench(t, countingTopics(int32(d.partitions)))
	b.settings.Streams.Standbys = d.standbys
	disks := map[byte]map[int]int{'A': {}, 'B': {}, 'C': {}, 'D': {}} // the last step in which each task was held
	var workers []*worker
	var words []string
	for step, members := range d.steps {
		// The changes of a step share one assignment.
		b.settings.Streams.InitialDelay = time.Hour
		b.settings.Streams.AssignmentInterval = time.Hour
		workers = b.changeMembers(workers, members)
		for _, w := range workers {
			r := w.request()
			for p, offset := range disks[w.id[0]] {
				r.TaskOffsets = append(r.TaskOffsets, kmsg.TaskOffset{SubtopologyID: "1", Partition: int32(p), Offset: int64(offset)})
			}
			b.heartbeat(r)
		}
		b.settings.Streams.InitialDelay = 0
		b.settings.Streams.AssignmentInterval = 0
		b.settle(workers...)
		b.checkExclusive(workers)
		b.checkComplete(workers)
		tasks := d.holders(workers)
		for p, holders := range tasks[d.partitions:] {
			for _, instance := range []byte(holders) {
				disks[instance][p] = step + 1
			}
		}
		words = append(words, strings.Join(tasks, ","))
	}
	return strings.Join(words, " ")
}

// changeMembers returns the workers with these ids, after the others have left and new ones have joined.
func (b *bench) changeMembers(before []*worker, ids []string) []*worker {
	after := make([]*worker, len(ids))
	for _, w := range before {
		if i := slices.Index(ids, w.id); i >= 0 {
			after[i] = w
		} else {
			b.expire(w.id)
		}
	}
	for i, id := range ids {
		if after[i] == nil {
			after[i] = &worker{id: id, process: id[:1]}
			after[i].beat(b)
		}
	}
	return after
}

func (d deployment) holders(workers []*worker) []string {
	tasks := make([]string, 2*d.partitions)
	for _, w := range workers {
		active := taskNamesOf(w.active)
		standby := taskNamesOf(w.standby)
		for i := range tasks {
			name := fmt.Sprint(i/d.partitions, "_", i%d.partitions)
			if slices.Contains(active, name) {
				tasks[i] = w.process + tasks[i]
			}
			if slices.Contains(standby, name) {
				tasks[i] += w.process
			}
		}
	}
	return tasks
}

// addCosts counts what is undesirable in the result of a run.
func (d deployment) addCosts(costs map[string]int, result string) {
	var previous []string
	for step, word := range strings.Fields(result) {
		tasks := strings.Split(word, ",")
		stateful := tasks[d.partitions:]
		costs["active tasks beyond an instance's share"] += excess(tasks, d.steps[step])
		costs["stateful tasks beyond an instance's share"] += excess(stateful, d.steps[step])
		for p, before := range previous {
			if !strings.Contains(before, stateful[p][:1]) {
				costs["active tasks that must restore state"]++
			}
			for _, instance := range stateful[p] {
				if !strings.ContainsRune(before, instance) {
					costs["copies of state that must be restored"]++
				}
			}
		}
		previous = stateful
	}
}

// excess returns how many tasks must move for each instance to be within one of its threads' share.
func excess(tasks, members []string) int {
	threads := map[byte]int{}
	for _, id := range members {
		threads[id[0]]++
	}
	active := map[byte]int{}
	for _, holders := range tasks {
		active[holders[0]]++
	}
	var above, below int
	for instance, n := range threads {
		share := float64(len(tasks)*n) / float64(len(members))
		above += max(active[instance]-int(math.Ceil(share)), 0)
		below += max(int(share)-active[instance], 0)
	}
	return max(above, below)
}

// Kafka breaks ties by the hashes of random ids, so only the quality of the assignments can be compared.
//
//race:off compares with Kafka's results in one goroutine
func TestTasksAreSpreadAndKeptAtLeastAsWellAsByKafka(t *testing.T) {
	var requests []string
	for seed := range uint64(100) {
		requests = append(requests, generateDeployment(seed).String())
	}
	ours := map[string]int{}
	kafkas := map[string]int{}
	for seed, result := range askKafka(t, "spread", requests) {
		d := generateDeployment(uint64(seed))
		d.addCosts(kafkas, result)
		d.addCosts(ours, d.run(t))
	}
	for _, cost := range slices.Sorted(maps.Keys(ours)) {
		t.Logf("%s: %d, and %d with Kafka", cost, ours[cost], kafkas[cost])
		if ours[cost] > kafkas[cost] {
			t.Errorf("more %s than with Kafka", cost)
		}
	}
}
