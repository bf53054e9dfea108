//go:build interop

package security

import (
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/users"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Neither command could be run again, because the user then exists, or is gone.
func TestAUserIsCreatedAndDeletedDespiteALostResponse(t *testing.T) {
	t.Parallel()
	withLogin := "127.0.0.1:" + real.FreePort(t)
	c := fixture.Single(t, "listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+withLogin, "sasl.enabled.mechanisms=SCRAM-SHA-512")
	c.Run("configs alter --user admin --add-config SCRAM-SHA-512=[password=secret]")
	admin := fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512",
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="secret";`)
	client := fixture.UserOf(t, withLogin)
	client.Await("users list --command-config "+admin, "admin")

	runAndLoseResponse := func(args ...string) string {
		t.Helper()
		loss := &raw.LostResponse{Key: kmsg.AlterUserSCRAMCredentials}
		var output strings.Builder
		call := &cli.Call{Context: cli.WithDialer(t.Context(), loss.Dial), Out: &output, Err: &output}
		err := users.Command().Execute(call, append(args, "--bootstrap-server", withLogin, "--command-config", admin))
		if err != nil || !loss.HasHappened() {
			t.Errorf("%s: error = %v, response lost = %t, want success despite a lost response; output:\n%s", args[0], err, loss.HasHappened(), &output)
		}
		return output.String()
	}

	dir := filepath.Join(t.TempDir(), "app")
	runAndLoseResponse("create", "app", "--out", dir)
	client.Succeeds("topics list --command-config " + filepath.Join(dir, "java.properties"))

	fixture.Contains(t, runAndLoseResponse("delete", "app", "--yes"), "Deleted user app", "Ended the earlier connections")
}
