package weblogin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"barnabas/internal/clientconn"
	"barnabas/internal/sys/semaphore"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// ReverifyAfter bounds how long a login outlives its credential.
	ReverifyAfter = 5 * time.Second
	verifyTimeout = 15 * time.Second
)

// ErrRejected means that the credential is wrong, as opposed to a cluster that cannot be asked.
// It wraps the broker's error, if there is one.
var ErrRejected = errors.New("the login was rejected")

// Login is one person's credential, and the time at which a broker last accepted it.
type Login struct {
	connector *clientconn.Connector
	accepted  func(context.Context, *kgo.Client) error

	verifying semaphore.Semaphore // guards verified, and the calls of accepted
	verified  time.Time
}

// NewLogin returns a login that is not yet verified. The credential is in the connector,
// and may be for any SASL mechanism. accepted may be nil. It is called with the client of each
// successful check, one call at a time, to ask the cluster more about the person. Its error fails the check.
func NewLogin(connector *clientconn.Connector, accepted func(context.Context, *kgo.Client) error) *Login {
	return &Login{connector: connector, accepted: accepted, verifying: semaphore.New(1)}
}

// Verify logs in on a new connection, unless that was done within maxAge.
func (l *Login) Verify(ctx context.Context, maxAge time.Duration) error {
	return l.verifying.Do(ctx, func() error {
		if time.Since(l.verified) < maxAge {
			return nil
		}

		ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
		defer cancel()
		k, err := l.connector.Open()
		if err != nil {
			return err
		}
		defer k.Close()

		// A request for no topics needs no rights, so it fails only for the login.
		_, err = clientconn.NewBrokersRequest().RequestWith(ctx, clientconn.AnyBroker{Client: k})
		if errors.Is(err, kerr.SaslAuthenticationFailed) {
			return fmt.Errorf("%w: %w", ErrRejected, err)
		}
		if err == nil && l.accepted != nil {
			err = l.accepted(ctx, k)
		}
		if err == nil {
			l.verified = time.Now()
		}
		return err
	})
}

// CheckPassword returns ErrRejected for a name and password that no SASL exchange can carry. A
// control character would end a field of PLAIN or of a JAAS entry, and begin another.
func CheckPassword(user, password string) error {
	if user == "" || password == "" || strings.ContainsFunc(user+password, unicode.IsControl) {
		return ErrRejected
	}
	return nil
}
