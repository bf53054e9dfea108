package api

import (
	"slices"
	"testing"

	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Without delegation.token.secret.key authenticated clients are told that tokens
// are off, where others are told that they may not ask.
func TestTokensAreOffForAuthenticatedClients(t *testing.T) {
	const jaas = `org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`
	properties := func(sasl string) []string {
		return []string{"inter.broker.protocol.version=3.9", "listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://" + sasl,
			"sasl.enabled.mechanisms=PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config=" + jaas}
	}
	steps := slices.DeleteFunc(securitySteps(), func(s step) bool { return s.req.Key() < 38 || s.req.Key() > 41 })
	var requests []string
	for _, s := range steps {
		requests = append(requests, s.String())
	}
	play := func(start func(properties []string)) (responses []string) {
		p := &peer{addr: "127.0.0.1:" + real.FreePort(t)}
		start(properties(p.addr))
		for _, s := range steps {
			if p.conn == nil {
				p.conn = authenticated(t, p.addr)
			}
			responses = append(responses, p.do(t, s))
		}
		return responses
	}
	kafka := real.Recorded(t, "tokens", append(properties(""), requests...), func() []string {
		return play(func(properties []string) { real.Kafka(t, "3.9.1", 1, real.ZooKeeper(t), properties...) })
	})
	zk := real.StartKeeper(t).Addr
	ours := play(func(properties []string) { real.Barnabas(t, 1, append(properties, "zookeeper.connect="+zk+"/ours")...) })
	for i, got := range ours {
		if got != kafka[i] {
			t.Errorf("%s\n  Kafka:    %s\n  barnabas: %s", requests[i], kafka[i], got)
		}
	}
}

func authenticated(t *testing.T, addr string) *raw.Conn {
	t.Helper()
	c := raw.Dial(t, addr)
	shake := kmsg.NewPtrSASLHandshakeRequest()
	shake.Version, shake.Mechanism = 1, "PLAIN"
	token := kmsg.NewPtrSASLAuthenticateRequest()
	token.Version, token.SASLAuthBytes = 2, []byte("\x00alice\x00secret")
	if code := raw.Do[*kmsg.SASLHandshakeResponse](c, shake).ErrorCode; code != 0 {
		t.Fatalf("SaslHandshake error code = %d, want 0", code)
	}
	if code := raw.Do[*kmsg.SASLAuthenticateResponse](c, token).ErrorCode; code != 0 {
		t.Fatalf("SaslAuthenticate error code = %d, want 0", code)
	}
	return c
}
