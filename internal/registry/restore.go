package registry

import (
	"context"
	"fmt"
	"sync"

	"barnabas/internal/backup"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/sys/prose"
	"barnabas/internal/zk/znode"
)

// These bound a report, which is stored in a znode.
const (
	mostSubjects = 200
	mostLines    = 20
)

// Restore implements backup.Options.RestoreSchemas.
func (t *Topic) Restore(ctx context.Context, q backup.SchemaRequest) (backup.SchemaReport, error) {
	from := catalog.New()
	err := q.Read(func(r *record.Record) error {
		_ = from.Apply(catalogRecord(r)) // the registry skipped a malformed record too
		return nil
	})
	if err != nil {
		return failed(q, nil, fmt.Errorf("reading %s from the backup: %w", wire.SchemasTopic, err))
	}
	if from.Usage().HighestID == 0 {
		return backup.SchemaReport{}, nil
	}

	s, release := t.openStore(ctx)
	defer release()
	what := catalog.Restore{From: from, Topic: q.Topic, As: q.As, IgnoreConflicts: q.IgnoreConflicts}
	var conflicts []string // of the last decision, even if it could not be committed
	decide := func(r *catalog.Request) (any, error) {
		result, err := r.Restore(what)
		conflicts = result.Conflicts
		if err == nil && len(r.Records) > 0 {
			err = checkNotForeign(r.Usage())
		}
		return result, err
	}
	response, err := s.runAll(ctx, operation{decide: decide})
	if err != nil {
		return failed(q, conflicts, err)
	}

	result := response.(catalog.Restored)
	if len(result.Conflicts) > 0 && !q.IgnoreConflicts {
		return backup.SchemaReport{}, fmt.Errorf("nothing was restored, because schema ids conflict:\n  %s\n%s",
			prose.Join(result.Conflicts, mostLines, "\n  "), conflictAdvice(result))
	}
	report := reportOf(result)
	if q.Topic == "" {
		err = t.endLoss(ctx, from.Usage(), result, &report)
	}
	return report, err
}

// conflictAdvice says whether it is safe to go on.
func conflictAdvice(result catalog.Restored) string {
	if len(result.Affected) > 0 {
		return "Records that were written with " + prose.First(result.Affected, mostLines) + " would be decoded with " +
			"the wrong schema. Restore into another cluster, or accept that with --ignore-schema-conflicts"
	}
	return "These ids are not those of the subjects that are named after the topic. If its records use no other " +
		"subjects, such as those named after record types, it is safe to add --ignore-schema-conflicts"
}

// openStore returns the store of this broker's registry, or else one that lasts until release.
func (t *Topic) openStore(ctx context.Context) (s *store, release func()) {
	if s := t.serving.Load(); s != nil {
		return s, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	return newStore(ctx, &running, t, nil), func() {
		cancel()
		running.Wait()
	}
}

// checkNotForeign covers another registry that is stopped, or whose group has another name. It does
// not go by the znode, which stays when the topic is handed back.
func checkNotForeign(u catalog.Usage) error {
	if !u.Foreign || u.LastOwn {
		return nil
	}
	return catalog.Errorf(catalog.NotPermitted, "Another registry owns the topic %s, until a change such as "+
		"PUT /config is made through the brokers' own registry", wire.SchemasTopic)
}

// endLoss ends the report of a loss if the backup had all that was lost.
func (t *Topic) endLoss(ctx context.Context, saved catalog.Usage, result catalog.Restored, report *backup.SchemaReport) error {
	remains := false
	err := t.update(ctx, func(r *znode.Registry) {
		if result.Added > 0 && saved.IDSum >= r.LostIDSum {
			r.LostIDSum = 0
		}
		remains = r.LostIDSum > 0
	})
	if remains {
		report.Warnings = append(report.Warnings, "this snapshot lacks some of the lost schemas; try another --time "+
			"or --topic-id, or end the report of the loss with barnabas schemas accept-loss --bootstrap-server HOST:PORT")
	}
	return err
}

// failed lets a topic be restored without its schemas if the registry is read-only or another's,
// or if the operator insists.
func failed(q backup.SchemaRequest, conflicts []string, cause error) (backup.SchemaReport, error) {
	if q.Topic == "" {
		return backup.SchemaReport{}, fmt.Errorf("cannot restore the schemas: %w", cause)
	}
	if !q.IgnoreConflicts && !hasCode(cause, catalog.NotPermitted) {
		return backup.SchemaReport{}, fmt.Errorf("cannot restore the topic's schemas: %w; "+
			"--ignore-schema-conflicts restores the topic without them", cause)
	}
	warning := fmt.Sprintf("the topic's schemas were not restored, so its records may be unreadable, or be decoded "+
		"with schemas that are registered later. %v", cause)
	return backup.SchemaReport{Warnings: append(conflictWarnings(conflicts), warning)}, nil
}

func conflictWarnings(conflicts []string) []string {
	if len(conflicts) == 0 {
		return nil
	}
	return []string{"records that carry these ids are decoded with the wrong schema: " + prose.Join(conflicts, mostLines, "; ")}
}

func reportOf(result catalog.Restored) backup.SchemaReport {
	report := backup.SchemaReport{Warnings: conflictWarnings(result.Conflicts)}
	if len(result.Subjects) > 0 {
		report.Notes = append(report.Notes, "Restored subjects: "+prose.First(result.Subjects, mostSubjects))
	}
	if len(result.LeftBehind) > 0 {
		report.Notes = append(report.Notes,
			"Subjects left behind: "+prose.First(result.LeftBehind, mostSubjects),
			"If the records use one of those, restore --topic "+wire.SchemasTopic+" adds all subjects of the backup")
	}
	if len(result.Warnings) > 0 {
		report.Warnings = append(report.Warnings, prose.Join(result.Warnings, mostLines, "; "))
	}
	return report
}
