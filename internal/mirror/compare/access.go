package compare

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// acls lists the source's ACLs that this cluster lacks, each with the reason. If the link copies ACLs, it also
// lists ACLs that exist only here, and broad Allows that open an orphan.
func (c *comparison) acls() {
	if err := cmp.Or(c.Source.ACLs.failure(), c.Here.ACLs.failure()); err != nil {
		c.addUnknownAccess(state.OmittedACL, err)
		return
	}
	there, here := c.Source.ACLs.Value, c.Here.ACLs.Value
	withOriginals, orphans := c.splitOffOrphans()

	for hash, b := range there {
		if _, exists := here[hash]; exists {
			continue
		}
		o := state.Omission{Kind: state.OmittedACL, Name: plan.DescribeACL(b)}
		const ifNeeded = "If clients need this ACL of the source here, add it:"
		switch {
		case !c.Link.ACLs:
			o.Reason = "the link was created without --acls"
		case slices.Contains(c.Link.RevokedACLs, hash):
			o.Reason = "both clusters had it, and it was removed here, so it is not copied back; if it was revoked, remove it at the source too"
			o.Steps = aclSteps("add-acl", "If this ACL was removed here only for a while, as in a drill, add it again:", b, "--add")
		case plan.IsAllow(b) && plan.Covers(b, orphans) && !plan.Covers(b, withOriginals):
			o.Reason = "it is not copied, since it would open the copy of a topic that the source has deleted or replaced"
			o.Steps = c.withheldAllowSteps(b, orphans)
		case plan.InScope(b, c.following):
			o.Reason = "it has not been copied yet"
			if c.Failover != nil { // and now never will be
				o.Steps = aclSteps("add-acl", ifNeeded, b, "--add")
			}
		case b.ResourceType == kmsg.ACLResourceTypeTopic:
			o.Reason = "it covers no mirrored topic"
		default:
			o.Reason = "the link copies only ACLs of topics, groups and transactional ids"
			o.Steps = aclSteps("add-acl", ifNeeded, b, "--add")
		}
		c.add(o)
	}

	if c.Link.ACLs {
		c.localACLs(there, here, orphans)
		c.allowsOnOrphans(here, orphans)
	}
}

// splitOffOrphans returns the following topics that have their originals, and the orphans among all
// copies from the source. Both are sorted.
func (c *comparison) splitOffOrphans() (withOriginals, orphans []string) {
	for name, t := range c.State.Topics {
		if c.copiedBySomeLink(name) && plan.IsOrphan(name, t, c.Source.Topics) {
			orphans = append(orphans, name)
		}
	}
	slices.Sort(orphans)

	withOriginals = slices.DeleteFunc(slices.Clone(c.following), func(name string) bool {
		_, orphaned := slices.BinarySearch(orphans, name)
		return orphaned
	})
	return withOriginals, orphans
}

// allowsOnOrphans lists the wildcard and prefixed Allows through which someone reads an orphan of the link.
// Nothing records whether they are older than the loss of the original, so it lists them all.
func (c *comparison) allowsOnOrphans(here plan.ACLs, orphans []string) {
	following := slices.DeleteFunc(slices.Clone(orphans), func(name string) bool {
		_, found := slices.BinarySearch(c.following, name)
		return !found
	})

	for hash, topics := range plan.BroadReaders(here, following) {
		c.add(state.Omission{Kind: state.OmittedACL, Name: plan.DescribeACL(here[hash]), Topics: topics,
			Reason: "it opens the copy of a topic that the source has deleted or replaced, " +
				"even if it was granted after that; to close the copy, add a Deny on it here, or delete it"})
	}
}

// localACLs lists ACLs that only this cluster has: those that the link keeps for an orphan, those in the
// link's scope, and Denies on copies that no longer follow. For a standby it lists the others too, except
// topic ACLs whose name does not match the link's pattern.
func (c *comparison) localACLs(there, here plan.ACLs, orphans []string) {
	matches, err := state.Matcher(c.Link.Topics)
	if err != nil { // the sync fails with that error
		return
	}
	writable := c.State.WritableFrom(c.Link.Cluster)
	closed := c.closedByLocalDenies(there, here)
	onMirroredSubjects, onWritableSubjects := here.DeniesOnSubjects(c.following), here.DeniesOnSubjects(writable)

	for hash, b := range here {
		if _, shared := there[hash]; shared {
			continue
		}

		if _, owned := slices.BinarySearch(c.Link.CopiedACLs, hash); owned && c.isKept(b, orphans) {
			o := state.Omission{Kind: state.OmittedACL, Name: plan.DescribeACL(b), Topics: []string{b.ResourceName},
				Reason: "the source has deleted or replaced the topic, and this ACL stays to protect the copy here"}
			if !plan.IsAllow(b) { // a kept Allow may be all that keeps the copy closed
				o.Steps = c.denySteps(b, orphans, closed)
			}
			c.add(o)
			continue
		}

		// The destination of a migration has clients of its own. A standby should grant only what its source
		// does, also on the cluster, and on topics that the source has deleted or has yet to create.
		ofOtherTopics := b.ResourceType == kmsg.ACLResourceTypeTopic && !matches(b.ResourceName)
		_, onMirroredSubject := onMirroredSubjects[hash]
		_, onWritableSubject := onWritableSubjects[hash]
		compared := plan.InScope(b, c.following) || onMirroredSubject || (c.Link.IsStandby() && !ofOtherTopics)
		mayBeLeft := onWritableSubject || (!plan.IsAllow(b) && plan.Guards(b, writable)) // no link removes it any more
		if !compared && !mayBeLeft {
			continue
		}

		o := state.Omission{Kind: state.OmittedACL, Name: plan.DescribeACL(b), Effect: state.LocalACL, Reason: "it exists only here"}
		if !compared { // this reason sorts later, so these entries crowd no other out of an abridged list
			o.Reason += ", on a topic that is no longer mirrored"
		}
		if b.PermissionType == kmsg.ACLPermissionTypeAllow {
			o.Steps = aclSteps("remove-acl", adviceOnLocalAllow(b), b, "--remove", "--force")
		} else {
			o.Steps = c.denySteps(b, orphans, closed)
		}
		c.add(o)
	}
}

// adviceOnLocalAllow says when to remove an Allow that only this cluster has. One that was granted for this
// cluster's own topic of a name also opens the source's records, once the link has copied them there.
func adviceOnLocalAllow(b plan.ACL) string {
	if b.ResourceType != kmsg.ACLResourceTypeTopic || !plan.IsAboutReading(b) {
		return "If this ACL was revoked at the source, or granted only for a drill, remove it here:"
	}
	return "This ACL lets " + b.Principal + " read the records that are copied here, even if the source does not allow that. " +
		"Unless that principal may read all of the source's records, remove it here:"
}

// isKept reports whether the link may be keeping an ACL to protect an orphan. The caller has checked that the
// link owns the ACL, and that the source lacks it.
func (c *comparison) isKept(b plan.ACL, orphans []string) bool {
	switch {
	case plan.IsBroad(b) || !plan.Covers(b, orphans):
		return false
	case plan.IsAllow(b):
		return c.Broker.Bool("allow.everyone.if.no.acl.found")
	}
	return c.State.Follows(b.ResourceName) // the Denies of a writable topic are this cluster's own
}

// resourceOptions has the option of the acls command for each type of resource that has a name.
var resourceOptions = map[kmsg.ACLResourceType]string{
	kmsg.ACLResourceTypeTopic:           "--topic",
	kmsg.ACLResourceTypeGroup:           "--group",
	kmsg.ACLResourceTypeTransactionalId: "--transactional-id",
	kmsg.ACLResourceTypeDelegationToken: "--delegation-token",
	kmsg.ACLResourceTypeUser:            "--user-principal",
}

// aclSteps returns the step that adds or removes one ACL, or none for a vendor's own type of resource.
func aclSteps(code, text string, b plan.ACL, action ...string) []state.Step {
	resource := []string{resourceOptions[b.ResourceType], b.ResourceName}
	if b.ResourceType == kmsg.ACLResourceTypeCluster {
		resource = []string{"--cluster"}
	}
	if resource[0] == "" {
		return nil
	}
	if b.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed {
		resource = append(resource, "--resource-pattern-type", "prefixed")
	}
	permission := "--" + strings.ToLower(b.PermissionType.String())
	operation := strings.ReplaceAll(b.Operation.String(), "_", "")
	entry := []string{permission + "-principal", b.Principal, permission + "-host", b.Host, "--operation", operation}
	return []state.Step{step(code, "", text, slices.Concat([]string{"acls"}, action, entry, resource)...)}
}

// users lists the source's SCRAM users that this cluster lacks and, for a standby, those that exist only here.
func (c *comparison) users() {
	if err := cmp.Or(c.Source.Users.failure(), c.Here.Users.failure()); err != nil {
		c.addUnknownAccess(state.OmittedUser, err)
		return
	}
	for name := range c.Source.Users.Value {
		if !c.Here.Users.Value[name] {
			c.add(state.Omission{Kind: state.OmittedUser, Name: name,
				Reason: "no API exports a SCRAM password, so it cannot log in until it is created here"})
		}
	}
	for name := range c.Here.Users.Value {
		if c.Link.IsStandby() && !c.Source.Users.Value[name] {
			// No step deletes it, since nothing could bring its password back, and it may be this cluster's only admin.
			c.add(state.Omission{Kind: state.OmittedUser, Name: name,
				Reason: "it exists only here; if it was deleted at the source, `barnabas users delete` does the same here"})
		}
	}
}

func (c *comparison) addUnknownAccess(kind state.OmissionKind, err error) {
	reason := "they could not be compared, so any may be missing here: " + err.Error()
	if errors.Is(err, wire.ClusterAuthorizationFailed) {
		reason += "; the link's user needs Describe on the source cluster"
	}
	c.add(state.Omission{Kind: kind, Reason: reason, Unknown: true})
}
