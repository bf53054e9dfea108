package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/clientconn"
	"barnabas/internal/declare/spec"
	"barnabas/internal/operation/users"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kerr"
)

// noteUndeclared names the access that --prune leaves because the files do not mention its user.
// Whoever has removed a user from a file would otherwise take "No changes" for the end of its access.
func (t *applyTarget) noteUndeclared(ctx context.Context, declared *spec.Spec) (notes []string) {
	// covered has the users that need no further note.
	covered := map[string]bool{clientconn.UserOf(t.properties): true}
	for _, user := range slices.Concat(declared.Users, declared.FormerUsers) {
		covered[user.Name] = true
	}
	note := func(format string, names []string, err error) {
		// Whoever manages only topics needs no right to list users.
		expected := errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, kerr.SecurityDisabled)
		if err != nil && !expected {
			notes = append(notes, "cannot tell which users the files omit: "+cli.ErrorText(err))
		}
		if len(names) > 0 {
			notes = append(notes, fmt.Sprintf(format, t.call.Escape(strings.Join(names, ", "))))
		}
	}

	existing, err := users.List(ctx, t.kafka)
	var withPasswords []string
	for _, user := range existing {
		if !covered[user.Name] {
			covered[user.Name] = true
			withPasswords = append(withPasswords, user.Name)
		}
	}
	note(`--prune keeps the users that the files do not declare: %s; "barnabas users delete" removes one`, withPasswords, err)

	// The users of certificates, Kerberos and OAuth have only ACLs.
	for _, acl := range declared.ACLs {
		covered[strings.TrimPrefix(acl.Principal, "User:")] = true
	}
	access, err := users.Access(ctx, t.kafka)
	withACLs := slices.DeleteFunc(cli.SortedKeys(access), func(name string) bool { return covered[name] })
	note(`--prune keeps the ACLs of users that the files do not name: %s; "barnabas acls remove" removes them`, withACLs, err)
	return notes
}
