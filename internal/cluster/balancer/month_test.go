package balancer

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/prose"
	"barnabas/test/support/testseed"
)

// month runs the balancer's loop against a world, in place of a controller and its ZooKeeper.
type month struct {
	*world
	t   *testing.T
	rng *rand.Rand
	end time.Time

	loop   loop
	auto   bool
	intent mover.Intent
	idle   bool // the last step found nothing to do or to wait for
	lastID int32
}

func newMonth(t *testing.T) *month {
	m := &month{t: t, rng: rand.New(rand.NewPCG(testseed.New(t), 0)), auto: true}
	m.world = &world{
		now:         time.Unix(0, 0).UTC(),
		deleteDelay: pick(m, []time.Duration{time.Minute, time.Hour}),
		configs:     map[mover.Resource]map[string]string{},
	}
	m.end = m.now.Add(30 * day)
	m.failOver()

	for range 4 + m.rng.IntN(2) {
		m.addBroker()
	}
	m.createTopic(&topic{name: "archive", retention: 3 * day}, 5+m.rng.IntN(3), 3, 16<<10)
	m.createTopic(&topic{name: "batch", retention: 6 * time.Hour, nightly: true}, 1+m.rng.IntN(3), 2, 200<<10)
	m.createTopic(&topic{name: "clicks", retention: time.Hour}, 9+m.rng.IntN(6), 2, 50<<10)
	return m
}

func pick[T any](m *month, list []T) T { return list[m.rng.IntN(len(list))] }

func (m *month) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// failOver starts a new controller, which has only the stored intent.
func (m *month) failOver() {
	m.loop = loop{mover: mover.New(m.world)}
	data := encode(m.intent)
	m.intent = mover.Intent{}
	m.must(json.Unmarshal(data, &m.intent))
}

func (m *month) addBroker() *broker {
	m.lastID++
	b := &broker{id: m.lastID}
	for i := range 1 + m.rng.IntN(2) {
		b.disks = append(b.disks, &disk{broker: b, path: fmt.Sprintf("/broker%d/disk%d", b.id, i)})
	}
	m.brokers = append(m.brokers, b)
	return b
}

// createTopic gives each partition about this write rate.
func (m *month) createTopic(t *topic, partitions, factor int, rate int64) *topic {
	t.id = wire.NewUUID()
	t.factors = []int{factor}
	open := slices.DeleteFunc(slices.Clone(m.brokers), func(b *broker) bool { return m.cordonOf(b) != "" })
	first := m.rng.IntN(len(open))

	for i := range partitions {
		p := &partition{
			Topic: t.name, Partition: int32(i),
			topic: t, rate: rate * (75 + m.rng.Int64N(50)) / 100, chosen: map[int32]*disk{},
		}
		for j := range factor {
			p.replicas = append(p.replicas, open[(first+i*factor+j)%len(open)].id)
			m.createLog(p, p.replicas[j])
		}
		m.partitions = append(m.partitions, p)
	}
	return t
}

func (m *month) deleteTopic(name string) {
	m.partitions = slices.DeleteFunc(m.partitions, func(p *partition) bool {
		if p.Topic == name {
			m.assign(p, nil)
		}
		return p.Topic == name
	})
	delete(m.configs, mover.TopicResource(name))
}

func (m *month) snapshot() *balance.Cluster {
	c, err := mover.Snapshot(m.t.Context(), m.world)
	m.must(err)
	return c
}

// step runs the loop once, lets some seconds pass, and checks every replication factor.
func (m *month) step() {
	s := settings{auto: m.auto, grace: 15 * time.Minute, diskLimit: balance.DefaultDiskLimit, throttle: copyRate}
	o, err := m.loop.step(m.t.Context(), m.now, m.snapshot(), m.intent, s)
	m.must(err)
	if len(o.progress.Planned) > 0 {
		m.t.Logf("%s: planned %v; %v", m.now.Format(time.Stamp), o.progress.Planned, o.progress)
	}
	m.intent = o.remaining
	m.idle = o.progress.Idle && o.decision.Waiting == ""
	m.pass(20 * time.Second)

	for _, p := range m.partitions {
		if !slices.Contains(p.topic.factors, len(p.replicas)) {
			m.t.Fatalf("replication factor of %s = %d, want one of %v", p.TopicPartition, len(p.replicas), p.topic.factors)
		}
	}
}

func (m *month) stepUntil(what string, done func() bool) {
	m.t.Helper()
	deadline := m.now.Add(day)
	for m.step(); !done(); m.step() {
		if m.now.After(deadline) {
			m.t.Fatalf("%s has not ended after a day; intent = %+v", what, m.intent)
		}
	}
}

func (m *month) settle() { m.stepUntil("balancing", func() bool { return m.idle }) }

// rest lets time pass, in long steps while nothing moves.
func (m *month) rest(d time.Duration) {
	for end := m.now.Add(d); m.now.Before(end); {
		m.settle()
		m.pass(30 * time.Minute)
	}
	m.settle()
}

// submit does what Service.Submit does with a request that it accepts.
func (m *month) submit(request mover.Intent) mover.Intent {
	var brokers []int32
	m.intent, brokers = m.intent.With(request)
	m.intent.Goal = m.intent.Goal.WithTopicIDs(m.snapshot())
	for _, id := range brokers {
		m.must(mover.Cordon(m.t.Context(), m.world, id, !request.Cancel))
	}
	return request
}

// await waits as a command does, and returns its verdict.
func (m *month) await(request mover.Intent) error {
	m.stepUntil("a command", func() bool { return !m.intent.Includes(request) })
	if request.Cancel {
		return nil
	}
	_, err := balance.Verify(m.snapshot(), request.Goal)
	return err
}

// interrupt lets moves begin. The controller may then change, and the operator may repeat the request.
func (m *month) interrupt(request mover.Intent) mover.Intent {
	for range 1 + m.rng.IntN(3) {
		m.step()
	}
	if m.rng.IntN(2) == 0 {
		m.failOver()
	}
	if m.rng.IntN(2) == 0 {
		m.submit(request)
	}
	return request
}

//race:off has the same goroutines as TestAMonthOfOperations
func TestASteadyMonthMovesLittle(t *testing.T) {
	m := newMonth(t)
	for m.now.Before(m.end) {
		replaceAnEmptyTopic(m)
		if m.rng.IntN(20) == 0 {
			m.failOver()
		}
		m.rest(7 * time.Hour)
	}

	percent := 100 * float64(m.copied) / float64(m.written)
	t.Logf("copied %.2f%% of the %s written", percent, prose.Bytes(m.written))
	if percent >= 1 {
		t.Errorf("copied = %.2f%% of the bytes written, want under 1%%", percent)
	}
}

func TestAMonthOfOperations(t *testing.T) {
	m := newMonth(t)
	m.rest(3 * day)
	for m.now.Before(m.end) {
		for _, i := range m.rng.Perm(len(operations)) {
			m.auto = m.rng.IntN(2) == 0
			m.rest(time.Duration(2+m.rng.IntN(20)) * time.Hour)
			operations[i](m)

			m.settle()
			for resource, props := range m.configs {
				if len(props) > 0 {
					t.Fatalf("after operation %d, the configs of %v = %v, want none", i, resource, props)
				}
			}
		}
	}
}
