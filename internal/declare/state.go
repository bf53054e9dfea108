package declare

import (
	"barnabas/internal/config"
	"barnabas/internal/declare/spec"
)

// state is what a cluster has of the things that a Spec declares.
type state struct {
	brokers   int
	anyBroker string // an id, if there are brokers
	absent    absence
	hasTopics bool
	// topicNames has all that the principal may describe, if the files have defaults or teams.
	topicNames []string
	// restorePaused is whether a restore has paused the retention of any topic.
	restorePaused bool

	defaults map[string]string
	// foreign has the properties that these brokers know, if the files have one that Barnabas does not.
	foreign map[string]bool
	topics  map[string]*topicState
	groups  map[string]map[string]string
	quotas  map[spec.Entity]map[string]string
	acls    map[spec.Binding]bool
	// grantsToNobody is set if a new ACL allows a group something, and no broker is known to have groups.
	grantsToNobody bool
	// quotasHidden is set if this client may not list the quotas.
	quotasHidden bool
	// mayAllowEveryone is false if a resource without ACLs is known to be closed.
	mayAllowEveryone bool
	// credentials has, by user and mechanism, the result of a login with the declared password.
	credentials map[string]map[string]Login

	subjects map[string]bool
	levels   map[string]string // by subject; "" is the registry
	settings map[settingName]string
	versions map[*spec.Schema]int
	latest   map[string]int // version, by subject
}

// hasInRegistry reports whether a subject, or the registry for "", is in use. own is the value of one of its settings.
func (s *state) hasInRegistry(subject, own string) bool {
	if subject == "" {
		return len(s.subjects) > 0 // the registry always has settings
	}
	return own != "" || s.subjects[subject]
}

type topicState struct {
	partitions int
	// fewest and most count the replicas of the partitions, once their reassignments have ended.
	fewest, most int
	counts       []int // likewise, by partition
	// underReplicated is also true while a reassignment adds a replica.
	underReplicated bool
	own             map[string]string
	effective       map[string]string // includes the brokers' defaults
}

func (t *topicState) hasFactor(n int) bool { return t.fewest == n && t.most == n }

// keepsEverything reports whether the topic's retention is as a restore leaves it.
func (t *topicState) keepsEverything() bool {
	for _, key := range config.KeysGoverning(config.Retention) {
		if t.own[key] != "-1" {
			return false
		}
	}
	return true
}

// Login is the result of trying a password.
type Login int8

// The results of a login.
const (
	Unchecked Login = iota // the listener does not offer the mechanism
	Accepted
	Rejected
)
