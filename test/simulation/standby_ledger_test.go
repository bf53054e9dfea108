package simulation

import (
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// operatorLedger is what the operator of a rehearsal has done. Its checks use nothing of package mirror,
// and do not stop at comparing the clusters, which can agree on a wrong value.
type operatorLedger struct {
	inputs    map[string][]kgo.Record   // by topic
	trimmed   map[string]bool           // values that were deleted on purpose, so that a job may never see them
	configs   map[string][]configChange // by topic
	users     []*grantedUser
	hired     map[*region]bool // where shareJob is meant to start at the first record
	deletedAt int              // the length of regions.printed when extraTopic was deleted, or 0

	transaction []kgo.Record // the last that wrote to extraTopic, until that is deleted
}

type configChange struct {
	in         *region
	key, value string
	at         int  // the length of regions.printed
	seen       bool // the other cluster's link has had the time to read it
	// rival is a value that the source had got just before, and that the link may read only after this change.
	rival string
	// superseded means that the other cluster has created the topic again. The value may stay, but need not.
	superseded bool
}

type grantedUser struct {
	name    string
	revoked bool
	inDrill bool             // it was granted where the applications were not
	knownTo map[*region]bool // the clusters that have had the chance to learn of the last change
}

func newOperatorLedger() operatorLedger {
	return operatorLedger{
		inputs:  map[string][]kgo.Record{},
		trimmed: map[string]bool{},
		configs: map[string][]configChange{},
		hired:   map[*region]bool{},
	}
}

func (l *operatorLedger) configure(topic string, change configChange) {
	for _, earlier := range l.configs[topic] {
		if change.in.follows && earlier.in != change.in && earlier.key == change.key && !earlier.seen && !earlier.superseded {
			change.rival = earlier.value
		}
	}
	l.configs[topic] = append(l.configs[topic], change)
}

// recreate forgets the configs that a cluster has deleted with a topic.
func (l *operatorLedger) recreate(c *region, topic string) {
	kept := slices.DeleteFunc(l.configs[topic], func(change configChange) bool { return change.in == c })
	for i := range kept {
		kept[i].superseded = true
	}
	l.configs[topic] = kept
}

// applies decides the steps that begin with a condition, which only the operator can judge.
func (l *operatorLedger) applies(c *region, text, command string) bool {
	if strings.HasPrefix(text, "If you keep both logs") { // this operator copies the topic again
		return false
	}
	if strings.Contains(text, "could then read") || strings.Contains(command, "--deny-principal") { // this operator opens no old records
		return false
	}
	if words := strings.Fields(command); strings.HasPrefix(text, "Unless") && words[2] == "--topic" {
		return !slices.ContainsFunc(l.configs[words[3]], func(change configChange) bool { return change.in == c && !change.superseded })
	}
	for _, u := range l.users {
		if strings.Contains(command, u.name) {
			return u.revoked == strings.Contains(command, "--remove")
		}
	}
	return !strings.Contains(command, "--delete-config share.") // no rehearsal removes a group's config
}

// noteCompared records that a running link has had the time to see all changes at its source.
func (x *regions) noteCompared() {
	for _, c := range []*region{x.primary, x.standby} {
		if !c.follows || c.other.down {
			continue
		}
		x.ledger.hired[c] = x.ledger.hired[c] || x.ledger.hired[c.other]
		for _, u := range x.ledger.users {
			u.knownTo[c] = u.knownTo[c] || u.knownTo[c.other]
		}
		for _, changes := range x.ledger.configs {
			for i, change := range changes {
				changes[i].seen = change.seen || change.in == c.other
			}
		}
	}
}

// checkJobs requires that every input has a result, or will be delivered to its job.
func (x *regions) checkJobs(c *region) {
	done := map[string]bool{}
	for _, r := range x.read(c, resultTopic) {
		for result := range strings.FieldsSeq(string(r.Value)) {
			done[result] = true
		}
	}
	inputs := x.read(c, inputTopics...)
	for _, job := range []string{"billing", "audit", shareJob} {
		positions := x.positions(c, job)
		for _, r := range inputs {
			value := string(r.Value)
			if r.Offset < positions[partitionOfRecord(r)] && !done[job+"/"+value] && !x.ledger.trimmed[value] {
				x.violate("jobs", "%s skips %s at offset %d on the %s", job, value, r.Offset, c.name)
			}
		}
	}
	if x.ledger.hired[c] && !strings.Contains(x.must(c, "configs --describe --group "+shareJob), "reset=earliest") {
		x.violate("group configs", "%s would start at the end of a partition on the %s", shareJob, c.name)
	}
}

// onlyIn returns the records of a topic that the other cluster lacks.
func (x *regions) onlyIn(c *region, topic string) []*kgo.Record {
	others := x.read(c.other, topic)
	return slices.DeleteFunc(x.read(c, topic), func(r *kgo.Record) bool {
		return slices.ContainsFunc(others, func(o *kgo.Record) bool { return string(o.Value) == string(r.Value) })
	})
}

// checkDeletable precedes a printed step that deletes a topic.
func (x *regions) checkDeletable(c *region, topic string) {
	for _, r := range x.onlyIn(c, topic) {
		if !x.ledger.trimmed[string(r.Value)] {
			x.violate("remedies", "a printed step deletes the only copy of %s", r.Value)
		}
	}
}

// checkPromotedRecords lets the primary lack a record only if the report says so, and no group needs it.
func (x *regions) checkPromotedRecords(report string) {
	inexact := regexp.MustCompile(`Topics that are not at this point.*\n(  .*\n)*`).FindString(report)
	for _, topic := range append([]string{resultTopic}, inputTopics...) {
		missing := x.onlyIn(x.standby, topic)
		if len(missing) == 0 {
			continue
		}
		if strings.Contains(report, "all records of the source") || !strings.Contains(inexact, topic) {
			x.violate("records", "promote claims all records of %s, but %d are missing", topic, len(missing))
		}
		for _, job := range []string{"billing", "audit", shareJob} {
			positions := x.positions(x.standby, job)
			for _, r := range missing {
				if offset, reads := positions[partitionOfRecord(r)]; reads && offset <= r.Offset {
					x.violate("records", "promote went on without %s, which %s has yet to read", r.Value, job)
				}
			}
		}
	}
}

func (x *regions) checkAccess(c *region) {
	acls := x.must(c, "acls --list")
	for _, u := range x.ledger.users {
		switch allowed := strings.Contains(acls, u.name); {
		case !u.knownTo[c]:
		case u.revoked && allowed:
			x.violate("access", "%s was revoked, but reads on the %s", u.name, c.name)
		case !u.revoked && !allowed && !u.inDrill:
			x.violate("access", "%s was granted, but cannot read on the %s", u.name, c.name)
		}
	}
}

// checkConfigs follows a failback. The last change of each config holds, unless a command has named the
// config since. If nobody has configured the topic on the standby, the change must hold in any case.
func (x *regions) checkConfigs() {
	for topic, changes := range x.ledger.configs {
		described := x.must(x.primary, "configs --describe --all --topic "+topic)
		contested := slices.ContainsFunc(changes, func(c configChange) bool { return c.in == x.standby })
		last := map[string]configChange{}
		for _, c := range changes {
			if !c.superseded {
				last[c.key] = c
			}
		}
		for _, c := range last {
			holds := strings.Contains(described, " "+c.key+"="+c.value+" ")
			overtaken := c.rival != "" && strings.Contains(described, " "+c.key+"="+c.rival+" ")
			named := regexp.MustCompile(topic + ".*" + c.key).MatchString(x.printed.String()[c.at:])
			if !holds && !overtaken && !(contested && named) {
				x.violate("configs", "%s=%s was set for %s on the %s, and is undone", c.key, c.value, topic, c.in.name)
			}
		}
	}
}

// checkOverrides requires that an operator has set each override, or that a command has named it.
func (x *regions) checkOverrides(c *region) {
	override := regexp.MustCompile(`(?m)^ +([a-z.]+)=`)
	for _, topic := range inputTopics {
		for _, match := range override.FindAllStringSubmatch(x.must(c, "configs --describe --topic "+topic), -1) {
			key := match[1]
			if !strings.Contains(x.transcript.String(), key) {
				x.violate("configs", "%s overrides %s on the %s, which nobody has set or named", topic, key, c.name)
			}
		}
	}
}

func (x *regions) checkDeletion() {
	at := x.ledger.deletedAt
	if at == 0 || !strings.Contains(x.must(x.primary, "topics --list"), extraTopic) {
		return
	}
	if !regexp.MustCompile(`topics? .*` + extraTopic).MatchString(x.printed.String()[at:]) {
		x.violate("topics", "%s was deleted, and has returned unmentioned", extraTopic)
	}
}
