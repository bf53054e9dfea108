//go:build interop

package registry

import (
	"os/exec"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestMirroredRegistryIsReadOnlyAndSkipsIDsAfterFailover(t *testing.T) {
	t.Parallel()
	source, primary := start(t)
	destination, standby := start(t)
	mirror := func(args string) {
		t.Helper()
		args = "mirror " + args + " --name primary --bootstrap-server " + destination.Addrs()[0]
		if out, problems, err := real.Try(t, patience, exec.Command(real.Binary(t), strings.Fields(args)...)); err != nil {
			t.Fatalf("command %q failed: %v\n%s%s", args, err, out, problems)
		}
	}
	primary.run(`POST /subjects/a/versions {"schema":<a>} => {"id":1}`)
	mirror("create --topics .* --source " + source.Addrs()[0])
	standby.eventually(`GET /schemas/ids/1 => {"schema":<a>}`)
	primary.run(`POST /subjects/b/versions {"schema":<b>} => {"id":2}`)
	standby.eventually(`GET /schemas/ids/2 => {"schema":<b>}`)
	standby.run(`
		POST /subjects/a/versions {"schema":<a>} => {"id":1}
		POST /subjects/c/versions {"schema":<c>} => !42205 mirrored
		PUT /config {"compatibility":"NONE"} => !42205 mirrored
		DELETE /subjects/a => !42205 mirrored`)

	source.Stop(0)
	mirror("failover")
	standby.eventually(`PUT /config {"compatibility":"NONE"} => {}`)
	mirror("delete")
	standby.run(`POST /subjects/c/versions {"schema":<c>} => {"id":100003}`)
	destination.Restart(0)
	standby.client.CloseIdleConnections()
	standby.run(`
		POST /subjects/d/versions {"schema":<d>} => {"id":100004}
		POST /subjects/:.lost:a/versions {"schema":<a>} => {"id":100001}
		POST /subjects/e/versions {"schema":<a>} => {"id":1}`)
}

//tier:release runs a cluster for a rarer case of a command
func TestALinkKnowsOfCopiedSchemas(t *testing.T) {
	t.Parallel()
	source, primary := start(t)
	destination, _ := start(t)
	standby := fixture.UserOf(t, destination.Addrs()[0])
	primary.run(`POST /subjects/a/versions {"schema":<a>} => {"id":1}`)
	fixture.Contains(t, standby.Run("mirror create --name primary --topics orders --without-schemas --source "+source.Addrs()[0]),
		"they are not copied")
	standby.Run("schemas copy --from " + primary.url)
	fixture.Lacks(t, standby.Await("mirror status", "once more with --cutover"), "they are not copied")
	standby.Run("schemas copy --cutover --from " + primary.url)
	standby.AwaitGone("mirror status", "schemas:")
}
