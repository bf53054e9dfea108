package users

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation/acls"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const principalPrefix = "User:"

// Rights are the names of what a user may use. One that ends in * is a prefix.
type Rights struct {
	Produce, Consume []string // topics
	Groups           []string
	TransactionalIDs []string
}

// Bindings returns the ACLs that give a user the rights.
func (r Rights) Bindings(user string) (all []acl.Binding) {
	add := func(role string, resource acl.ResourceType, names []string) {
		operations := acls.Roles[role][resource]
		if resource == acl.Topic {
			// The roles of kafka-acls lack this, but frameworks such as Quix Streams read a topic's settings at startup.
			operations = append(slices.Clone(operations), acl.DescribeConfigs)
		}
		for _, name := range names {
			pattern := acl.Pattern{Resource: resource, Type: acl.Literal, Name: name}
			if prefix, ok := strings.CutSuffix(name, acl.Wildcard); ok && prefix != "" {
				pattern.Type = acl.Prefixed
				pattern.Name = prefix
			}
			for _, operation := range operations {
				entry := acl.Entry{Principal: principalPrefix + user, Host: acl.Wildcard, Operation: operation, Permission: acl.Allow}
				binding := acl.Binding{Pattern: pattern, Entry: entry}
				if !slices.Contains(all, binding) {
					all = append(all, binding)
				}
			}
		}
	}
	add("producer", acl.Topic, r.Produce)
	add("consumer", acl.Topic, r.Consume)
	add("consumer", acl.Group, r.Groups)
	add("producer", acl.TransactionalID, r.TransactionalIDs)
	return all
}

// Granted is the access of a user after [Grant].
type Granted struct {
	All []acl.Binding
	// Others are those of All that were not asked for.
	Others []acl.Binding
	// NoAuthorizer means that every user may do everything. No rights were asked for then.
	NoAuthorizer bool
}

// CheckEnforced rejects rights on a cluster without an authorizer, where the user would not be limited to them.
func (r Rights) CheckEnforced(ctx context.Context, client *kgo.Client, user string) error {
	if len(r.Bindings(user)) == 0 {
		return nil
	}
	enforced, err := acls.Enforced(ctx, client)
	if err == nil && !enforced {
		return reject("The cluster has no authorizer, so %s could do everything, whichever rights you name. "+
			"Set authorizer.class.name on the brokers, or create a user without naming any.", user)
	}
	return err
}

// Grant adds rights to those that a user has. The caller has called [Rights.CheckEnforced].
func Grant(ctx context.Context, client *kgo.Client, user User, rights Rights) (Granted, error) {
	if sharesPrincipal(user.Name) {
		return Granted{}, reject(`The ACLs of User:%s apply to others too. Use "barnabas acls --add" if you mean that.`, user.Name)
	}
	wanted := rights.Bindings(user.Name)
	earlier, err := acls.Find(ctx, client, aclsOf(user.Name, acl.AnyPermission))
	if errors.Is(err, kerr.SecurityDisabled) && len(wanted) == 0 {
		return Granted{NoAuthorizer: true}, nil
	}
	if err != nil {
		return Granted{}, err
	}
	others := slices.DeleteFunc(earlier, func(b acl.Binding) bool { return slices.Contains(wanted, b) })
	if len(wanted) > 0 {
		err = acls.Create(ctx, client, wanted)
	}
	return Granted{All: slices.Concat(others, wanted), Others: others}, err
}

// Access returns the ACLs by the user that they name, with those for everyone under [acl.Wildcard].
// The error is kerr.SecurityDisabled if the cluster has no authorizer.
func Access(ctx context.Context, client *kgo.Client) (map[string][]acl.Binding, error) {
	broker, _, err := clientconn.FindResponder(ctx, client, clientconn.NewBrokersRequest())
	if err != nil {
		return nil, err
	}

	bindings, err := acls.Find(ctx, broker, acls.All())
	byUser := map[string][]acl.Binding{}
	for _, b := range bindings {
		if name, ok := strings.CutPrefix(b.Entry.Principal, principalPrefix); ok {
			byUser[name] = append(byUser[name], b)
		}
	}
	return byUser, err
}

// aclsOf matches the ACLs that name a user, and not those of User:*.
func aclsOf(name string, permission acl.Permission) acl.Filter {
	principal := principalPrefix + name
	return acl.Filter{
		Resource: acl.AnyResource, Type: acl.AnyPattern,
		Principal: &principal, Operation: acl.AnyOperation, Permission: permission,
	}
}

// Summarize returns a line for each resource, such as "Topic orders: Describe, Read".
func Summarize(bindings []acl.Binding) []string {
	operations := map[acl.Pattern][]string{}
	for _, b := range bindings {
		text := b.Entry.Operation.String()
		if b.Entry.Permission == acl.Deny {
			text = "deny " + text
		}
		if b.Entry.Host != acl.Wildcard {
			text += " from " + b.Entry.Host
		}
		operations[b.Pattern] = append(operations[b.Pattern], text)
	}
	lines := []string{}
	for _, pattern := range slices.SortedFunc(maps.Keys(operations), acl.Pattern.Compare) {
		name := pattern.Name
		if pattern.Type == acl.Prefixed {
			name += acl.Wildcard
		}
		slices.Sort(operations[pattern])
		lines = append(lines, fmt.Sprintf("%s %s: %s", pattern.Resource, name, strings.Join(operations[pattern], ", ")))
	}
	return lines
}
