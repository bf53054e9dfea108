//go:build interop

package security

import (
	"context"
	"encoding/base64"
	"regexp"
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// textSalts is a SCRAM login that, like kafka-ts, works only if the broker's salt is text.
type textSalts struct {
	sasl.Mechanism
	t       *testing.T
	session sasl.Session // set in the copy that serves one connection
}

func (s textSalts) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	session, first, err := s.Mechanism.Authenticate(ctx, host)
	s.session = session
	return s, first, err
}

func (s textSalts) Challenge(message []byte) (bool, []byte, error) {
	if match := regexp.MustCompile(`,s=([^,]+)`).FindSubmatch(message); match != nil {
		salt, err := base64.StdEncoding.DecodeString(string(match[1]))
		if err != nil || !regexp.MustCompile(`^[[:alnum:]]{20,}$`).Match(salt) {
			s.t.Errorf("salt = %q, %v; want at least 20 letters and digits", salt, err)
		}
	}
	return s.session.Challenge(message)
}

func TestCommandsChooseASCIISalts(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1)
	logIn := func(user, password string) {
		login := textSalts{Mechanism: scram.Auth{User: user, Pass: password}.AsSha512Mechanism(), t: t}
		client := c.As(nil, kgo.Dialer(c.DialTLS), kgo.SASL(login)).Client()
		c.Eventually(func() error { return client.Ping(t.Context()) })
	}
	logIn("admin", c.Password)
	c.Run("users create app --password-file " + fixture.PropertiesFile(t, "first"))
	logIn("app", "first")
	c.Run("users set-password app --password-file " + fixture.PropertiesFile(t, "second"))
	logIn("app", "second")
	c.Run("configs --alter --user app --add-config SCRAM-SHA-512=[password=third,iterations=8192]")
	logIn("app", "third")
	c.Run("apply " + fixture.PropertiesFile(t, "users: [{name: app, password: fourth}]"))
	logIn("app", "fourth")
}
