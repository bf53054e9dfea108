package declare

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"barnabas/internal/declare/spec"
	"barnabas/internal/security/acl"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// model is a cluster that runs steps, and says which records it keeps and which requests it denies.
type model struct {
	static, defaults map[string]string // by the brokers' names
	topics           map[string]map[string]string
	acls             map[spec.Binding]bool
	passwords        map[Caller]string
	allowEveryone    bool
}

var modelProperties = []struct {
	key, brokerKey string
	values         []string
}{
	{"cleanup.policy", "log.cleanup.policy", []string{"delete", "compact", "compact,delete"}},
	{"retention.ms", "log.retention.ms", []string{"10", "20", "-1"}},
	{"retention.bytes", "log.retention.bytes", []string{"10", "20", "-1"}},
	{"min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms", []string{"0", "10", "20"}},
	{"delete.retention.ms", "log.cleaner.delete.retention.ms", []string{"0", "10", "20"}},
	{uncleanElection, uncleanElection, []string{"true", "false"}},
}

func (m *model) effective(topic string) map[string]string {
	values := map[string]string{}
	for _, p := range modelProperties {
		values[p.key] = cmp.Or(m.topics[topic][p.key], m.defaults[p.brokerKey], m.static[p.brokerKey])
	}
	return values
}

func (m *model) state() *state {
	s := &state{
		hasTopics: true, defaults: m.defaults, acls: m.acls, mayAllowEveryone: m.allowEveryone,
		topics: map[string]*topicState{}, credentials: map[string]map[string]Login{"a": {}, "b": {}},
	}
	for name, own := range m.topics {
		s.topics[name] = &topicState{own: own, effective: m.effective(name)}
	}
	for login, password := range m.passwords {
		s.credentials[login.User][login.Mechanism] = map[string]Login{"old": Rejected, "new": Accepted}[password]
	}
	return s
}

func (m *model) run(step Step) {
	switch step.Action {
	case SetDefaults:
		maps.Copy(m.defaults, step.set.Values())
	case ConfigureTopic:
		maps.Copy(m.topics[step.Name], step.set.Values())
		for _, key := range step.unset {
			delete(m.topics[step.Name], key)
		}
	case AddACL:
		m.acls[step.binding] = true
	case RemoveACL:
		delete(m.acls, step.binding)
	case CreateLogin, ChangePassword:
		m.passwords[Caller{step.Name, step.mechanism}] = step.password
	case RemoveLogin:
		delete(m.passwords, Caller{step.Name, step.mechanism})
	}
}

// kept says of each sample record whether it stays.
func (m *model) kept() (facts []bool) {
	for _, topic := range slices.Sorted(maps.Keys(m.topics)) {
		config := m.effective(topic)
		exceeds := func(n int, policy, key string) bool {
			bound, _ := strconv.Atoi(config[key])
			return strings.Contains(config["cleanup.policy"], policy) && bound >= 0 && n > bound
		}
		for _, age := range []int{5, 15, 25} {
			for _, bytesAfter := range []int{5, 15, 25} {
				retained := !exceeds(age, "delete", "retention.ms") && !exceeds(bytesAfter, "delete", "retention.bytes")
				ifOverwritten := retained && !exceeds(age, "compact", "min.compaction.lag.ms")
				ifTombstone := retained && !exceeds(age, "compact", "delete.retention.ms")
				ifISRIsDown := retained && config[uncleanElection] == "false"
				facts = append(facts, retained, ifOverwritten, ifTombstone, ifISRIsDown)
			}
		}
	}
	return facts
}

// access says of each sample request whether it is denied, and whether it is allowed.
func (m *model) access() (facts []bool) {
	policy := policyOf(m.acls, m.allowEveryone)
	resources := []resource{{acl.Topic, "x"}, {acl.Topic, "xy"}, {acl.Topic, "xyz"}, {acl.Topic, "xz"}, {acl.Topic, "z"},
		{acl.Cluster, acl.ClusterName}}
	for _, user := range []string{"a", "b", "stranger"} {
		logins := []bool{true} // with a certificate
		for _, mechanism := range []string{spec.SHA256, spec.SHA512} {
			password := m.passwords[Caller{user, mechanism}]
			logins = append(logins, password == "old", password == "new")
		}
		for _, host := range []string{"10.0.0.1", "10.0.0.2"} {
			for _, r := range resources {
				permitted := policy.Permitted(acl.Subject{Principal: "User:" + user, Host: host}, r.kind, r.name)
				for _, operation := range []acl.Operation{acl.Read, acl.Alter, acl.Describe} {
					for _, loggedIn := range logins {
						allowed := loggedIn && permitted.Has(operation)
						// An open resource's first ACL locks out those whose own comes next.
						facts = append(facts, !allowed, allowed && !m.allowEveryone)
					}
				}
			}
		}
	}
	return facts
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func randomConfigs(r *rand.Rand) (*model, *spec.Spec) {
	m := &model{static: map[string]string{}, defaults: map[string]string{}, topics: map[string]map[string]string{"a": {}, "b": {}}}
	s := &spec.Spec{Defaults: spec.Config{}, Topics: []spec.Topic{{Name: "a", Config: spec.Config{}}, {Name: "b", Config: spec.Config{}}}}
	for _, p := range modelProperties {
		draw := func(key string, old map[string]string, declared spec.Config) {
			if r.IntN(2) == 0 {
				old[key] = pick(r, p.values...)
			}
			if r.IntN(2) == 0 {
				declared[key] = spec.Setting{Value: pick(r, p.values...)}
			}
		}
		m.static[p.brokerKey] = pick(r, p.values...)
		draw(p.brokerKey, m.defaults, s.Defaults)
		for _, topic := range s.Topics {
			draw(p.key, m.topics[topic.Name], topic.Config)
		}
	}
	return m, s
}

func randomBinding(r *rand.Rand) spec.Binding {
	b := spec.Binding{
		Principal:  pick(r, "User:a", "User:b", "User:*"),
		Host:       pick(r, "*", "*", "10.0.0.1"),
		Resource:   kmsg.ACLResourceTypeTopic,
		Name:       pick(r, "x", "xy", "*", acl.ClusterName),
		Pattern:    kmsg.ACLResourcePatternTypeLiteral,
		Operation:  pick(r, kmsg.ACLOperationAll, kmsg.ACLOperationRead, kmsg.ACLOperationAlter, kmsg.ACLOperationDescribe),
		Permission: pick(r, kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny),
	}
	if b.Name == acl.ClusterName {
		b.Resource = kmsg.ACLResourceTypeCluster
	} else if b.Name != "*" && r.IntN(2) == 0 {
		b.Pattern = kmsg.ACLResourcePatternTypePrefixed
	}
	return b
}

func randomAccess(r *rand.Rand) (*model, *spec.Spec) {
	m := &model{acls: map[spec.Binding]bool{}, passwords: map[Caller]string{}, allowEveryone: r.IntN(2) == 0}
	s := &spec.Spec{}
	for range r.IntN(10) {
		binding := randomBinding(r)
		when := pick(r, "before", "after", "always")
		if when != "after" {
			m.acls[binding] = true
		}
		if when != "before" {
			s.ACLs = append(s.ACLs, spec.ACL{Binding: binding})
		}
	}
	for _, name := range []string{"a", "b"} {
		user := spec.User{Name: name, Password: "new"}
		for _, mechanism := range []string{spec.SHA256, spec.SHA512} {
			if r.IntN(3) > 0 {
				m.passwords[Caller{name, mechanism}] = pick(r, "old", "new")
			}
			if r.IntN(3) > 0 {
				user.Mechanisms = append(user.Mechanisms, mechanism)
			}
		}
		s.Users = append(s.Users, user)
	}
	return m, s
}

// asBrokersRun shuffles the steps of each request. Only the ACLs of the cluster, which are stored
// together, keep their order.
func asBrokersRun(r *rand.Rand, steps []Step) []Step {
	onCluster := func(step Step) bool { return step.binding.Resource == kmsg.ACLResourceTypeCluster }
	for batch := range batches(steps) {
		r.Shuffle(len(batch), func(i, j int) {
			if !onCluster(batch[i]) && !onCluster(batch[j]) {
				batch[i], batch[j] = batch[j], batch[i]
			}
		})
	}
	return steps
}

// checkPlans runs generated plans with interruptions. A fact that holds at first and in the end must always hold.
func checkPlans(t *testing.T, generate func(*rand.Rand) (*model, *spec.Spec), facts func(*model) []bool) (rejected int) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range generatedPlans {
		m, s := generate(r)
		policy := Policy{Prune: r.IntN(3) > 0, AllowRecordLoss: true}
		trace := []string{fmt.Sprintf("%+v", *m)}
		history := [][]bool{facts(m)}
		plan, faults := newPlan(s, m.state(), policy)
		if len(faults) > 0 && strings.Contains(faults.Error(), "no safe order") {
			rejected++
			continue
		}
		for len(plan.Steps) > 0 {
			if len(faults) > 0 || len(trace) > 100 {
				t.Fatalf("the plan does not complete: %v\n%s", faults, strings.Join(trace, "\n"))
			}
			interruption := pick(r, len(plan.Steps), 1+r.IntN(len(plan.Steps)))
			for _, step := range asBrokersRun(r, plan.Steps)[:interruption] {
				m.run(step)
				trace = append(trace, step.String())
				history = append(history, facts(m))
			}
			plan, faults = newPlan(s, m.state(), policy)
		}
		final := history[len(history)-1]
		for step, between := range history {
			for i, holds := range between {
				if history[0][i] && final[i] && !holds {
					t.Fatalf("fact %d does not hold after step %d of:\n%s", i, step, strings.Join(trace, "\n"))
				}
			}
		}
	}
	return rejected
}

const generatedPlans = 1000

func TestEveryStepKeepsTheRecordsThatBothStatesKeep(t *testing.T) {
	rejected := checkPlans(t, randomConfigs, (*model).kept)
	if rejected == 0 || rejected > generatedPlans/5 {
		t.Errorf("%d of %d plans have no safe order", rejected, generatedPlans)
	}
}

func TestEveryStepDeniesAndAllowsWhatBothStatesDo(t *testing.T) {
	if rejected := checkPlans(t, randomAccess, (*model).access); rejected > 0 {
		t.Errorf("%d plans have no safe order", rejected)
	}
}
