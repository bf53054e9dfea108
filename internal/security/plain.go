package security

import (
	"bytes"
	"crypto/subtle"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	errWrongPassword = publicError("Authentication failed: Invalid username or password")
	errOtherIdentity = publicError("Authentication failed: Client requested an authorization id that is different from username")
)

// plainExchange is the server's side of one PLAIN authentication (RFC 4616).
type plainExchange struct{ passwords map[string]string }

// next takes [authzid] NUL username NUL password.
func (x plainExchange) next(token []byte, _ time.Time) ([]byte, *identity, error) {
	parts := bytes.SplitN(token, []byte{0}, 4)
	if len(parts) != 3 {
		return nil, nil, publicError(fmt.Sprintf("Invalid SASL/PLAIN response: expected 3 tokens, got %d", len(parts)))
	}
	zid, user, password := string(parts[0]), string(parts[1]), parts[2]
	switch {
	case user == "":
		return nil, nil, publicError("Authentication failed: username not specified")
	case len(password) == 0:
		return nil, nil, publicError("Authentication failed: password not specified")
	}
	want, known := x.passwords[user]
	if subtle.ConstantTimeCompare(password, []byte(want)) != 1 || !known {
		return nil, nil, errWrongPassword
	}
	if zid != "" && zid != user {
		return nil, nil, errOtherIdentity
	}
	return []byte{}, userIdentity(user), nil
}

// plain reads the users of the PlainLoginModule entries: the options user_NAME.
func (b *builder) plain(l login) func() exchange {
	passwords := map[string]string{}
	for _, e := range slices.Backward(l.entries) { // the first entry wins
		for key, value := range e.Options {
			if user, ok := strings.CutPrefix(key, "user_"); ok && e.Is(plainModule) {
				passwords[user] = value
			}
		}
	}
	if len(passwords) == 0 {
		problem := l.source + ` names no user for PLAIN: add user_NAME="PASSWORD" for each`
		if _, err := l.entry(plainName); l.fromFile { // which may be meant for other mechanisms
			b.warn(problem)
		} else if b.ok(err) {
			b.fail("%s", problem)
		}
	}
	return func() exchange { return plainExchange{passwords} }
}
