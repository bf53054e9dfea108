package tier

import (
	"testing"

	"barnabas/internal/tier/catalog"
)

func TestASegmentIsListedOnlyWithoutAGapOrAnOverlap(t *testing.T) {
	upTo := func(end int64) catalog.Catalog { return catalog.Catalog{}.Append(catalog.Entry{End: end}, nil) }
	upload := segmentUpload{source: &source{segment: catalog.Entry{Base: 10, End: 20}}, after: 10}

	for name, c := range map[string]struct {
		catalog catalog.Catalog
		want    bool
	}{
		"unchanged":                       {upTo(10), true},
		"earlier records are deleted":     {upTo(10).RaiseStart(10), true},
		"some of its records are deleted": {upTo(10).RaiseStart(15), true},
		"the previous segment is missing": {upTo(5), false},
		"emptied below the segment":       {upTo(5).RaiseStart(5), false},
		"a delayed write lists a part":    {upTo(15), false},
		"that part is partly deleted":     {upTo(15).RaiseStart(12), false},
	} {
		if got := upload.continues(c.catalog); got != c.want {
			t.Errorf("%s: continues = %t, want %t", name, got, c.want)
		}
	}
}
