package mirror

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/internal/cluster/authorizer"
	"barnabas/internal/mirror/state"
)

func TestALinkIsRejectedIfItsCopyWouldAdmitEveryone(t *testing.T) {
	for name, c := range map[string]struct {
		allowEveryone bool
		here          []string
		rejected      bool
	}{
		"a topic without ACLs is closed": {false, nil, false},
		"a topic without ACLs is open":   {true, nil, true},
		"an ACL closes the copy":         {true, []string{"allow ann payroll"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newACLWorld(t, c.allowEveryone)
			m := w.runner.manager
			m.o.Broker.Authorizer = new(authorizer.Authorizer) // the ACLs are read by a request
			w.createOriginal("payroll")
			w.source.acls, w.here.acls = topicACLs("allow ann payroll"), topicACLs(c.here...)

			link := state.LinkNode{Name: "new", Kind: KafkaKind, Topics: "payroll", Cluster: "source"}
			err := m.admit(t.Context(), link, Request{}, &w.source, w.source.topics)
			if want := "anyone could read the copy of payroll"; c.rejected && !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("admit = %v, want an error with %q", err, want)
			} else if !c.rejected && err != nil {
				t.Errorf("admit = %v, want nil", err)
			}
		})
	}
}
