package zkauth

import (
	"crypto/tls"
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/test/support/real"
)

func TestRestrictionsInSystemPropertiesAreEnforcedOrRejected(t *testing.T) {
	files := real.PEM(t)
	load := func(options string) (*tls.Config, error) {
		return ServerTLS(ServerProperties{JVM: config.ParseJVMOptions(options)}, files.Server, "")
	}
	if c, err := load("-Dzookeeper.ssl.trustStore.location=" + files.Authority); err != nil || c.ClientAuth != tls.RequireAnyClientCert {
		t.Errorf("a trust store does not require client certificates: %v", err)
	}
	for option, want := range map[string]string{
		"-Dzookeeper.ssl.crl=true":        "ssl.crl restricts access",
		"-Dzookeeper.ssl.clientAuth=need": "needs ssl.trustStore.location",
	} {
		if _, err := load(option); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("loading with %s: error = %v, want %q", option, err, want)
		}
	}
}
