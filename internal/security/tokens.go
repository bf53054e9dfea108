package security

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/zk/znode"
)

// Token is a delegation token (KIP-48). It is immutable.
type Token struct {
	znode.DelegationToken
	// HMAC is the token's secret. In base64 it is the SCRAM password.
	HMAC []byte

	credentials map[*SCRAM]func() (*credential, error) // derived on first use
}

// NewToken derives the secrets of a token from delegation.token.secret.key.
func NewToken(info znode.DelegationToken, secretKey string) *Token {
	mac := hmac.New(sha512.New, []byte(secretKey))
	mac.Write([]byte(info.ID))
	t := &Token{DelegationToken: info, HMAC: mac.Sum(nil), credentials: map[*SCRAM]func() (*credential, error){}}
	for _, m := range SCRAMs {
		t.credentials[m] = sync.OnceValues(func() (*credential, error) {
			salt := []byte(rand.Text())
			salted, err := pbkdf2.Key(m.hash, base64.StdEncoding.EncodeToString(t.HMAC), salt, int(m.MinIterations), m.hash().Size())
			if err != nil {
				return nil, err
			}
			return decodeCredential(m.Credential(salt, salted, m.MinIterations))
		})
	}
	return t
}

// String returns the id, which is not secret.
func (t *Token) String() string { return t.ID }

// Expiry returns when the token stops being valid, unless it is renewed.
func (t *Token) Expiry() time.Time { return time.UnixMilli(min(t.ExpiryTimestamp, t.MaxTimestamp)) }

// MayRenew reports whether a principal may renew or expire the token.
func (t *Token) MayRenew(principal string) bool {
	return principal == t.Owner || slices.Contains(t.Renewers, principal)
}

// Involves reports whether a principal is the owner, the requester or a renewer.
func (t *Token) Involves(principal string) bool {
	return principal == t.Requester || t.MayRenew(principal)
}

// Tokens holds the cluster's delegation tokens in memory. The zero value is
// empty, and it is safe for concurrent use.
type Tokens struct {
	mu     sync.RWMutex
	byID   map[string]*Token
	byHMAC map[[sha256.Size]byte]*Token // hashed, so that lookup time reveals nothing
}

// Set replaces the token with this id; nil removes it.
func (c *Tokens) Set(id string, t *Token) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byID == nil {
		c.byID, c.byHMAC = map[string]*Token{}, map[[sha256.Size]byte]*Token{}
	}
	if old := c.byID[id]; old != nil {
		delete(c.byID, id)
		delete(c.byHMAC, sha256.Sum256(old.HMAC))
	}
	if t != nil {
		c.byID[id], c.byHMAC[sha256.Sum256(t.HMAC)] = t, t
	}
}

func (c *Tokens) find(id string) *Token {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.byID[id]
}

// shortened returns identity.shortened for a login with a token.
func (c *Tokens) shortened(used *Token) func() (by time.Duration, exists bool) {
	return func() (time.Duration, bool) {
		current := c.find(used.ID)
		if current == nil {
			return 0, false
		}
		return used.Expiry().Sub(current.Expiry()), true
	}
}

// ByHMAC returns the token with this secret, or nil.
func (c *Tokens) ByHMAC(mac []byte) *Token {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.byHMAC[sha256.Sum256(mac)]
}

// All returns the tokens in order of id.
func (c *Tokens) All() []*Token {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.SortedFunc(maps.Values(c.byID), func(a, b *Token) int { return strings.Compare(a.ID, b.ID) })
}
