package security

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/zk/znode"
)

// SCRAM is a SCRAM mechanism (RFC 5802, KIP-84).
type SCRAM struct {
	Number        int8   // in the protocol (ScramMechanism.type)
	Name          string // also the key under /config/users
	MinIterations int32
	hash          func() hash.Hash
}

// SCRAMs are the supported mechanisms.
var SCRAMs = []*SCRAM{
	{1, "SCRAM-SHA-256", 4096, sha256.New},
	{2, "SCRAM-SHA-512", 4096, sha512.New},
}

// MaxSCRAMIterations is the most that a broker stores (ZkAdminManager).
const MaxSCRAMIterations = 16384

func (m *SCRAM) mac(key []byte, text string) []byte {
	h := hmac.New(m.hash, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

func (m *SCRAM) sum(b []byte) []byte {
	h := m.hash()
	h.Write(b)
	return h.Sum(nil)
}

// Credential returns the stored form of a salted password: keys that reveal neither
// the password nor its salted form.
func (m *SCRAM) Credential(salt, saltedPassword []byte, iterations int32) znode.SCRAMCredential {
	text := base64.StdEncoding.EncodeToString
	return znode.SCRAMCredential{
		Salt: text(salt), StoredKey: text(m.sum(m.mac(saltedPassword, "Client Key"))),
		ServerKey: text(m.mac(saltedPassword, "Server Key")), Iterations: int(iterations),
	}
}

// Credentials are the SCRAM credentials of all users. Its methods are safe for
// concurrent use.
type Credentials struct {
	mu struct {
		sync.RWMutex
		users map[string][]*credential // by user, in the order of SCRAMs; nil: none

		revoked     map[string]revocation // by principal
		revocations uint64                // how many have been applied
	}
}

type credential struct {
	salt                 string // base64
	storedKey, serverKey []byte
	iterations           int
	// verified is a keyed hash of the password, once hasPassword has seen it.
	verified atomic.Pointer[[]byte]
}

// NewCredentials returns an empty set.
func NewCredentials() *Credentials {
	c := &Credentials{}
	c.mu.users = map[string][]*credential{}
	c.mu.revoked = map[string]revocation{}
	return c
}

// Set applies the properties of a user's config znode; nil removes the user. An
// unreadable credential counts as absent, and the error names it.
func (c *Credentials) Set(user string, properties map[string]string) error {
	var errs []error
	var all []*credential
	for i, m := range SCRAMs {
		text, there := properties[m.Name]
		if !there {
			continue
		}
		parsed, err := parseCredential(text)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s of user %s: %w", m.Name, user, err))
			continue
		}
		if all == nil {
			all = make([]*credential, len(SCRAMs))
		}
		all[i] = parsed
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if all == nil {
		delete(c.mu.users, user)
	} else {
		c.mu.users[user] = all
	}
	return errors.Join(errs...)
}

func parseCredential(text string) (*credential, error) {
	stored, err := znode.ParseSCRAMCredential(text)
	if err != nil {
		return nil, err
	}
	return decodeCredential(stored)
}

func decodeCredential(stored znode.SCRAMCredential) (*credential, error) {
	c := &credential{salt: stored.Salt, iterations: stored.Iterations}
	var bad error
	if _, bad = base64.StdEncoding.DecodeString(stored.Salt); bad == nil {
		if c.storedKey, bad = base64.StdEncoding.DecodeString(stored.StoredKey); bad == nil {
			c.serverKey, bad = base64.StdEncoding.DecodeString(stored.ServerKey)
		}
	}
	if bad != nil {
		return nil, errors.New("not base64") // without the text, which is secret
	}
	return c, nil
}

// Empty reports whether no user has a credential.
func (c *Credentials) Empty() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.mu.users) == 0
}

func (c *Credentials) find(m *SCRAM, user string) *credential {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for i, all := 0, c.mu.users[user]; i < len(all); i++ {
		if SCRAMs[i] == m {
			return all[i]
		}
	}
	return nil
}

// The message syntax that Kafka accepts (ScramMessages).
const (
	saslName   = `((?:[\x01-\x2b\x2d-\x3c\x3e-\x7f]|=2C|=3D)+)`
	printable  = `([\x21-\x2b\x2d-\x7e]+)`
	anyValue   = `[\x01-\x2b\x2d-\x7f]+`
	extensions = `((?:,[A-Za-z]+=` + anyValue + `)*)`
)

var (
	clientFirst = lazy(`^n,(?:a=` + saslName + `)?,((?:m=` + anyValue + `,)?n=` + saslName + `,r=` + printable + extensions + `)$`)
	clientFinal = lazy(`^(c=[a-zA-Z0-9/+=]*,r=` + printable + extensions + `),p=([a-zA-Z0-9/+=]*)$`)
	unescape    = strings.NewReplacer("=2C", ",", "=3D", "=")
)

var errInvalidCredentials = errors.New("invalid credentials")

// scramExchange is the server's side of one SCRAM authentication.
type scramExchange struct {
	m           *SCRAM
	credentials *Credentials
	tokens      *Tokens

	id       *identity // who the client claims to be
	found    *credential
	nonce    string // the client's and ours; "" before the first message
	messages string // client-first-message-bare,server-first-message,
}

// maxSCRAMMessage bounds what an exchange keeps of an unauthenticated client.
const maxSCRAMMessage = 4 << 10

func (x *scramExchange) next(token []byte, now time.Time) (response []byte, id *identity, err error) {
	if len(token) > maxSCRAMMessage {
		return nil, nil, fmt.Errorf("SCRAM message exceeds %d bytes", maxSCRAMMessage)
	}
	if x.nonce == "" {
		response, err = x.first(string(token), now)
		return response, nil, err
	}
	if response, err = x.final(string(token)); err != nil {
		return nil, nil, err
	}
	return response, x.id, nil
}

// findToken looks up the credential of a delegation token.
func (x *scramExchange) findToken(id string, began uint64, now time.Time) (err error) {
	t := x.tokens.find(id)
	if t == nil {
		return fmt.Errorf("%w: unknown delegation token", errInvalidCredentials)
	}
	if !t.Expiry().After(now) {
		return fmt.Errorf("delegation token %s has expired", id)
	}
	x.id = &identity{principal: t.Owner, expires: t.Expiry(), delegated: true}
	x.id.revoked = x.credentials.tokenRevoked(x.tokens, t, began)
	x.id.shortened = x.tokens.shortened(t)
	x.found, err = t.credentials[x.m]()
	return err
}

func (x *scramExchange) first(message string, now time.Time) ([]byte, error) {
	m := clientFirst().FindStringSubmatch(message)
	if m == nil {
		return nil, errors.New("invalid SCRAM client first message")
	}
	zid, bare, user, nonce := m[1], m[2], unescape.Replace(m[3]), m[4]
	began := x.credentials.revocationCount() // before the lookup, so that no revocation falls between them
	if !strings.Contains(strings.ToLower(m[5])+",", ",tokenauth=true,") {
		x.id, x.found = userIdentity(user), x.credentials.find(x.m, user)
		x.id.revoked = x.credentials.passwordRevoked(x.id.principal, x.found, began)
	} else if err := x.findToken(user, began, now); err != nil {
		return nil, err
	}
	switch {
	case x.found == nil:
		return nil, fmt.Errorf("%w: unknown user", errInvalidCredentials)
	case zid != "" && zid != user:
		return nil, errOtherIdentity
	case x.found.iterations < int(x.m.MinIterations):
		return nil, fmt.Errorf("%d iterations are fewer than %d", x.found.iterations, x.m.MinIterations)
	}
	x.nonce = nonce + rand.Text()
	response := fmt.Sprintf("r=%s,s=%s,i=%d", x.nonce, x.found.salt, x.found.iterations)
	x.messages = bare + "," + response + ","
	return []byte(response), nil
}

func (x *scramExchange) final(message string) ([]byte, error) {
	m := clientFinal().FindStringSubmatch(message)
	if m == nil {
		return nil, errors.New("invalid SCRAM client final message")
	}
	proof, err := base64.StdEncoding.DecodeString(m[4])
	if err != nil || !strings.HasSuffix(m[2], x.nonce) { // librdkafka up to 2.6.0 repeats its own nonce before it
		return nil, errors.New("invalid SCRAM client final message")
	}
	auth := x.messages + m[1]
	signature := x.m.mac(x.found.storedKey, auth)
	if len(proof) != len(signature) {
		return nil, errInvalidCredentials
	}
	subtle.XORBytes(proof, proof, signature) // now the client's key
	if subtle.ConstantTimeCompare(x.m.sum(proof), x.found.storedKey) != 1 {
		return nil, fmt.Errorf("%w: wrong password for %s", errInvalidCredentials, x.id.principal)
	}
	return []byte("v=" + base64.StdEncoding.EncodeToString(x.m.mac(x.found.serverKey, auth))), nil
}
