package mirror

import (
	"slices"
	"testing"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

func TestOnlyAbortMarkersAndBatchesOfTheLogAreRedundant(t *testing.T) {
	const copiedOffset = 7
	inLog := func(header record.Batch) bool { return header.BaseOffset() == copiedOffset }

	now := time.UnixMilli(1000)
	final := finalMarkers(nil, true, now)[0]
	commit := coordinator.Marker{Commit: true}.Batch(now)
	copied := slices.Clone(commit)
	copied.SetBaseOffset(copiedOffset)
	corrupt := slices.Clone(final)
	corrupt[len(corrupt)-2]++

	for _, c := range []struct {
		name string
		file []byte
		want bool
	}{
		{"a final marker", final, true},
		{"a batch of the log, and a final marker", slices.Concat(copied, final), true},
		{"a commit that the log lacks", slices.Concat(copied, final, commit), false},
		{"a corrupt marker", corrupt, false},
		{"a torn batch", copied[:len(copied)-1], false},
		{"zeros", make([]byte, 100), false},
	} {
		fsys := vfs.NewMem()
		if err := vfs.WriteFile(fsys, "/file", c.file, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := isRedundant(t.Context(), fsys, "/file", inLog); got != c.want {
			t.Errorf("%s: redundant = %t, want %t", c.name, got, c.want)
		}
	}
}
