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

// lossyAdmin runs "barnabas users" as a super user, on a connection that loses one response.
type lossyAdmin struct {
	fixture.User
	t          *testing.T
	address    string
	properties string
}

func startLossyAdmin(t *testing.T) lossyAdmin {
	withLogin := "127.0.0.1:" + real.FreePort(t)
	c := fixture.Single(t, "listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+withLogin, "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:admin;User:ANONYMOUS")
	c.Run("configs alter --user admin --add-config SCRAM-SHA-512=[password=secret]")
	properties := fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512",
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="secret";`)
	client := fixture.UserOf(t, withLogin)
	client.Await("users list --command-config "+properties, "admin")
	return lossyAdmin{client, t, withLogin, properties}
}

func (a lossyAdmin) runAndLose(key kmsg.Key, args ...string) (string, error) {
	a.t.Helper()
	loss := &raw.LostResponse{Key: key}
	var output strings.Builder
	call := &cli.Call{Context: cli.WithDialer(a.t.Context(), loss.Dial), Out: &output, Err: &output}
	err := users.Command().Execute(call, append(args, "--bootstrap-server", a.address, "--command-config", a.properties))
	if !loss.HasHappened() {
		a.t.Fatalf("%s sent no %s; error = %v, output:\n%s", args[0], key.Name(), err, &output)
	}
	return output.String(), err
}

// Neither command could be run again, because the user then exists, or is gone.
func TestAUserIsCreatedAndDeletedDespiteALostResponse(t *testing.T) {
	t.Parallel()
	admin := startLossyAdmin(t)
	succeed := func(args ...string) string {
		t.Helper()
		output, err := admin.runAndLose(kmsg.AlterUserSCRAMCredentials, args...)
		if err != nil {
			t.Errorf("%s: error = %v, want success despite a lost response; output:\n%s", args[0], err, output)
		}
		return output
	}

	dir := filepath.Join(t.TempDir(), "app")
	succeed("create", "app", "--out", dir)
	admin.Succeeds("topics list --command-config " + filepath.Join(dir, "java.properties"))

	fixture.Contains(t, succeed("delete", "app", "--yes"), "Deleted user app", "Ended the earlier connections")
}

func TestADeletionThatStopsAtTheACLsSaysThatTheUserRemains(t *testing.T) {
	t.Parallel()
	admin := startLossyAdmin(t)
	login := " --command-config " + admin.properties
	admin.Run("users create app --produce orders --out " + filepath.Join(t.TempDir(), "app") + login)

	output, err := admin.runAndLose(kmsg.DeleteACLs, "delete", "app", "--yes")
	if err == nil {
		t.Error("delete: error = nil, want a failure")
	}
	fixture.Contains(t, output, "app is not deleted")
	fixture.Contains(t, admin.Run("users delete app --yes"+login), "Deleted user app")
}
