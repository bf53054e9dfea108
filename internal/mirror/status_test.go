package mirror

import (
	"testing"
	"time"
)

func TestComparingIsAProblemOnlyIfItLastsOrFails(t *testing.T) {
	began := time.Now()
	for name, c := range map[string]struct {
		problem string
		after   time.Duration
		want    PartitionStatus
	}{
		"routine": {comparing, 6 * time.Second, PartitionStatus{Comparing: true}},
		"lasting": {comparing, comparingLate, PartitionStatus{Problem: comparing}},
		"failing": {"no space", time.Second, PartitionStatus{Problem: "no space"}},
	} {
		got := routineIfComparing(PartitionStatus{Problem: c.problem}, control{Changed: began.UnixMilli()}, began.Add(c.after))
		if got != c.want {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
