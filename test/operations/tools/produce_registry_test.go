//go:build interop

package tools

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestPlainLinesWaitForTheRegistrysWord(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.Contains(r.URL.Path, "/slow-value/"):
			<-time.After(3 * time.Second)
			fmt.Fprint(w, `{"subject":"slow-value","version":1,"id":1,"schema":"\"string\""}`)
		case strings.Contains(r.URL.Path, "/failing-"):
			http.Error(w, `{"error_code":50001,"message":"no leader"}`, http.StatusInternalServerError)
		default:
			http.Error(w, `{"error_code":40401,"message":"no such subject"}`, http.StatusNotFound)
		}
	}))
	defer registry.Close()
	named := fixture.PropertiesFile(t, "schema.registry.url="+registry.URL)
	down := fixture.PropertiesFile(t, "schema.registry.url=http://127.0.0.1:"+real.FreePort(t))
	for _, topic := range []string{"slow", "failing", "plain"} {
		c.CreateTopic(topic, 1)
	}

	const undecided = "has not said whether"
	for _, command := range []string{"produce %s --command-config %s", "console-producer %s --producer.config %s"} {
		produce := func(status int, topic, file string) string {
			t.Helper()
			return produceLines(t, c.User, status, fmt.Sprintf(command, topic, file), "line")
		}
		fixture.Contains(t, produce(1, "slow", named), "has a schema for its values")
		fixture.Contains(t, produce(1, "failing", named), undecided, "no leader", "value.format=text")
		fixture.Contains(t, produce(1, "plain", down), undecided)
		produce(0, "failing", named+" --property value.format=text")
		produce(0, "plain", named)
	}
	for topic, want := range map[string]int64{"slow": 0, "failing": 2, "plain": 2} {
		if _, end, err := c.Bounds(topic, 0); err != nil || end != want {
			t.Errorf("%s has %d records (%v), want %d", topic, end, err, want)
		}
	}
}

func TestAClientThatCannotReachTheRegistryWarnsAndSends(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1)
	c.CreateTopic("orders", 1)
	fixture.Lacks(t, produceLines(t, c.User, 0, "produce orders", "inside"), "Warning")

	// These properties keep the client from trusting the registry's certificate.
	outside := c.Out + "/outside.properties"
	properties, err := os.ReadFile(c.Out + "/admin.properties")
	fixture.Check(t, err)
	fixture.Check(t, os.WriteFile(outside, append(properties, "\nschema.registry.ssl.protocol=TLSv1.3\n"...), 0o600))
	output := produceLines(t, fixture.UserOf(t, c.Bootstrap), 0, "produce orders --command-config "+outside, "outside")
	fixture.Contains(t, output, "Warning: The records are sent without checking", "cannot be reached")
	if got := c.Read("orders", 0); len(got) != 2 {
		t.Errorf("records = %q, want 2", got)
	}
}
