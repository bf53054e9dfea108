package users

import (
	"strings"

	"barnabas/internal/operation/users"
)

func (u *usersCall) create() error {
	rights, err := u.requestedRights()
	if err != nil {
		return err
	}

	wanted := users.NewUser{Name: u.name, Mechanism: strings.ToUpper(u.Args.Text("mechanism")), Rights: rights}
	creation, err := users.PlanCreation(u.Context, u.kafka, u.caller, wanted)
	if err != nil {
		return err
	}

	if u.DryRun() {
		u.Would("create user %s", u.name)
		return u.previewRights(rights)
	}

	settings, err := u.prepareSettings(creation.User.Mechanisms()[0])
	if err != nil {
		return err
	}
	granted, err := creation.Apply(u.Context, u.kafka, settings.Password)
	if err != nil {
		settings.removeFiles()
		return err
	}

	if len(granted.Others) > 0 {
		u.Warnf("User:%s already has ACLs, which apply too: %s.", u.name, strings.Join(users.Summarize(granted.Others), "; "))
	}
	u.warnOfGaps(granted)
	settings.Access = users.Summarize(granted.All)
	u.awaitLogin(settings)
	return settings.print(u.Call, "Created user "+u.name+".")
}
