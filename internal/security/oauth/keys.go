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

const (
	minRSABits = 2048 // RFC 7518, section 3.3
	// loginFetchInterval is the least time between the fetches that logins cause while there is no key.
	loginFetchInterval = time.Second
)

// Keys caches a provider's JSON Web Key Set. It is safe for concurrent use.
type Keys struct {
	endpoint Endpoint
	refresh  time.Duration
	log      *slog.Logger
	// now measures the ages and backoffs. The time that a token is checked against may be another clock's.
	now func() time.Time

	current atomic.Pointer[keySet]
	failure atomic.Pointer[error] // of the last fetch; nil if it succeeded, or before the first
	fetches atomic.Uint64         // how many have ended

	fetching  semaphore.Semaphore // held during a fetch; guards the fields below
	notBefore time.Time
	backoff   time.Duration
	// Only a login's own fetch holds back other logins, since the background fetches unasked.
	lastLoginFetch  time.Time
	loginsNotBefore time.Time
}

type keySet struct {
	keys  []jwkset.JWK
	stale time.Time
}

// NewKeys returns an empty cache. [Keys.Refresh] fetches its keys, and again once they are older
// than refresh. A token that names an unknown key causes a fetch too. A file is checked at once.
func NewKeys(e Endpoint, refresh time.Duration, log *slog.Logger) (*Keys, error) {
	k := &Keys{endpoint: e, refresh: refresh, log: log, now: time.Now, fetching: semaphore.New(1)}
	k.current.Store(&keySet{})
	if e.isFile() {
		if _, err := k.fetch(context.Background()); err != nil {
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
		k.failure.Store(old.failure.Load())
	}
}

// Missing reports whether there is no key, so that every token is rejected. Old keys count. The
// error is that of the last fetch, and nil until one has failed.
func (k *Keys) Missing() (missing bool, cause error) {
	if len(k.current.Load().keys) > 0 {
		return false, nil
	}
	return true, k.lastFailure()
}

func (k *Keys) lastFailure() error {
	if err := k.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Refresh fetches the keys if they are missing or stale, and no backoff is in force. It returns
// when it should be called next.
func (k *Keys) Refresh(ctx context.Context) (next time.Time) {
	if set := k.current.Load(); k.now().Before(set.stale) {
		return set.stale
	}

	next, _ = k.update(ctx) // update has logged a failure, and Missing reports it
	return next
}

func (k *Keys) fetch(ctx context.Context) (keys []jwkset.JWK, err error) {
	data, err := k.endpoint.read(ctx, nil, "", "")
	if err != nil {
		return nil, err
	}
	var set jwkset.JWKSMarshal
	if json.Unmarshal(data, &set) != nil || set.Keys == nil {
		return nil, fmt.Errorf("%s is not a JSON Web Key Set", k.endpoint)
	}
	for _, m := range set.Keys { // providers also publish keys for other purposes
		public := jwkset.JWKMarshal{KTY: m.KTY, KID: m.KID, ALG: m.ALG, N: base64URL(m.N), E: base64URL(m.E), CRV: m.CRV, X: base64URL(m.X), Y: base64URL(m.Y)}
		key, err := jwkset.NewJWKFromMarshal(public, jwkset.JWKReadOptions{Validate: jwkset.JWKValidateOptions{SkipAll: true}})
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
	return (m.USE == "" || m.USE == jwkset.UseSig) && (m.KEYOPS == nil || slices.Contains(m.KEYOPS, jwkset.KeyOpVerify))
}

func (s *keySet) matching(id, algorithm string) (found jwt.VerificationKeySet) {
	for _, key := range s.keys {
		if m := key.MarshalPublic(); (id == "" || m.KID == id) && (m.ALG == "" || string(m.ALG) == algorithm) {
			found.Keys = append(found.Keys, key.Key())
		}
	}
	return found
}

// find returns the keys that may have signed a token. While the provider is
// unreachable, the last keys stay in use.
func (k *Keys) find(t *jwt.Token) (any, error) {
	id, _ := t.Header["kid"].(string)
	fetches := k.fetches.Load()
	if found := k.current.Load().matching(id, t.Method.Alg()); found.Keys != nil {
		return found, nil
	}

	err := k.updateForLogin(fetches)
	if found := k.current.Load().matching(id, t.Method.Alg()); found.Keys != nil {
		return found, nil
	}
	if err == nil {
		err = fmt.Errorf("%s has no %s key with id %.100q", k.endpoint, t.Method.Alg(), id)
	}
	return nil, err
}

// updateForLogin fetches the keys for a login that found no match after this many fetches.
func (k *Keys) updateForLogin(fetches uint64) error {
	k.fetching <- struct{}{}
	defer func() { <-k.fetching }()

	// The logins that have waited for a fetch share its result.
	if k.fetches.Load() != fetches {
		return k.lastFailure()
	}

	// Without a key every login fails, which most clients take as final. So a login does not
	// accept an earlier failure: the provider may have started since.
	if missing, _ := k.Missing(); missing {
		time.Sleep(k.lastLoginFetch.Add(loginFetchInterval).Sub(k.now()))
	} else if k.now().Before(k.loginsNotBefore) {
		return k.lastFailure()
	}

	k.lastLoginFetch = k.now()
	err := k.replaceLocked(context.Background())
	k.loginsNotBefore = k.notBefore
	return err
}

// update fetches the keys unless it is too early, and returns when the next fetch is allowed.
func (k *Keys) update(ctx context.Context) (notBefore time.Time, err error) {
	select {
	case k.fetching <- struct{}{}:
		defer func() { <-k.fetching }()
	case <-ctx.Done():
		return k.now(), ctx.Err()
	}
	if k.now().Before(k.notBefore) {
		return k.notBefore, k.lastFailure()
	}

	err = k.replaceLocked(ctx)
	return k.notBefore, err
}

// replaceLocked fetches the keys, and records the result. The caller holds k.fetching.
func (k *Keys) replaceLocked(ctx context.Context) error {
	keys, err := k.fetch(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	defer k.fetches.Add(1)

	now := k.now()
	if err == nil && len(keys) == 0 {
		// The provider has withdrawn the old keys, so they must go although nothing replaces them.
		k.current.Store(&keySet{})
		err = fmt.Errorf("%s has no usable signature key", k.endpoint)
	}
	if err != nil {
		k.failure.Store(&err)

		// A login's fetch within the backoff neither extends it nor repeats the warning.
		if !now.Before(k.notBefore) {
			k.backoff = pacing.DoubleFrom(k.backoff, k.endpoint.Backoff, k.endpoint.MaxBackoff)
			k.notBefore = now.Add(k.backoff)
			k.log.Warn("JWKS refresh failed", "err", err)
		}
		return err
	}

	k.current.Store(&keySet{keys, now.Add(k.refresh)})
	k.failure.Store(nil)
	k.backoff = 0
	k.notBefore = now.Add(min(k.endpoint.MaxBackoff, k.refresh))
	return nil
}
