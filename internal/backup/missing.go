package backup

import (
	"context"
	"fmt"
	"strings"

	"barnabas/internal/bucket"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/zk/znode"
)

var backupMissing = problem.Define(problem.Definition{
	Code: "backup-missing", Severity: problem.Degraded,
	Meaning: "A broker does not find the [backup](../operate/copies/backup.md) in its directory or bucket, " +
		"so it cannot copy the partitions that it leads.",
	Remedy:  "Mount the shared directory on that node. If the backup is gone, change `backup.key.prefix` to begin a new one.",
	Runbook: "docs/operate/copies/backup.md",
})

// missingText begins the error of a store that lacks the cluster's mark. Only its text reaches the controller.
const missingText = "the backup is missing from "

var missingRemedy = problem.Remedy{Text: "Give every broker the same store, mounted and readable. If the backup is gone, then " + startOver + "."}

// missingProblems returns a problem if the store lacks the cluster's backup. A directory is checked on each call. A
// request to a bucket costs money, so for a bucket it relies on the problems of the latest round.
func (s *Service) missingProblems(ctx context.Context) []problem.Problem {
	if s.o.Settings == nil {
		return nil
	}
	if s.o.Config.Load().String("backup.storage.root") != "" {
		if !s.directoryLacksBackup(ctx) {
			return nil
		}
		cause := fmt.Sprintf("on broker %d, %s%s", s.o.BrokerID, missingText, s.o.Settings.Location)
		return []problem.Problem{backupMissing.New(problem.Node(s.o.BrokerID), cause, missingRemedy)}
	}
	status, _ := s.Status()
	for _, text := range status.Problems {
		if _, location, found := strings.Cut(text, missingText); found {
			return []problem.Problem{backupMissing.New(problem.Cluster(), missingText+location, missingRemedy)}
		}
	}
	return nil
}

// directoryLacksBackup reports whether the backup's mark cannot be verified in the directory. It caches the backup's
// name, and reads ZooKeeper again only if the check under that name fails. It returns false if ctx has ended, or
// if ZooKeeper gives no name for this location.
func (s *Service) directoryLacksBackup(ctx context.Context) bool {
	unmarked := func(name string) bool {
		// A directory that is gone or unreadable is no better than an empty one.
		err := bucket.Verify(ctx, s.o.Settings.storeOf(name), s.o.ClusterID)
		return err != nil && ctx.Err() == nil
	}
	if name := s.markedName.Load(); name != nil && !unmarked(*name) {
		return false
	}
	if !s.o.ZooKeeper.Connected() {
		return false // a problem of its own
	}
	data, _, err := s.o.ZooKeeper.Get(ctx, znode.BackupPath)
	if err != nil {
		return false
	}
	own, err := znode.DecodeBackup(data)
	if err != nil || own.Location != s.o.Settings.Location {
		return false // the controller has not marked this store yet, and reports it if it cannot
	}
	s.markedName.Store(&own.Name)
	return unmarked(own.Name)
}
