package mirror

import (
	"strings"
	"testing"
)

// A failover of the whole link would give up the backlog of each topic that the source still has.
func TestPromoteAdvisesAFailoverOfTheLinkOnlyIfAllItsTopicsWereDeleted(t *testing.T) {
	const (
		ofSomeTopics = "`mirror failover --topics`"
		ofTheLink    = "`barnabas mirror failover --latest --name l "
	)
	for _, c := range []struct {
		name, pattern     string
		required, deleted []string
		want              string
	}{
		{"all topics were deleted", "", []string{"a", "b"}, []string{"a", "b"}, ofTheLink},
		{"the source still has one", "", []string{"a", "b"}, []string{"a"}, ofSomeTopics},
		{"all that --topics selects were deleted", "a", []string{"a"}, []string{"a"}, ofSomeTopics},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newACLWorld(t, false)
			for _, topic := range []string{"a", "b"} {
				w.createOriginal(topic)
				w.createCopy(topic)
			}

			err := w.runner.checkPromotable(&findings{deleted: c.deleted}, c.required, c.pattern)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("error = %v, want one that advises %s", err, c.want)
			}
		})
	}
}
