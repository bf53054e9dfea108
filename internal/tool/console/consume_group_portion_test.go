package console

import (
	"testing"
	"time"
)

func TestAPortionFollowsTheReadersPace(t *testing.T) {
	var p portion
	now := time.Unix(1000, 0)
	for _, step := range []struct {
		perRecord   time.Duration
		least, most int
	}{
		{time.Second, 1, 1},
		{20 * time.Millisecond, 3, 4},
		{100 * time.Microsecond, 550, 650},
		{70 * time.Millisecond, 1, 1},
	} {
		for end := now.Add(time.Minute); now.Before(end); p.begin(now) {
			for p.room > 0 {
				p.addRecord()
				now = now.Add(step.perRecord)
			}
		}

		if p.room < step.least || p.room > step.most {
			t.Errorf("portion at %v for each record = %d, want %d to %d", step.perRecord, p.room, step.least, step.most)
		}
	}
}
