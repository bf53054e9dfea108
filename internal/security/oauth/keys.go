package oauth

import (
	"context"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/semaphore"

	"github.com/MicahParks/jwkset"
	"github.com/golang-jwt/jwt/v5"
)

const minRSABits = 2048 // RFC 7518, section 3.3

// Keys caches a provider's JSON Web Key Set. It is safe for concurrent use.
type Keys struct {
	endpoint Endpoint
	refresh  time.Duration
	log      *slog.Logger

	current atomic.Pointer[keySet]

	fetching  semaphore.Semaphore // held during a fetch; guards the fields below
	notBefore time.Time
	backoff   time.Duration
	failure   error // of the last fetch
}

type keySet struct {
	keys  []jwkset.JWK
	stale time.Time
}

// NewKeys returns a cache whose keys are fetched again once they are older than
// refresh, or when a token names an unknown one. A file is checked at once.
func NewKeys(e Endpoint, refresh time.Duration, log *slog.Logger) (*Keys, error) {
	k := &Keys{endpoint: e, refresh: refresh, log: log, fetching: semaphore.New(1)}
	k.current.Store(&keySet{})
	if e.isFile() {
		if _, err := k.fetch(); err != nil {
			return nil, err
		}
	}
	return k, nil
}

// Inherit starts with the keys of a cache for the same URL, which may be nil, so
// that a configuration change does not depend on the provider.
func (k *Keys) Inherit(old *Keys) {
	if old != nil && old.endpoint.URL.String() == k.endpoint.URL.String() {
		k.current.Store(old.current.Load())
	}
}

func (k *Keys) fetch() (keys []jwkset.JWK, err error) {
	data, err := k.endpoint.read(context.Background(), nil, "", "")
	if err != nil {
		return nil, err
	}
	var set jwkset.JWKSMarshal
	if json.Unmarshal(data, &set) != nil || set.Keys == nil {
		return nil, fmt.Errorf("%s is not a JSON Web Key Set", k.endpoint)
	}
	for _, m := range set.Keys { // providers also publish keys for other purposes
		public := jwkset.JWKMarshal{KTY: m.KTY, KID: m.KID, ALG: m.ALG, N: base64URL(m.N), E: base64URL(m.E), CRV: m.CRV, X: base64URL(m.X), Y: base64URL(m.Y)}
		key, err := jwkset.NewJWKFromMarshal(public, jwkset.JWKMarshalOptions{}, jwkset.JWKValidateOptions{SkipAll: true})
		if !verifies(m) {
			continue
		}
		if err != nil {
			k.log.Warn("ignoring JWKS key that cannot be parsed", "key_id", m.KID, "key_type", m.KTY, "err", err)
			continue
		}
		if r, ok := key.Key().(*rsa.PublicKey); ok && r.N.BitLen() < minRSABits {
			k.log.Warn("ignoring JWKS key that is too short", "key_id", m.KID, "bits", r.N.BitLen(), "min_bits", minRSABits)
			continue
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// base64URL converts standard base64, which some providers use and Java accepts.
func base64URL(text string) string {
	return strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(text)
}

// verifies reports whether the provider published a key for checking signatures.
func verifies(m jwkset.JWKMarshal) bool {
	return (m.USE == "" || m.USE == jwkset.UseSig) && (m.KEYOPS == nil || slices.Contains(m.KEYOPS, jwkset.KeyOpsVerify))
}

func (s *keySet) matching(id, algorithm string) (found jwt.VerificationKeySet) {
	for _, key := range s.keys {
		if m := key.Marshal(); (id == "" || m.KID == id) && (m.ALG == "" || string(m.ALG) == algorithm) {
			found.Keys = append(found.Keys, key.Key())
		}
	}
	return found
}

// find returns the keys that may have signed a token. While the provider is
// unreachable, the last keys stay in use.
func (k *Keys) find(t *jwt.Token, now time.Time) (any, error) {
	id, _ := t.Header["kid"].(string)
	set := k.current.Load()
	if found := set.matching(id, t.Method.Alg()); found.Keys != nil && (now.Before(set.stale) || len(k.fetching) > 0) {
		return found, nil
	}
	err := k.update(now)
	if found := k.current.Load().matching(id, t.Method.Alg()); found.Keys != nil {
		return found, nil
	}
	if err == nil {
		err = fmt.Errorf("%s has no %s key with id %.100q", k.endpoint, t.Method.Alg(), id)
	}
	return nil, err
}

func (k *Keys) update(now time.Time) error {
	called := time.Now()
	k.fetching.Take()
	defer k.fetching.Release()
	if now.Before(k.notBefore) {
		return k.failure
	}
	keys, err := k.fetch()
	now, k.failure = now.Add(time.Since(called)), err
	if err != nil {
		k.backoff = pacing.DoubleFrom(k.backoff, k.endpoint.Backoff, k.endpoint.MaxBackoff)
		k.notBefore = now.Add(k.backoff)
		k.log.Warn("JWKS refresh failed", "err", err)
		return err
	}
	k.backoff, k.notBefore = 0, now.Add(min(k.endpoint.MaxBackoff, k.refresh))
	k.current.Store(&keySet{keys, now.Add(k.refresh)})
	return nil
}
