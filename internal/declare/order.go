package declare

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// phase is when a step runs. A request has steps of one phase only, because a broker may apply
// its parts in any order, or only some of them.
type phase int

// Teams come first, since their limits judge the other steps. Replicas are added before min.insync.replicas rises,
// and removed after it falls. Access comes last, since it may lock this client out.
//
// The old and the new ACLs that deny are all in place while those that allow change. Additions precede
// removals, so no client loses a right that it is to keep, and no resource is briefly without ACLs,
// which allow.everyone.if.no.acl.found would open to all.
const (
	teamLimits phase = iota
	schemasBeforeValidation
	replicasBeforeDefaults
	configsBeforeDefaults
	clusterDefaults
	newTopics
	newReplicaCounts
	moreReplicas
	topicConfigs
	morePartitions
	fewerReplicas
	groupConfigs
	clientQuotas
	schemaChanges
	loginsBeforeACLs
	newDenials
	newGrants
	oldGrants
	oldDenials
	newLogins
	changedLogins
	oldLogins
)

var usualPhases = map[Action]phase{
	SetTeams:       teamLimits,
	SetDefaults:    clusterDefaults,
	CreateTopic:    newTopics,
	TrimReplicas:   newReplicaCounts,
	AddReplicas:    moreReplicas,
	ConfigureTopic: topicConfigs,
	AddPartitions:  morePartitions,
	RemoveReplicas: fewerReplicas,
	ConfigureGroup: groupConfigs,
	SetQuota:       clientQuotas,
	SetLevel:       schemaChanges,
	SetPolicy:      schemaChanges,
	SetMode:        schemaChanges,
	RegisterSchema: schemaChanges,
	AddACL:         newGrants,
	RemoveACL:      oldGrants,
	CreateLogin:    newLogins,
	ChangePassword: changedLogins,
	RemoveLogin:    oldLogins,
}

// orderSteps establishes invariants 5 and 7, or records a fault.
func (p *planner) orderSteps() {
	for i, step := range p.Steps {
		p.Steps[i].phase = phaseOf(step)
	}
	p.orderSchemas()
	p.orderTopicConfigs()
	p.orderLogins()
	slices.SortStableFunc(p.Steps, func(a, b Step) int { return cmp.Compare(a.phase, b.phase) })
}

func phaseOf(step Step) phase {
	switch {
	case step.binding.Permission != kmsg.ACLPermissionTypeDeny:
		return usualPhases[step.Action]
	case step.Action == RemoveACL:
		return oldDenials
	case step.binding.Resource == kmsg.ACLResourceTypeCluster:
		return newGrants // planACLs puts it first among them, and says why
	}
	return newDenials
}
