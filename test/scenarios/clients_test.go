package scenarios

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestClientsNamesWhoFailsAndKeepsSecrets(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1)
	const password = "correct-horse-battery"
	file := filepath.Join(t.TempDir(), "password")
	fixture.Check(t, os.WriteFile(file, []byte(password), 0o600))
	c.CreateTopic("orders", 1)
	c.Run("users create billing --consume orders --group billing --password-file " + file)
	billing := c.Login("billing", password)

	// The second login has the password in place of the name.
	for user, typed := range map[string]string{"billing": "wrong", password: "billing"} {
		if err := c.Login(user, typed).Client(kgo.ClientID("evil\x1b[2J\napp")).Ping(c.Context()); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Fatalf("login of %s with a wrong password: error = %v, want SaslAuthenticationFailed", user, err)
		}
	}
	listed := c.Await("clients --failing", "(User:billing) failed to log in (invalid credentials", "unknown user", `"evil\x1b[2J\napp"`)
	fixture.Lacks(t, listed+c.Run("clients --output json"), password, "\x1b")

	// A consumer that is denied never creates its group.
	billing.Client(kgo.ClientID("misconfigured"), kgo.ConsumerGroup("payroll"), kgo.ConsumeTopics("orders"))
	c.Await("why --group payroll", "Client misconfigured", "was denied Describe on group payroll")

	for _, operation := range []string{"Describe", "DescribeConfigs"} {
		billing.Fails("clients", "needs Describe and DescribeConfigs")
		c.Run("acls --add --allow-principal User:billing --cluster --operation " + operation)
	}
	fixture.Lacks(t, billing.Await("clients --client-id misconfigured", "a group whose name is hidden"), "payroll", "User:admin")

	c.Run("configs --alter --user billing --add-config consumer_byte_rate=1000")
	c.Send(c.Client(kgo.ClientID("shop")), "orders", 0, strings.Repeat("x", 200_000))
	fixture.Contains(t, c.Run("clients --sort bytes-in --limit 1"), "shop", "kgo")
	billing.Client(kgo.ClientID("reader"), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.WithContext(t.Context()))
	c.Await("why --group billing --interval 1ms", "Client reader", "throttled by a quota on Fetch")
	c.Fails("clients --sort size", "--sort takes one of")
	c.Fails("clients --address localhost", "--address takes an IP address")
}
