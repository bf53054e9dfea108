package users

import (
	"barnabas/internal/operation/clients"
	"barnabas/internal/operation/users"
	"barnabas/internal/tool/cli"
)

func (u *usersCall) delete() error {
	deletion, err := users.PlanDeletion(u.Context, u.kafka, u.caller, u.name)
	if err != nil {
		return err
	}
	u.Notef(`If a file of "barnabas apply" declares %s, remove the user there first. `+
		"Otherwise the next apply, or a broker that starts with that file, creates the user again.", u.name)
	for _, sentence := range clients.Connected(u.Context, u.kafka, "User:"+u.name) {
		u.AddCaution("%s", sentence)
	}
	if u.DryRun() {
		return u.previewDeletion(deletion)
	}
	if err := u.Confirm("This deletes the password, the ACLs and the delegation tokens of " + u.name + ", and closes its connections."); err != nil {
		return err
	}
	revoked, err := deletion.Apply(u.Context, u.kafka)
	if err != nil {
		return err
	}
	u.Printf("Deleted user %s and %s.\n", u.name, cli.Counted(len(deletion.ACLs), "ACL"))
	u.reportRevoked(revoked)
	if !u.JSON {
		return nil
	}
	return u.PrintJSON(struct {
		userRow
		Revoked users.Revoked `json:"revoked"`
	}{deletedRow(deletion), revoked})
}

func (u *usersCall) previewDeletion(deletion *users.Deletion) error {
	row := deletedRow(deletion)
	if u.JSON {
		return u.PrintJSON(map[string]any{"dryRun": true, "wouldDelete": row})
	}
	u.Would("delete user %s and %s", u.name, cli.Counted(len(deletion.ACLs), "ACL"))
	u.Would("close its connections and delete its delegation tokens")
	u.printAccess("ACLs", row.Access)
	return nil
}

func deletedRow(d *users.Deletion) userRow {
	return userRow{d.Name, d.Mechanisms, users.Summarize(d.ACLs)}
}
