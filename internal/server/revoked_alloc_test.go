//go:build !race

// The race detector allocates, so allocations count without it.

package server

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"strconv"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/security"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// loggedInWithSCRAM starts a server, and returns a connection of the user alice.
func loggedInWithSCRAM(t *testing.T) (*harness, *security.Credentials, *client) {
	const mechanism = "SCRAM-SHA-256"
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	settings, err := config.NewBroker(map[string]string{
		"listeners": "PLAINTEXT://localhost:0,SASL_PLAINTEXT://localhost:0",
		"broker.id": "1", "zookeeper.connect": "unused:1", "sasl.enabled.mechanisms": mechanism,
	})
	check(err)
	m := security.NewManager(security.Options{})
	check(m.Update(settings))
	salt := []byte("salt")
	salted, err := pbkdf2.Key(sha256.New, "secret", salt, 4096, sha256.Size)
	check(err)
	check(m.Users.Set("alice", map[string]string{mechanism: security.SCRAMs[0].Credential(salt, salted, 4096).String()}))
	h := startWith(t, map[string]string{"log.scrub.bytes.per.second": "0"}, func(o *Options) {
		o.Listeners[0].Protocol = "SASL_PLAINTEXT"
		o.Listeners[0].Security = m.Listener("SASL_PLAINTEXT")
	})

	c := h.dial()
	do[*kmsg.SASLHandshakeResponse](c, &kmsg.SASLHandshakeRequest{Mechanism: mechanism}, 1)
	login, token, err := scram.Auth{User: "alice", Pass: "secret"}.AsSha256Mechanism().Authenticate(t.Context(), h.addr)
	check(err)
	for done := false; !done; {
		response := do[*kmsg.SASLAuthenticateResponse](c, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: token}, 1)
		done, token, err = login.Challenge(response.SASLAuthBytes)
		check(err)
	}
	return h, m.Users, c
}

func TestRevocationAddsNoWorkToRequests(t *testing.T) {
	h, users, c := loggedInWithSCRAM(t)
	id := h.topic("t", 2)
	h.storage.Tick(time.Now())
	for i := range 10_000 {
		users.Revoke(strconv.Itoa(i))
	}
	// Until CloseRevoked, even a revoked session is served, which shows that no request checks.
	if err := users.Set("alice", nil); err != nil {
		t.Fatal(err)
	}
	users.Revoke("alice")
	equal(t, "error code", c.produce(9, "t", 1, 1, records(10, 100)).ErrorCode, 0)

	into := make([]byte, 1<<20)
	for name, request := range map[string][]byte{
		"produce": encode(produceRequest("t", 0, 1, records(10, 100)), 9, 1),
		"fetch":   encode(fetchRequest("t", id, 1, 0), 12, 1),
	} {
		equal(t, "allocations of a "+name, testing.AllocsPerRun(500, func() { exchange(t, c, request, into) }), 0)
	}
	equal(t, "closed connections", h.server.CloseRevoked(), 1)
}
