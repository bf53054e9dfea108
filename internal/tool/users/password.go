package users

import (
	"errors"
	"fmt"
	"strings"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation/users"
	"barnabas/internal/tool/cli"
)

func (u *usersCall) setPassword() error {
	user, err := users.Find(u.Context, u.kafka, u.name)
	if err != nil {
		return err
	}

	revocation, err := u.planRevocation()
	if err != nil {
		return err
	}

	// The cluster does not record which users are declared. This precedes the question, while the operator can still stop.
	u.Notef(`If a file of "barnabas apply" declares the password of %s, change the declared secret first, and pass it with --password-file. `+
		"Otherwise the next apply brings back the old password.", u.name)
	if u.DryRun() {
		return u.previewPassword(revocation)
	}
	consequence := "Clients of " + u.name + " cannot connect again until they have the new password."
	if revocation != nil && u.Keyboard != nil {
		consequence += " This will also " + u.describeRevocation(revocation) + "."
	}
	if err := u.Confirm(consequence); err != nil {
		return err
	}

	settings, err := u.prepareSettings(u.caller.Prefer(user.Mechanisms()))
	if err != nil {
		return err
	}

	// If the outcome is unknown, the settings are kept and reported, because their password may be in effect.
	err = users.SetPassword(u.Context, u.kafka, user, settings.Password)
	if errors.Is(err, users.ErrMayHaveChanged) {
		return errors.Join(err, settings.print(u.Call, "The password of "+u.name+" may have changed. Run the command again."))
	}
	if err != nil {
		settings.removeFiles()
		return err
	}

	if u.caller.Is(u.name) {
		u.followOwnPassword(settings.Password)
		settings.brief = true // whoever runs the command has working settings
	}

	var incomplete error
	if revocation != nil {
		incomplete = u.revoke(revocation, settings)
	} else if u.Args.Has("no-revoke") {
		u.Notef("%s", users.ConnectionsRemain)
	}

	// An unreachable broker has been named, and the others have confirmed the password.
	if settings.Revoked == nil || len(settings.Revoked.Unreachable) == 0 {
		u.awaitLogin(settings)
	}
	return errors.Join(incomplete, settings.print(u.Call, "Changed the password of "+u.name+"."))
}

// planRevocation returns nil if only the password is to change. Where the brokers cannot revoke, that
// is still better than leaving a leaked password valid, so only an explicit --revoke fails.
func (u *usersCall) planRevocation() (*users.Revocation, error) {
	if u.Args.Has("no-revoke") {
		return nil, nil
	}

	// The search for the registry waits for a hung broker, as the plan does, so they overlap.
	// It ends at the latest with its own timeout.
	go u.registry()
	revocation, err := users.PlanRevocation(u.Context, u.kafka, u.name)
	switch {
	case err != nil || revocation.Obstacle == "":
		return revocation, err
	case u.Args.Has("revoke"):
		return nil, cli.Errorf("Nothing was changed. %s", revocation.Obstacle)
	}
	u.AddCaution("only the password changes. %s %s", users.ConnectionsRemain, revocation.Obstacle)
	return nil, nil
}

// describeRevocation returns a predicate that names the tokens, since the jobs that use them will stop.
func (u *usersCall) describeRevocation(revocation *users.Revocation) string {
	const step = "close its connections and delete its delegation tokens"
	ids, _ := revocation.Tokens(u.Context, u.kafka) // fails where tokens are off, and over a listener without a login
	if len(ids) == 0 {
		return step
	}
	return step + " (" + strings.Join(ids, ", ") + ")"
}

func (u *usersCall) previewPassword(revocation *users.Revocation) error {
	if u.JSON {
		return u.PrintJSON(map[string]any{"dryRun": true, "wouldChange": u.name, "wouldRevoke": revocation != nil})
	}
	u.Would("change the password of %s", u.name)
	if revocation != nil {
		u.Would("%s", u.describeRevocation(revocation))
	}
	return nil
}

// revoke names the brokers that may still serve the user. With --revoke, one that cannot revoke is a failure.
func (u *usersCall) revoke(revocation *users.Revocation, settings *clientSettings) (err error) {
	client := u.kafka
	if u.caller.Is(u.name) { // the revocation closes this command's connections too
		client, err = u.connect(clientconn.WithLogin(u.props, u.caller.Mechanism, u.name, settings.Password))
		if err != nil {
			return err
		}
		defer client.Close()
	}
	revoked, err := revocation.Apply(u.Context, client)
	if err != nil {
		return cli.Errorf("The password has changed, but %v. Run the command again.", err)
	}
	settings.Revoked = &revoked
	u.reportRevoked(revoked)
	if len(revoked.Unsupported) > 0 && u.Args.Has("revoke") {
		return cli.Errorf("The password has changed, but not every broker can revoke access. Restart those that cannot, one at a time.")
	}
	return nil
}

func (u *usersCall) reportRevoked(revoked users.Revoked) {
	if n := len(revoked.Confirmed); n > 0 {
		u.Notef("Ended the earlier connections and delegation tokens of %s on %s.", u.name, cli.Counted(n, "broker"))
	}
	for _, warning := range revoked.Warnings(u.name) {
		u.Warnf("%s", warning)
	}
}

// followOwnPassword keeps a profile working after its own user's password has changed. It leaves
// alone what it does not own: other files, and secrets that a profile only refers to.
func (u *usersCall) followOwnPassword(password string) {
	p := u.Profile
	if p == nil || strings.TrimSpace(p.Properties["sasl.jaas.config"]) != u.props["sasl.jaas.config"] || u.props["sasl.jaas.config"] == "" {
		fmt.Fprintln(u.Err, "Warning: this command logged in with the old password. Put the new one into its client properties.")
		return
	}
	p.Properties = clientconn.WithLogin(p.Properties, clientconn.Mechanism(u.props), u.name, password)
	for _, name := range []string{"basic.auth.user.info", "schema.registry.basic.auth.user.info"} {
		if strings.HasPrefix(p.Properties[name], u.name+":") {
			p.Properties[name] = u.name + ":" + password
		}
	}
	if err := p.Save(); err != nil {
		fmt.Fprintf(u.Err, "Warning: profile %s still has the old password: %v\n", p.Name, err)
		return
	}
	fmt.Fprintf(u.Err, "Profile %s now has the new password. The file that it was saved from still has the old one.\n", p.Name)
}
