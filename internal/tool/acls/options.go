package acls

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/operation/acls"
	"barnabas/internal/security/acl"
	"barnabas/internal/tool/cli"
)

// checkACLOptions rejects the combinations that kafka-acls rejects, in its words.
func checkACLOptions(a *cli.Args) error {
	switch brokers := a.Has("bootstrap-server"); {
	case brokers && a.Has("authorizer"):
		return cli.Usage("Only one of --bootstrap-server or --authorizer must be specified")
	case !brokers && !a.Has("authorizer-properties"):
		return cli.Usage("One of --bootstrap-server or --authorizer-properties must be specified")
	case !brokers && a.Has("command-config"):
		return cli.Usage("The --command-config option can only be used with --bootstrap-server option")
	case brokers && a.Has("authorizer-properties"):
		return cli.Usage("The --authorizer-properties option can only be used with --authorizer option")
	case a.Count("add", "remove", "list") != 1:
		return cli.Usage("Command must include exactly one action: --list, --add, --remove. ")
	case a.Has("principal") && !a.Has("list"):
		return cli.Usage("The --principal option is only available if --list is set")
	case a.Has("producer") && !a.Has("topic"):
		return cli.Usage("With --producer you must specify a --topic")
	case a.Has("idempotent") && !a.Has("producer"):
		return cli.Usage("The --idempotent option is only available if --producer is set")
	case a.Has("consumer") && (a.Count("topic", "group") < 2 || !a.Has("producer") && a.Count("cluster", "transactional-id") > 0):
		return cli.Usage("With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option should be specified.")
	case a.Has("add") && a.Count("allow-principal", "deny-principal") == 0:
		return cli.Usage("You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.")
	}
	for _, option := range []string{"allow-principal", "deny-principal", "principal"} {
		for _, principal := range a.All(option) {
			if !acl.ValidPrincipal(principal) {
				return cli.Usage("--%s: expected a string in format principalType:principalName but got %s", option, principal)
			}
		}
	}
	return cmp.Or(a.Exclude("list", "producer", "consumer", "allow-host", "allow-principal", "deny-host", "deny-principal"),
		a.Exclude("producer", "operation", "deny-principal", "deny-host"), a.Exclude("consumer", "operation", "deny-principal", "deny-host"))
}

// operationNames returns the names of a set of operations, followed by All.
func operationNames(ops acl.Operations) (names []string) {
	for op := acl.Read; op <= acl.TwoPhaseCommit; op++ {
		if ops.Has(op) {
			names = append(names, op.String())
		}
	}
	return append(names, acl.All.String())
}

// selectACLs returns the patterns that the options name, each with the entries
// to add or remove.
func selectACLs(c *cli.Call) (aclSet, error) {
	patterns, err := selectPatterns(c)
	if err != nil {
		return nil, err
	}
	if err := c.RejectMistypedOptions(c.Args.Rest); err != nil {
		return nil, err
	}
	if rest := c.Args.Rest; len(rest) > 0 { // Kafka ignores them too, and "--cluster NAME" is common
		fmt.Fprintf(c.Err, "Warning: ignoring arguments %q. Repeat the option for each value, and quote '*'.\n", rest)
	}
	selection := aclSet{}
	for _, p := range patterns {
		ops, err := selectOperations(c.Args, p.Resource)
		if err != nil {
			return nil, err
		}
		if len(ops) == 0 {
			fmt.Fprintf(c.Err, "Warning: %s is ignored: it is not part of this role.\n", p)
			continue
		}
		selection[p] = slices.Concat(selectEntries(c.Args, "allow", acl.Allow, ops), selectEntries(c.Args, "deny", acl.Deny, ops))
	}
	if c.Args.Has("add") {
		warnOfIneffectiveACLs(c, patterns)
	}
	return selection, nil
}

func selectPatterns(c *cli.Call) (patterns []acl.Pattern, err error) {
	a := c.Args
	name, err := a.One("resource-pattern-type")
	t, known := acl.ParsePatternType(name)
	switch {
	case err != nil:
		return nil, err
	case !known:
		return nil, cli.Usage("Unknown resource-pattern-type: %s. Use any, match, literal or prefixed.", name)
	case a.Has("add") && t != acl.Literal && t != acl.Prefixed:
		return nil, cli.Usage("A '--resource-pattern-type' value of '%s' is not valid when adding acls.", t)
	}
	for resource, names := range map[acl.ResourceType][]string{
		acl.Topic: a.Trimmed("topic"), acl.Group: a.Trimmed("group"), acl.TransactionalID: a.All("transactional-id"),
		acl.DelegationToken: a.Trimmed("delegation-token"), acl.User: a.Trimmed("user-principal"),
	} {
		for _, name := range names {
			patterns = append(patterns, acl.Pattern{Resource: resource, Type: t, Name: name})
		}
	}
	if a.Has("idempotent") || a.Has("cluster") && t == acl.Literal {
		patterns = append(patterns, acl.Pattern{Resource: acl.Cluster, Type: acl.Literal, Name: acl.ClusterName})
	} else if a.Has("cluster") {
		fmt.Fprintln(c.Err, "Warning: --cluster is ignored unless --resource-pattern-type is literal.")
	}
	if len(patterns) == 0 && !a.Has("list") {
		return nil, cli.Usage("You must provide at least one resource: --topic <topic> or --cluster or --group <group> or --delegation-token <Delegation Token ID>")
	}
	slices.SortFunc(patterns, acl.Pattern.Compare)
	return patterns, nil
}

func selectOperations(a *cli.Args, t acl.ResourceType) (ops []acl.Operation, err error) {
	if a.Has("list") || a.Count("operation", "producer", "consumer") == 0 {
		return []acl.Operation{acl.All}, nil
	}
	for role, byResource := range acls.Roles {
		if a.Has(role) {
			ops = append(ops, byResource[t]...)
		}
	}
	for _, name := range a.Trimmed("operation") {
		op, known := acl.ParseOperation(name)
		if !known || op != acl.All && !t.Operations().Has(op) {
			return nil, cli.Usage("ResourceType %s only supports operations %s", enumName(t), strings.Join(operationNames(t.Operations()), ", "))
		}
		ops = append(ops, op)
	}
	slices.Sort(ops)
	return slices.Compact(ops), nil
}

func selectEntries(a *cli.Args, prefix string, permission acl.Permission, ops []acl.Operation) (entries []acl.Entry) {
	hosts := a.Trimmed(prefix + "-host")
	if hosts == nil {
		hosts = []string{acl.Wildcard}
	}
	for _, principal := range a.Trimmed(prefix + "-principal") {
		for _, host := range hosts {
			for _, op := range ops {
				entries = append(entries, acl.Entry{Principal: principal, Host: host, Operation: op, Permission: permission})
			}
		}
	}
	return entries
}

// warnOfIneffectiveACLs reports ACLs that Kafka accepts but that match nothing.
func warnOfIneffectiveACLs(c *cli.Call, patterns []acl.Pattern) {
	for _, prefix := range []string{"allow", "deny"} {
		for _, host := range c.Args.Trimmed(prefix + "-host") {
			if !c.Args.Has(prefix + "-principal") {
				fmt.Fprintf(c.Err, "Warning: --%s-host %s is ignored without --%[1]s-principal.\n", prefix, host)
			} else if !acl.HostCanMatch(host) {
				fmt.Fprintf(c.Err, "Warning: host %s matches no client. Use one IP address; write IPv6 as in 0:0:0:0:0:0:0:1.\n", host)
			}
		}
		for _, principal := range c.Args.Trimmed(prefix + "-principal") {
			if !strings.HasPrefix(principal, "User:") {
				fmt.Fprintf(c.Err, "Warning: the type of principal %s is not User. Types are case-sensitive.\n", principal)
			}
		}
	}
	for _, p := range patterns {
		if strings.Contains(p.Name, acl.Wildcard) && (p.Name != acl.Wildcard || p.Type == acl.Prefixed) {
			fmt.Fprintf(c.Err, "Warning: * is not a wildcard in %s. For a prefix, omit it and use --resource-pattern-type prefixed.\n", p)
		}
	}
}
