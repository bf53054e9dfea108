package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"barnabas/internal/mirror"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// maxSchemaBatchBytes bounds a decompressed batch of wire.SchemasTopic, as the registry does.
const maxSchemaBatchBytes = 128 << 20

// SchemaRequest asks the schema registry to add schemas from a backup.
type SchemaRequest struct {
	// Topic is the one whose subjects are wanted, and As its name here. Without a Topic, all are.
	Topic, As       string
	IgnoreConflicts bool
	// Read passes each record of the backup's wire.SchemasTopic to a function.
	Read func(func(*record.Record) error) error
}

// SchemaReport has sentences for the operator, without their final periods.
type SchemaReport struct {
	Notes, Warnings []string
}

// restoreSchemas brings the subjects of a single topic. It precedes every other change, so that a
// conflict leaves the cluster as it was, and no record is readable before its schema.
func (r *restorer) restoreSchemas(ctx context.Context, q *RestoreRequest, from *Settings, plan *znode.Restore,
	s *snapshot) error {
	if q.Topic == "" || q.Topic == wire.SchemasTopic {
		return nil
	}

	ids := (&RestoreRequest{Topic: wire.SchemasTopic}).matches(s)
	ids = slices.DeleteFunc(ids, func(id string) bool { return slices.Contains(plan.Omit, id) })
	if len(ids) == 0 {
		if s.ClusterID != r.o.ClusterID && r.o.Metadata.Topic(wire.SchemasTopic) != nil {
			plan.Warnings = append(plan.Warnings, "the backup has no schemas, so if the records use a schema registry, "+
				"their ids may name other schemas here; barnabas schemas copy --from URL --bootstrap-server HOST:PORT copies that registry")
		}
		return nil
	}

	id := ids[0] // the current topic, or else the one that was deleted first
	if s.Topics[id].deleted() {
		id = ids[len(ids)-1]
	}
	for _, other := range ids {
		if other != id {
			plan.Warnings = append(plan.Warnings, fmt.Sprintf("the backup also has a deleted %s topic, whose schemas were "+
				"neither compared nor restored; barnabas restore --topic %[1]s --topic-id=%s --bootstrap-server HOST:PORT adds them", wire.SchemasTopic, problem.Quote(other)))
		}
	}

	report, err := r.o.RestoreSchemas(ctx, SchemaRequest{
		Topic: q.Topic, As: cmp.Or(q.As, q.Topic), IgnoreConflicts: q.IgnoreSchemaConflicts,
		Read: func(f func(*record.Record) error) error { return readSchemas(ctx, from, *plan, s, id, f) },
	})
	plan.Schemas = report.Notes
	plan.Warnings = append(plan.Warnings, report.Warnings...)
	return err
}

// mergesSchemas reports whether a request should add schemas to the registry's existing topic. The first registration
// after a loss creates that topic again. active means that the request continues a stored restore.
func (r *restorer) mergesSchemas(q *RestoreRequest, active bool) bool {
	sameName := q.Topic == wire.SchemasTopic && cmp.Or(q.As, q.Topic) == q.Topic
	return sameName && !active && !q.GiveUp && r.o.Metadata.Topic(wire.SchemasTopic) != nil
}

// mergeSchemas adds the backup's schemas to the existing topic. It needs no link.
func (r *restorer) mergeSchemas(ctx context.Context, q *RestoreRequest) (*Report, error) {
	settings, err := r.o.settingsFor(q.Properties)
	if err != nil {
		return nil, err
	}
	plan, s, err := r.choose(ctx, settings, q)
	if err != nil && s != nil {
		// Of two topics with this name, the one that exists here is not the one that was lost.
		if ids := q.matches(s); len(ids) == 2 && !s.Topics[ids[0]].deleted() && s.ClusterID == r.o.ClusterID {
			plan.TopicID = ids[1]
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}
	merged, err := r.o.RestoreSchemas(ctx, SchemaRequest{
		IgnoreConflicts: q.IgnoreSchemaConflicts,
		Read:            func(f func(*record.Record) error) error { return readSchemas(ctx, settings, plan, s, plan.TopicID, f) },
	})
	if err != nil {
		return nil, err
	}
	return &Report{
		Backup: plan.Backup, Time: s.Time, Finished: true, Partitions: []RestoredPartition{},
		Schemas: merged.Notes, Warnings: append(plan.Warnings, merged.Warnings...),
	}, nil
}

// readSchemas passes the records of a registry's topic in a snapshot to f.
func readSchemas(ctx context.Context, from *Settings, plan znode.Restore, s *snapshot, id string,
	f func(*record.Record) error) (err error) {
	only := znode.Restore{Backup: plan.Backup, Snapshot: plan.Snapshot, TopicID: id, As: wire.SchemasTopic}
	c := selectContents(s, only)
	if c.archive, err = from.open(plan.Backup); err != nil {
		return err
	}

	saved := &source{plan: only}
	saved.loaded.Store(c)
	chunks := saved.NewReader(0)
	defer chunks.Close()

	at := mirror.Position{Topic: wire.SchemasTopic}
	for {
		var chunk mirror.Chunk
		err := chunks.Read(ctx, []mirror.Position{at}, 1, 0, func(_ int, c mirror.Chunk) { chunk = c })
		if err = cmp.Or(err, chunk.Err); err != nil {
			return err
		}

		next := max(at.Offset, chunk.Start)
		for batches := record.Split(chunk.Batches); batches.Next(); {
			b := batches.Batch()
			if !b.Control() {
				if err := b.Each(maxSchemaBatchBytes, f); err != nil {
					return err
				}
			}
			next = b.NextOffset()
		}

		if next >= chunk.End {
			return nil
		}
		if next <= at.Offset {
			return fmt.Errorf("no record at offset %d", at.Offset)
		}
		at.Offset = next
	}
}
