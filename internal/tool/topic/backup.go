package topic

import (
	"errors"

	"barnabas/internal/operation/topics"
	"barnabas/internal/tool/cli"
)

var withoutBackup = cli.Option{
	Name: "without-backup", Ours: true,
	Text: "Delete without waiting for the cluster's backup. The records that it lacks are then lost for good.",
}

func backupChoice(c *cli.Call) topics.Backup {
	return topics.Backup{Skip: c.Args.Has("without-backup")}
}

// explainBackup adds the way out to a deletion's rejection by the backup, and returns any other error as it is.
// arguments are those of the command that was rejected.
func explainBackup(c *cli.Call, err error, arguments ...string) error {
	rejection, ok := errors.AsType[*topics.NotBackedUpError](err)
	if !ok {
		return err
	}
	return cli.Errorf("%v\nRepeat the command once the backup works. To give up the records that it lacks:\n  %s",
		rejection, c.Suggest(append(arguments, "--without-backup")...))
}

func isNotBackedUp(err error) bool { return errors.As(err, new(*topics.NotBackedUpError)) }
