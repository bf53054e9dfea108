//go:build interop

package chart

import (
	"strings"
	"testing"
)

func TestNotificationsTakeTheirURLsFromSecrets(t *testing.T) {
	t.Parallel()
	r := render(t, "--set", everyone+",notify.secret=slack,notify.heartbeatSecret=ping")
	m := newMachine(t, r)
	m.secrets["slack"] = map[string]string{"url": "https://chat.test/hook"}
	m.secrets["ping"] = map[string]string{"url": "https://ping.test/check"}

	set := r["StatefulSet/kafka"]
	env := strings.Join(m.command(set, set.containers()[0], 0).Env, "\n")
	for _, want := range []string{"URL=https://chat.test/hook", "HEARTBEAT_URL=https://ping.test/check", "NAME=ns/kafka"} {
		contains(t, env, "KAFKA_NOTIFY_"+want)
	}
}
