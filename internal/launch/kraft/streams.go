package kraft

import (
	"path/filepath"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// streamsGroupKey is the version of the key that exists as long as a streams group does.
const streamsGroupKey = 17

// reportStreamsGroups names those in a log directory's replicas of __consumer_offsets.
func reportStreamsGroups(fsys vfs.FS, dir string, r *Report) {
	partitions, _ := layout.ListPartitions(fsys, dir) // the import fails on an unreadable directory
	for _, tp := range partitions {
		if tp.Topic != "__consumer_offsets" {
			continue
		}
		groups := map[string]bool{}
		if err := findStreamsGroups(fsys, filepath.Join(dir, tp.String()), groups); err != nil {
			r.warn("%s could not be searched for streams groups: %v", tp, err)
		}
		for group := range groups {
			r.warn("streams group %s keeps only its offsets: restart its application with group.protocol=classic", group)
		}
	}
}

func findStreamsGroups(fsys vfs.FS, dir string, groups map[string]bool) error {
	visit := func(rec *record.Record) error {
		switch key := wire.NewReader(rec.Key); {
		case key.Int16() != streamsGroupKey:
		case rec.Value == nil:
			delete(groups, string(key.String(false)))
		default:
			groups[string(key.String(false))] = true
		}
		return nil
	}
	segments, err := listSegments(fsys, dir)
	for _, s := range segments {
		err := eachBatch(fsys, s.path, func(b record.Batch) error { return b.Each(record.DefaultLimit, visit) })
		if err != nil && !s.isTorn(fsys, err) {
			return err
		}
	}
	return err
}
