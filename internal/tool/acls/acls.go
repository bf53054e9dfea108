package acls

import (
	"bufio"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"barnabas/internal/operation/acls"
	"barnabas/internal/operation/clients"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/tool/cli"
)

func runACLs(c *cli.Call) error {
	if err := checkACLOptions(c.Args); err != nil {
		return err
	}
	selection, err := selectACLs(c)
	if err != nil {
		return err
	}
	action := listACLs
	if c.Args.Has("add") {
		action = addACLs
	} else if c.Args.Has("remove") {
		action = removeACLs
	}
	err = withACLStore(c, func(store aclStore) error {
		affected, err := action(c, store, selection)
		if err == nil && c.Args.Has("add") {
			warnOfUnknownGroups(c, store)
		}
		if err == nil && c.DryRun() && !c.Args.Has("list") {
			return previewACLs(c, affected)
		}
		if err != nil || !c.JSON {
			return err
		}
		return printACLsJSON(c, affected)
	})
	if _, usage := errors.AsType[*cli.UsageError](err); err == nil || usage {
		return err
	}
	return cli.Wrapf(err, "%s", c.Cause(err))
}

// warnOfUnknownGroups reports an Allow for a group on a cluster in which nobody is in one. A Deny
// always gets a warning of its own.
func warnOfUnknownGroups(c *cli.Call, store aclStore) {
	if !slices.ContainsFunc(c.Args.Trimmed("allow-principal"), acl.IsGroup) {
		return
	}
	if brokers, ok := store.(brokerACLs); ok && acls.LacksGroupsClaim(c.Context, brokers.client) {
		fmt.Fprintf(c.Err, "Warning: %s.\n", acls.NoGroupsWarning)
	}
}

// aclSet holds entries by pattern. In a selection, patterns may be filters.
type aclSet map[acl.Pattern][]acl.Entry

func (s aclSet) patterns() []acl.Pattern { return slices.SortedFunc(maps.Keys(s), acl.Pattern.Compare) }

func (s aclSet) add(bindings ...acl.Binding) {
	for _, b := range bindings {
		s[b.Pattern] = append(s[b.Pattern], b.Entry)
	}
}

// previewACLs prints the ACLs that a dry run would add or remove.
func previewACLs(c *cli.Call, affected aclSet) error {
	verb := "add"
	if c.Args.Has("remove") {
		verb = "remove"
	}
	for _, p := range affected.patterns() {
		for _, e := range acl.Unique(affected[p]) {
			c.Would("%s the ACL %s %s on %s for %s from host %s", verb, e.Permission, e.Operation, p, e.Principal, e.Host)
		}
	}
	return c.EndDryRun(nil)
}

func addACLs(c *cli.Call, store aclStore, selection aclSet) (aclSet, error) {
	if c.DryRun() {
		// The request fails without a broker or an authorizer, as the real one would.
		for p := range selection {
			if _, err := store.find(c.Context, aclFilter(p)); err != nil && !errors.Is(err, wire.ErrOmittedACLs) {
				return nil, err
			}
		}
		return selection, nil
	}
	for _, p := range selection.patterns() {
		if !c.JSON {
			fmt.Fprintf(c.Out, "Adding ACLs for resource `%s`: %s\n", formatPattern(p), formatEntries(selection[p]))
		}
		var bindings []acl.Binding
		for _, e := range selection[p] {
			bindings = append(bindings, acl.Binding{Pattern: p, Entry: e})
		}
		if err := store.create(c.Context, bindings); err != nil {
			return nil, err
		}
	}
	return selection, nil
}

// removeACLs deletes the selected ACLs and returns those that it deleted, or in a dry run those
// that match. A pattern without entries selects all of its ACLs. Without --force or --yes it asks
// once for each pattern, and skips the pattern unless the reply is "y".
func removeACLs(c *cli.Call, store aclStore, selection aclSet) (aclSet, error) {
	removed, input := aclSet{}, bufio.NewScanner(c.In)
	prompt, isPromptVisible := c.Out, c.Scrolls
	if c.JSON {
		prompt, isPromptVisible = c.Err, c.Screen
	}

	for _, p := range selection.patterns() {
		what, filters := "delete all ACLs for", []acl.Filter{aclFilter(p)}
		if len(selection[p]) > 0 {
			what, filters = "remove ACLs: "+formatEntries(selection[p])+" from", nil
		}
		for _, e := range selection[p] {
			f := aclFilter(p)
			f.Principal, f.Host, f.Operation, f.Permission = &e.Principal, &e.Host, e.Operation, e.Permission
			filters = append(filters, f)
		}

		warnOfConnected(c, store, filters)
		if c.DryRun() {
			for _, f := range filters {
				matching, err := findListable(c, store, f)
				if err != nil {
					return nil, err
				}
				removed.add(matching...)
			}
			continue
		}

		if c.Args.Count("force", "yes") == 0 {
			question := fmt.Sprintf("Are you sure you want to %s resource filter `%s`? (y/n)\n", what, formatPattern(p))
			fmt.Fprint(prompt, question)
			if !isPromptVisible {
				c.RepeatOnTerminal(question)
			}

			if !input.Scan() {
				return nil, errors.New("no confirmation on standard input; use --force in scripts")
			}
			if !strings.EqualFold(strings.TrimSpace(input.Text()), "y") {
				continue
			}
		}

		deleted, err := store.delete(c.Context, filters)
		if err != nil {
			return nil, err
		}
		if removed.add(deleted...); len(deleted) == 0 {
			fmt.Fprintf(c.Err, "Warning: no ACL of %s matched.\n", p)
		}
	}
	return removed, nil
}

// warnOfConnected names a connected client of each principal that loses an Allow by the filters.
func warnOfConnected(c *cli.Call, store aclStore, filters []acl.Filter) {
	brokers, hasBrokers := store.(brokerACLs)
	if c.Script || !hasBrokers {
		return
	}

	var principals []string
	for _, f := range filters {
		matching, _ := store.find(c.Context, f) // the removal reports its own failure
		for _, b := range matching {
			if b.Entry.Permission == acl.Allow {
				principals = append(principals, b.Entry.Principal)
			}
		}
	}
	for _, sentence := range clients.Connected(c.Context, brokers.client, principals...) {
		c.Warnf("%s", sentence)
	}
}

// listACLs returns the ACLs that match the selected patterns, or those of all resources if none is
// selected. --principal narrows the result. It prints the ACLs as text, in one section for each
// principal, but leaves JSON output to the caller.
func listACLs(c *cli.Call, store aclStore, selection aclSet) (aclSet, error) {
	var filters []acl.Filter
	for _, p := range selection.patterns() {
		filters = append(filters, aclFilter(p))
	}
	if filters == nil {
		filters = []acl.Filter{{Resource: acl.AnyResource, Type: acl.AnyPattern, Operation: acl.AnyOperation, Permission: acl.AnyPermission}}
	}

	principals := c.Args.Trimmed("principal")
	if principals == nil {
		principals = []string{""}
	}

	all := aclSet{}
	for _, principal := range principals {
		found := aclSet{}
		for _, f := range filters {
			if principal != "" {
				f.Principal = &principal
			}
			bindings, err := findListable(c, store, f)
			if err != nil {
				return nil, err
			}
			found.add(bindings...)
			all.add(bindings...)
		}

		if c.JSON {
			continue
		}
		if principal != "" {
			fmt.Fprintf(c.Out, "ACLs for principal `%s`\n", principal)
		}
		for _, p := range found.patterns() {
			fmt.Fprintf(c.Out, "Current ACLs for resource `%s`: %s\n", formatPattern(p), formatEntries(found[p]))
		}
	}
	return all, nil
}

// findListable warns of ACLs that the broker has left out. With --json it fails instead, because a
// program would take the document for all ACLs.
func findListable(c *cli.Call, store aclStore, f acl.Filter) ([]acl.Binding, error) {
	found, err := store.find(c.Context, f)
	if errors.Is(err, wire.ErrOmittedACLs) && !c.JSON {
		fmt.Fprintf(c.Err, "Warning: %v.\n", err)
		return found, nil
	}
	return found, err
}

func aclFilter(p acl.Pattern) acl.Filter {
	return acl.Filter{Resource: p.Resource, Type: p.Type, Name: &p.Name, Operation: acl.AnyOperation, Permission: acl.AnyPermission}
}

var wordBoundary = regexp.MustCompile(`([a-z])([A-Z])`)

// enumName spells a value as Java's enums do: DESCRIBE_CONFIGS.
func enumName(v fmt.Stringer) string {
	return strings.ToUpper(wordBoundary.ReplaceAllString(v.String(), "${1}_$2"))
}

func formatPattern(p acl.Pattern) string {
	return fmt.Sprintf("ResourcePattern(resourceType=%s, name=%s, patternType=%s)", enumName(p.Resource), p.Name, p.Type)
}

// formatEntries keeps the stray spaces of Kafka's output, which scripts parse.
func formatEntries(entries []acl.Entry) string {
	var lines []string
	for _, e := range acl.Unique(entries) {
		lines = append(lines, fmt.Sprintf("\t(principal=%s, host=%s, operation=%s, permissionType=%s)",
			e.Principal, e.Host, enumName(e.Operation), enumName(e.Permission)))
	}
	slices.Sort(lines)
	return "\n " + strings.Join(lines, "\n") + " \n"
}

func printACLsJSON(c *cli.Call, s aclSet) error {
	list := []map[string]string{}
	for _, p := range s.patterns() {
		for _, e := range acl.Unique(s[p]) {
			list = append(list, map[string]string{"resourceType": enumName(p.Resource), "name": p.Name, "patternType": p.Type.String(),
				"principal": e.Principal, "host": e.Host, "operation": enumName(e.Operation), "permissionType": enumName(e.Permission)})
		}
	}
	return c.PrintJSON(map[string]any{"acls": list})
}
