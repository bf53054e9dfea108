//go:build interop

package apply

import (
	"strings"
	"testing"

	"barnabas/internal/tool/apply"
	"barnabas/internal/tool/cli"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A run that ended at a lost response would leave the user's connections open, and the next run finds no password to revoke.
func TestARunCompletesAndRevokesAfterALostResponse(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, withACLs...)
	before := "apply --prune " + file(t, "users: [{name: billing, password: secret}]")
	after := file(t, "topics: [{name: orders}]\nusers: [{name: billing, mechanisms: [], acls: [{resource: {type: cluster}, operations: [describe]}]}]")

	for _, key := range []kmsg.Key{kmsg.CreateTopics, kmsg.CreateACLs, kmsg.AlterUserSCRAMCredentials} {
		c.Run(before)
		loss := &raw.LostResponse{Key: key}
		ctx := cli.WithDialer(t.Context(), loss.Dial)

		var output strings.Builder
		call := &cli.Call{Context: ctx, Out: &output, Err: &output}
		err := apply.ApplyCommand().Execute(call, []string{after, "--prune", "--bootstrap-server", c.Bootstrap})
		if err != nil || !loss.HasHappened() || !strings.Contains(output.String(), "Ended the connections") {
			t.Errorf("%s: error = %v, response lost = %t, want a revocation despite a lost response; output:\n%s", key.Name(), err, loss.HasHappened(), &output)
		}
		c.Succeeds("apply --prune "+after, noChanges)
	}
}
