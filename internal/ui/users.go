package ui

import (
	"errors"
	"fmt"
	"strings"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation"
	"barnabas/internal/operation/users"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kerr"
)

type userRow struct {
	Name       string           `json:"name"`
	Iterations map[string]int32 `json:"iterations"` // by SCRAM mechanism
}

func getUsers(r *request) (any, error) {
	all, err := users.List(r.ctx, r.kafka)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return nil, operation.WithMessage(err, "The UI's principal lacks Describe on the cluster.")
	}
	var rows []userRow
	for _, u := range all {
		if r.matches(u.Name) {
			rows = append(rows, userRow{u.Name, u.Iterations})
		}
	}
	sortRows(r, rows, func(u userRow, _ string) (int64, string) { return 0, u.Name })
	return paginate(r, rows), err
}

type userChange struct {
	target
	// Password is nil for a deletion.
	Password *string
	// Mechanism is optional. It limits a deletion to that password.
	Mechanism  string
	Iterations int32
	Create     bool // the user must not exist
	Revoke     bool // with a new password
}

func alterUser(r *request, in userChange) (string, error) {
	change := setPassword
	switch {
	case in.Password == nil:
		change = deleteUser
	case in.Create:
		change = createUser
	}
	outcome, err := change(r, in)
	if rejected, ok := errors.AsType[*users.RejectedError](err); ok {
		return "", invalid("%s", rejected.Message)
	}
	return outcome, err
}

func (r *request) caller() users.Caller {
	return users.Caller{User: clientconn.UserOf(r.identity.properties), Mechanism: clientconn.Mechanism(r.identity.properties)}
}

func createUser(r *request, in userChange) (string, error) {
	creation, err := users.PlanCreation(r.ctx, r.kafka, r.caller(), users.NewUser{Name: in.Name, Mechanism: in.Mechanism, Iterations: in.Iterations})
	if err != nil {
		return "", err
	}
	granted, err := creation.Apply(r.ctx, r.kafka, *in.Password)
	outcome := fmt.Sprintf("Created user %s with %s.", in.Name, creation.User.Mechanisms()[0])
	if len(granted.Others) > 0 {
		outcome += " It already has ACLs: " + strings.Join(users.Summarize(granted.Others), "; ") + "."
	}
	return outcome, err
}

func setPassword(r *request, in userChange) (string, error) {
	existing, err := users.List(r.ctx, r.kafka, in.Name)
	if err != nil {
		return "", unsent(err)
	}
	if len(existing) == 0 {
		return "", changedSincePreview("The user %s was deleted", in.Name)
	}
	user := existing[0]
	if in.Mechanism != "" {
		if err := user.AddMechanism(in.Mechanism, in.Iterations); err != nil {
			return "", err
		}
	}
	if in.Revoke {
		return setPasswordAndRevoke(r, user, *in.Password)
	}
	return "Changed the password of " + in.Name + ". " + users.ConnectionsRemain, users.SetPassword(r.ctx, r.kafka, user, *in.Password)
}

func setPasswordAndRevoke(r *request, user users.User, password string) (string, error) {
	revocation, err := users.PlanRevocation(r.ctx, r.kafka, user.Name)
	if err != nil {
		return "", err
	}
	if revocation.Obstacle != "" {
		outcome := withWarnings("Changed the password of "+user.Name+".", []string{users.ConnectionsRemain + " " + revocation.Obstacle})
		return outcome, users.SetPassword(r.ctx, r.kafka, user, password)
	}

	client := r.kafka
	if r.caller().Is(user.Name) { // the revocation closes this request's connections too
		id, err := newIdentity(r.server.options.asUser(user.Name, password))
		if err != nil {
			return "", invalid("Cannot log in with that password: %v.", err)
		}
		client, err = id.connector.Open()
		if err != nil {
			return "", err
		}
		defer client.Close()
	}
	if err := users.SetPassword(r.ctx, r.kafka, user, password); err != nil {
		return "", err
	}
	revoked, err := revocation.Apply(r.ctx, client)
	if err != nil {
		return "", operation.Partly("The password has changed, but connections and tokens of the old one may remain.", err)
	}
	return withWarnings("Changed the password of "+user.Name+", and revoked the earlier ones.", revoked.Warnings(user.Name)), nil
}

func deleteUser(r *request, in userChange) (string, error) {
	if err := in.confirmed(); err != nil {
		return "", err
	}
	deletion, err := users.PlanDeletion(r.ctx, r.kafka, r.caller(), in.Name)
	if err != nil {
		return "", err
	}
	outcome := fmt.Sprintf("Deleted user %s and %s.", in.Name, prose.Count(len(deletion.ACLs), "ACL"))
	if in.Mechanism != "" {
		if err := deletion.OnlyPassword(in.Mechanism); err != nil {
			return "", err
		}
		outcome = fmt.Sprintf("Deleted the %s password of %s.", in.Mechanism, in.Name)
	}
	revoked, err := deletion.Apply(r.ctx, r.kafka)
	return withWarnings(outcome, revoked.Warnings(in.Name)), err
}

func withWarnings(outcome string, warnings []string) string {
	return strings.Join(append([]string{outcome}, warnings...), " Warning: ")
}
