package users

import (
	"regexp"
	"slices"
	"strings"

	"barnabas/internal/operation/users"
	"barnabas/internal/security/acl"
	"barnabas/internal/tool/cli"
)

var (
	rightOptions = []string{"produce", "consume", "group", "transactional-id"}
	// No topic has a slash, but a subject such as shop/money.proto has the ACLs of a topic with its name.
	topicPattern = regexp.MustCompile(`^[A-Za-z0-9._/-]*\*?$`)
)

func (u *usersCall) grant() error {
	if u.Args.Count(rightOptions...) == 0 {
		return cli.Usage("grant needs one of --%s.", strings.Join(rightOptions, ", --"))
	}
	rights, err := u.requestedRights()
	if err != nil {
		return err
	}
	user, err := users.Find(u.Context, u.kafka, u.name)
	if err != nil {
		return err
	}
	if err := rights.CheckEnforced(u.Context, u.kafka, u.name); err != nil {
		return err
	}
	if u.DryRun() {
		return u.previewRights(rights)
	}
	granted, err := users.Grant(u.Context, u.kafka, user, rights)
	if err != nil {
		return err
	}
	u.warnOfGaps(granted)
	row := userRow{u.name, user.Mechanisms(), users.Summarize(granted.All)}
	if u.JSON {
		return u.PrintJSON(row)
	}
	u.printAccess("The ACLs of "+u.name+" are now", row.Access)
	return nil
}

func (u *usersCall) previewRights(rights users.Rights) error {
	for _, access := range users.Summarize(rights.Bindings(u.name)) {
		u.Would("grant %s access to %s", u.name, access)
	}
	return u.EndDryRun(nil)
}

func (u *usersCall) requestedRights() (users.Rights, error) {
	a := u.Args
	for _, option := range rightOptions {
		isTopic := option == "produce" || option == "consume"
		for _, name := range a.Trimmed(option) {
			switch {
			case name == "" || strings.HasPrefix(name, "--"): // a forgotten value takes the next option
				return users.Rights{}, cli.Usage("--%s needs a name.", option)
			case isTopic && !topicPattern.MatchString(name):
				return users.Rights{}, cli.Usage("--%s %s: expected one topic, or a prefix that ends in *. Repeat the option for more.", option, name)
			case strings.Contains(name, ","): // legal in a group or an id, but seldom meant
				u.Warnf("--%s %q is one name with a comma in it. Repeat the option for more.", option, name)
			case strings.Contains(strings.TrimSuffix(name, acl.Wildcard), acl.Wildcard):
				u.Warnf("--%s %q: only a * at the end matches other names.", option, name)
			}
		}
	}
	return users.Rights{
		Produce:          a.Trimmed("produce"),
		Consume:          a.Trimmed("consume"),
		Groups:           a.Trimmed("group"),
		TransactionalIDs: a.Trimmed("transactional-id"),
	}, nil
}

// warnOfGaps says where the granted rights do less than the command line suggests.
func (u *usersCall) warnOfGaps(granted users.Granted) {
	allowsGroup := func(b acl.Binding) bool { return b.Pattern.Resource == acl.Group && b.Entry.Permission == acl.Allow }
	switch {
	case granted.NoAuthorizer:
		u.Warnf("the cluster has no authorizer, so every user may do everything.")
	case u.Args.Has("consume") && !slices.ContainsFunc(granted.All, allowsGroup):
		u.Warnf("without --group, the user can only read partitions that it assigns itself, and cannot commit offsets.")
	}
}
