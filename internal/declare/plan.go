package declare

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/declare/spec"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Policy says which steps a plan may have.
type Policy struct {
	// CreateOnly leaves all that exists as it is. The plan's notes are then what it cannot create.
	CreateOnly bool
	// Prune removes the undeclared properties, limits, credentials and ACLs of what is declared.
	Prune bool
	// ResetPasswords sets the passwords that no login can check.
	ResetPasswords      bool
	AllowRecordLoss     bool
	AllowMorePartitions bool
	// KeepAccess leaves the connections and delegation tokens of a user whose password changes.
	KeepAccess bool
	// NoteUndeclared names the topics of the declared teams that no file has.
	NoteUndeclared bool
	// FindLeftovers looks for what former members and removed teams keep, if the files declare teams.
	FindLeftovers bool
	// Caller is the login of this client, which no step may lock out.
	Caller Caller
}

// Caller is a user who logs in with a password. It is zero for any other client.
type Caller struct{ User, Mechanism string }

// Action is a kind of step.
type Action string

// The actions.
const (
	SetTeams       Action = "configure teams"
	SetDefaults    Action = "configure cluster"
	CreateTopic    Action = "create topic"
	TrimReplicas   Action = "set replica counts of topic"
	AddReplicas    Action = "add replicas to topic"
	ConfigureTopic Action = "configure topic"
	AddPartitions  Action = "add partitions to topic"
	RemoveReplicas Action = "remove replicas from topic"
	ConfigureGroup Action = "configure group"
	SetQuota       Action = "set quota of"
	SetLevel       Action = "set compatibility of"
	SetPolicy      Action = "set compatibility policy of"
	SetMode        Action = "set mode of"
	RegisterSchema Action = "register schema in subject"
	AddACL         Action = "add ACL"
	RemoveACL      Action = "remove ACL"
	CreateLogin    Action = "create credential of user"
	ChangePassword Action = "change password of user"
	RemoveLogin    Action = "remove credential of user"
)

// Step is one change.
type Step struct {
	Action Action `json:"action"`
	Name   string `json:"name,omitempty"`
	Detail string `json:"detail,omitempty"`

	phase phase

	// The fields below are the step's arguments. Each action uses some of them.
	at        spec.Position
	topic     spec.Topic
	had       int               // the topic's partitions before the step
	before    map[string]string // the owner's own properties before the step
	set       spec.Config
	unset     []string
	entity    spec.Entity
	binding   spec.Binding
	schema    *spec.Schema
	level     spec.Level
	setting   spec.RegistrySetting
	mechanism string
	password  string
	revokes   bool // the step ends the last of a user's former passwords
	// replacesPassword is set beside revokes if the user gets another password.
	replacesPassword bool
}

// Partitions returns how many partitions a topic has before and after a step of [AddPartitions].
func (s Step) Partitions() (before, after int32) { return int32(s.had), int32(s.topic.Partitions) }

// RestrictedPrincipal returns who loses a password or an Allow by the step, or "".
func (s Step) RestrictedPrincipal() string {
	switch {
	case s.Action == RemoveLogin:
		return "User:" + s.Name
	case s.Action == RemoveACL && s.binding.Permission == kmsg.ACLPermissionTypeAllow:
		return s.binding.Principal
	}
	return ""
}

// String describes the step, without a password.
func (s Step) String() string {
	text := strings.TrimSpace(string(s.Action) + " " + s.Name)
	if s.Detail != "" {
		text += ": " + s.Detail
	}
	return text
}

// Plan has the steps that bring a cluster to a Spec.
type Plan struct {
	Steps []Step
	// Notes name the differences that stay.
	Notes []string
	// Leftovers is set with Policy.FindLeftovers.
	Leftovers []Leftover

	teams teamChange
	// onDropped are the notes on prefixes that teams give up. No plan knows those once the teams have changed.
	onDropped []string
}

// withNotes adds the notes that a plan lacks. The plan may be nil.
func (p *Plan) withNotes(notes []string) *Plan {
	for _, note := range notes {
		p = cmp.Or(p, &Plan{})
		if !slices.Contains(p.Notes, note) {
			p.Notes = append(p.Notes, note)
		}
	}
	return p
}

// ErrTooFewBrokers is the cause of a fault that ends when more brokers run.
var ErrTooFewBrokers = errors.New("too few brokers")

// planner is the state of one newPlan.
type planner struct {
	Plan
	policy Policy
	state  *state
	faults spec.Errors
}

// newPlan compares a Spec with a state. If there are faults, none of the steps may run.
func newPlan(s *spec.Spec, current *state, policy Policy) (*Plan, spec.Errors) {
	p := &planner{policy: policy, state: current}
	ofTeams, defaults := splitTeamKeys(s.Defaults)
	p.planTeams(s.Teams, ofTeams)
	p.planDefaults(defaults)
	for _, topic := range s.Topics {
		p.planTopic(topic)
	}
	for _, group := range s.Groups {
		step := Step{Action: ConfigureGroup, Name: group.Name, at: group.At}
		p.planProperties(step, "group "+group.Name, group.Config, current.groups[group.Name])
	}
	users := slices.Concat(s.Users, s.FormerUsers)
	p.planQuotas(s.Quotas, users)
	p.planSchemas(s)
	p.planACLs(s.ACLs, users, s.Teams)
	for _, user := range users {
		p.planUser(user)
	}
	if policy.NoteUndeclared {
		p.noteUndeclaredTopics(s)
	}
	if policy.FindLeftovers && len(s.Teams) > 0 {
		p.findLeftovers(s)
	}
	p.protectCaller()
	p.orderSteps()
	return &p.Plan, p.faults
}

func (p *planner) notef(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// planProperties is for properties whose change deletes nothing.
func (p *planner) planProperties(step Step, owner string, declared spec.Config, current map[string]string) {
	if !p.policy.CreateOnly || len(current) == 0 {
		p.addChange(p.compare(step, owner, declared, current), current)
	}
}

// compare gives a step the properties to set and unset. current has only the owner's own, because a
// declared value must hold even if a default that happens to equal it changes.
func (p *planner) compare(step Step, owner string, declared spec.Config, current map[string]string) Step {
	step.set = spec.Config{}
	for key, setting := range declared {
		value, isSet := current[key]
		if !isSet || !spec.SameValue(key, value, setting.Value) {
			step.set[key] = setting
		}
	}
	var undeclared []string
	for _, key := range slices.Sorted(maps.Keys(current)) {
		if _, isDeclared := declared[key]; !isDeclared && !spec.IsThrottle(key) {
			undeclared = append(undeclared, key)
		}
	}
	switch {
	case p.policy.CreateOnly || len(undeclared) == 0:
	case p.policy.Prune:
		step.unset = undeclared
	default:
		p.notef("%s also has %s, which --prune removes", owner, strings.Join(undeclared, ", "))
	}
	return step
}

// addChange adds a step from compare, unless it changes nothing.
func (p *planner) addChange(step Step, current map[string]string) {
	var changes []string
	for _, key := range slices.Sorted(maps.Keys(step.set)) {
		change := key + "=" + step.set[key].Value
		if old, isSet := current[key]; isSet {
			change += " (was " + old + ")"
		}
		changes = append(changes, change)
	}
	for _, key := range step.unset {
		changes = append(changes, fmt.Sprintf("remove %s (was %s)", key, current[key]))
	}
	if len(changes) > 0 {
		step.Detail = strings.Join(changes, ", ")
		step.before = current
		p.Steps = append(p.Steps, step)
	}
}
