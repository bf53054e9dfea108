package spec

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"barnabas/internal/operation/acls"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	anyHost     = "*"
	clusterName = "kafka-cluster"
)

var resourceTypes = []kmsg.ACLResourceType{
	kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeCluster,
	kmsg.ACLResourceTypeTransactionalId, kmsg.ACLResourceTypeDelegationToken, kmsg.ACLResourceTypeUser,
}

// operations returns all from All on; those before it are for filters.
func operations() (all []kmsg.ACLOperation) {
	for op := kmsg.ACLOperationAll; op.String() != kmsg.ACLOperationUnknown.String(); op++ {
		all = append(all, op)
	}
	return all
}

// constant returns the one of Kafka's constants that text names, or zero after a fault.
func constant[T fmt.Stringer](o *object, key, text string, all []T) (chosen T) {
	var words []string
	for _, c := range all {
		words = append(words, word(c))
	}
	if i := o.choose(key, text, words); i >= 0 {
		return all[i]
	}
	return chosen
}

// readACL reads a rule, which has the same keys as in Strimzi. One that is not listed under a user
// has no principal yet, and names its own.
func (l *loader) readACL(o *object, principal string) {
	keys := []string{"resource", "operations", "operation", "host", "type"}
	if principal != "" {
		o.allow(keys...)
	} else {
		o.allow(append(keys, "principal")...)
		principal = o.required("principal")
		if principal != "" {
			l.checkPrincipal(o, "principal", principal)
		}
	}

	binding := readResource(o)
	binding.Principal = principal
	binding.Host = cmp.Or(o.text("host"), anyHost)
	if _, err := netip.ParseAddr(binding.Host); err != nil && binding.Host != anyHost {
		l.notef(o.position("host"), "the host %s is not one IP address, so Barnabas matches no client with it", binding.Host)
	}

	binding.Permission = kmsg.ACLPermissionTypeAllow
	if o.choice("type", "allow", "deny") == "deny" {
		binding.Permission = kmsg.ACLPermissionTypeDeny
	}

	names := slices.Concat(o.texts("operations"), o.texts("operation"))
	if len(names) == 0 && !o.invalid {
		o.failf("operations", "an ACL needs operations, such as [read, describe]")
	}
	for _, name := range names {
		binding.Operation = constant(o, "operations", name, operations())
		l.addACLs(o.at, binding)
	}
}

func (l *loader) checkPrincipal(o *object, key, principal string) {
	if kind, name, _ := strings.Cut(principal, ":"); kind == "" || name == "" {
		o.failf(key, "invalid principal %q; expected the form User:NAME or Group:NAME", principal)
	} else if mistake := acl.PrincipalMistake(principal); mistake != "" {
		l.notef(o.position(key), "%s", mistake)
	}
}

// addACLs skips those that are declared already.
func (l *loader) addACLs(at Position, bindings ...Binding) {
	for _, binding := range bindings {
		if !l.bindings[binding] {
			l.bindings[binding] = true
			l.spec.ACLs = append(l.spec.ACLs, ACL{binding, at})
		}
	}
}

func readResource(rule *object) (b Binding) {
	rule.need("resource")
	o := rule.child("resource")
	o.allow("type", "name", "patternType")
	if kind := o.required("type"); kind != "" {
		b.Resource = constant(o, "type", kind, resourceTypes)
	}
	b.Pattern = kmsg.ACLResourcePatternTypeLiteral
	if b.Resource == kmsg.ACLResourceTypeCluster {
		b.Name = clusterName
		if name := o.peek("name"); name != "" && name != clusterName { // Strimzi ignores it too
			o.l.notef(o.position("name"), "the name %q is ignored: an ACL always calls its own cluster %s", name, clusterName)
			return b
		}
	} else {
		b.Name = o.required("name")
	}
	if strings.HasPrefix(o.choice("patternType", "literal", "prefixed", "prefix"), "prefix") {
		b.Pattern = kmsg.ACLResourcePatternTypePrefixed
	}
	// Kafka accepts such an ACL, which then allows or denies nothing.
	isWildcard := b.Name == "*" && b.Pattern == kmsg.ACLResourcePatternTypeLiteral
	if strings.Contains(b.Name, "*") && !isWildcard {
		o.l.notef(o.position("name"), "the * in %q is an ordinary character; "+
			"for a prefix, leave it out and set patternType: prefixed", b.Name)
	}
	if mistake := acls.TopicMistake(b.Name); b.Resource == kmsg.ACLResourceTypeTopic && mistake != "" {
		o.l.notef(o.position("name"), "%s", mistake)
	}
	return b
}

// Declarable reports whether a file can have the binding. Brokers store some that Load takes for mistakes.
func (b Binding) Declarable() bool {
	kind, name, _ := strings.Cut(b.Principal, ":")
	misnamesCluster := b.Resource == kmsg.ACLResourceTypeCluster && b.Name != clusterName
	return !slices.Contains([]string{kind, name, b.Host, b.Name}, "") && !misnamesCluster
}
