//go:build interop

package kerberos

import (
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"barnabas/internal/security/jaas"
	"barnabas/test/support/real"

	"github.com/jcmturner/gokrb5/v8/keytab"
)

func authenticate(t *testing.T, c *Client, service string, a *Acceptor, now time.Time) (string, error) {
	session, token, err := c.Mechanism(service).Authenticate(t.Context(), "localhost:9092")
	if err != nil {
		return "", err
	}
	x := a.Start()
	if token, _, err = x.Next(token, now); err != nil {
		return "", err
	}
	if _, token, err = session.Challenge(token); err != nil {
		return "", err
	}
	_, principal, err := x.Next(token, now)
	return principal, err
}

func TestTicketsOfARealKDC(t *testing.T) {
	kdc := real.StartKDC(t)
	o := options(kdc.Config)
	server, user := must(jaas.ParseEntry(kdc.Login(t, "kafka/localhost"))), must(jaas.ParseEntry(kdc.Login(t, "alice")))
	a, alice := must(NewAcceptor(server, o, new(ReplayCache))), must(NewClient(user, o))
	accepted := func(t *testing.T, c *Client) {
		t.Helper()
		if got, err := authenticate(t, c, "kafka", a, time.Now()); got != "alice@"+kdc.Realm {
			t.Fatalf("principal = %q, %v; want alice@%s", got, err, kdc.Realm)
		}
	}
	t.Run("keytab", func(t *testing.T) { accepted(t, alice) })
	t.Run("ticket cache", func(t *testing.T) {
		cache := filepath.Join(t.TempDir(), "cache")
		e := jaas.Entry{Options: map[string]string{"useTicketCache": "true", "ticketCache": cache}}
		_, err := NewClient(e, o)
		wantError(t, err, "run kinit")
		real.Run(t, time.Minute, kdc.Command(t, "kinit", "-c", cache, "-kt", user.Options["keyTab"], "alice"))
		accepted(t, must(NewClient(e, o)))
	})
	t.Run("keytab with other key versions than the KDC", func(t *testing.T) {
		keys := must(keytab.Load(user.Options["keyTab"]))
		for i := range keys.Entries {
			keys.Entries[i].KVNO, keys.Entries[i].KVNO8 = 9, 9
		}
		e := jaas.Entry{Options: maps.Clone(user.Options)}
		e.Options["keyTab"] = write(t, string(must(keys.Marshal())))
		accepted(t, must(NewClient(e, o)))
	})
	t.Run("krb5.conf as Java reads it", func(t *testing.T) {
		conf := string(must(os.ReadFile(kdc.Config)))
		for _, line := range []string{
			"default_tkt_enctypes = aes256-cts,des3-cbc-sha1", "default_tkt_enctypes = AES256-CTS-HMAC-SHA1-96",
			"udp_preference_limit = 65535", "udp_preference_limit = -1", "dns_lookup_kdc = off",
		} {
			c, err := NewClient(user, options(write(t, "[libdefaults]\n"+line+"\n"+conf)))
			if err == nil {
				_, err = authenticate(t, c, "kafka", a, time.Now())
			}
			if err != nil {
				t.Errorf("authenticating with %q in libdefaults failed: %v", line, err)
			}
		}
		accepted(t, must(NewClient(user, options(write(t, regexp.MustCompile(`\bkdc = (\S+)`).ReplaceAllString(conf, "kdc = $1,$1"))))))
		_, err := authenticate(t, must(NewClient(user, options(write(t, "[libdefaults]\npermitted_enctypes = des3\n"+conf)))), "kafka", a, time.Now())
		wantError(t, err, "no key of an encryption type")
	})
	t.Run("encryption type that is not permitted", func(t *testing.T) {
		strict := options(write(t, "[libdefaults]\npermitted_enctypes = aes128-cts\n"))
		_, err := authenticate(t, alice, "kafka", must(NewAcceptor(server, strict, new(ReplayCache))), time.Now())
		wantError(t, err, "does not permit encryption type 18")
	})
	t.Run("replay", func(t *testing.T) {
		_, token, _ := alice.Mechanism("kafka").Authenticate(t.Context(), "localhost")
		x := a.Start()
		offer, _, err := x.Next(token, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		_, _, err = a.Start().Next(token, time.Now())
		wantError(t, err, "replay")
		offer[2] = 0 // the server's own token, marked as the client's
		_, _, err = x.Next(offer, time.Now())
		wantError(t, err, "wrong checksum")
	})
	t.Run("another name in the authenticator", func(t *testing.T) {
		ticket := must(alice.fetch("kafka", "localhost"))
		ticket.client.realm = "OTHER.TEST"
		_, token, _ := ticket.initiate()
		_, _, err := a.Start().Next(token, time.Now())
		wantError(t, err, "another client")
	})
	t.Run("time", func(t *testing.T) {
		for text, ahead := range map[string]time.Duration{"clock skew": 10 * time.Minute, "expired": 48 * time.Hour} {
			_, err := authenticate(t, alice, "kafka", a, time.Now().Add(ahead))
			wantError(t, err, text)
		}
	})
	t.Run("another service", func(t *testing.T) {
		_, err := authenticate(t, alice, "http", a, time.Now())
		wantError(t, err, "KDC_ERR_S_PRINCIPAL_UNKNOWN")
		kdc.Keytab(t, "http/localhost")
		_, err = authenticate(t, alice, "http", a, time.Now())
		wantError(t, err, `decrypts the ticket for "http/localhost`)
	})
	t.Run("rotated keytab, then no KDC", func(t *testing.T) {
		if err := os.Rename(kdc.Keytab(t, "kafka/localhost"), server.Options["keyTab"]); err != nil {
			t.Fatal(err)
		}
		shared := o
		shared.Tickets = NewTickets(slog.New(slog.DiscardHandler))
		accepted(t, must(NewClient(user, shared)))
		kdc.Kill()
		for _, e := range shared.Tickets.mu.entries {
			e.due = time.Time{}
		}
		accepted(t, must(NewClient(user, shared)))

		_, err := authenticate(t, must(NewClient(server, shared)), "kafka", a, time.Now())
		wantError(t, err, "login as kafka/localhost")
	})
	t.Run("bad keytab", func(t *testing.T) {
		server.Options["keyTab"] = user.Options["keyTab"]
		_, err := NewAcceptor(server, o, nil)
		wantError(t, err, "has no key for the option principal, only for")
		if err := os.Truncate(user.Options["keyTab"], 60); err != nil {
			t.Fatal(err)
		}
		_, err = NewClient(user, o)
		wantError(t, err, "is not a valid keytab")
	})
}
