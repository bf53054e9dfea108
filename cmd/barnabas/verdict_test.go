package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/launch/preflight"
)

// verdictBase turns on the parts that read their properties only when they are on.
var verdictBase = []string{
	"listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=SCRAM-SHA-256", "keeper.listen=",
	"log.dirs=logs", "broker.id=1",
	`listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;`,
	"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS", "delegation.token.secret.key=secret",
	"http.listen=127.0.0.1:0", "ui.listen=127.0.0.1:0", "ui.bootstrap.servers=127.0.0.1:0",
	"rest.listen=127.0.0.1:0", "rest.bootstrap.servers=127.0.0.1:0",
}

// stopWhenReady ends a broker at its greeting.
type stopWhenReady context.CancelCauseFunc

var errReady = errors.New("ready")

func (stop stopWhenReady) Write(p []byte) (int, error) {
	stop(errReady)
	return len(p), nil
}

// compareVerdicts runs check-config and start in an empty directory, and reports whether the broker started.
func compareVerdicts(t *testing.T, setting string) bool {
	dir := t.TempDir()
	if err := os.Chdir(dir); err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	in, args := preflight.Input{Overrides: append(slices.Clone(verdictBase), setting)}, []string{"check-config"}
	for _, override := range in.Overrides {
		args = append(args, "--override", override)
	}
	report, checked := run(args...)
	bounded, cancel := context.WithTimeout(t.Context(), time.Minute)
	ctx, stop := context.WithCancelCause(bounded)
	defer cancel()
	started := start(in, slog.New(slog.DiscardHandler), nil, stopWhenReady(stop), func() (context.Context, context.CancelFunc) { return ctx, cancel })
	ready := context.Cause(ctx) == errReady
	if ready != (checked == nil) || !ready && started == nil {
		t.Errorf("%s: start is ready: %t, with error %v; check-config:\n%s", setting, ready, started, report)
	}
	return ready
}

// compareEveryProperty tries the values that bad returns. None of them can be a host's name.
func compareEveryProperty(t *testing.T, bad func(*config.Definition) []string) {
	t.Chdir(".") // restores it
	if !compareVerdicts(t, "broker.rack=a") {
		t.Fatal("the broker does not start without a bad value")
	}
	for _, d := range config.BrokerDefinitions() {
		t.Run(d.Name, func(t *testing.T) {
			for _, value := range bad(d) {
				if d.Name == "zookeeper.connect" {
					value += ":x" // start waits for a well-formed address to respond
				}
				compareVerdicts(t, d.Name+"="+value)
			}
		})
	}
}

// The value is no number, boolean, address, regular expression, class or existing file.
//
//tier:interop starts a broker for each property
//race:off repeats one startup with each property
func TestCheckConfigAgreesWithStart(t *testing.T) {
	compareEveryProperty(t, func(d *config.Definition) []string {
		switch {
		case d.Unused:
			return nil // left to the soak test, since each takes a start
		case strings.HasSuffix(d.Name, ".listen"):
			return []string{"*[", "*:0", "127.0.0.1:99999"}
		}
		return []string{"*["}
	})
}
