package signon

import (
	"bytes"
	"compress/flate"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"time"
)

// A purpose is authenticated with each sealed value, so that none can stand in for another.
type purpose string

const (
	forAttempt purpose = "attempt"
	forSession purpose = "session"
	forRenewal purpose = "renewal"
)

// sealer encrypts what the browser keeps: base64url(AES-256-GCM(deflate(JSON of an envelope))).
// Nodes of different releases read each other's values during an upgrade.
type sealer struct{ aead cipher.AEAD }

type envelope struct {
	Expires time.Time
	Content any
}

func newSealer(issuer, clientID, secret string) (sealer, error) {
	key, err := hkdf.Key(sha256.New, []byte(secret), nil, "barnabas ui\x00"+issuer+"\x00"+clientID, 32)
	if err != nil {
		return sealer{}, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return sealer{}, err
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	return sealer{aead}, err
}

func (s sealer) seal(p purpose, content any, expires time.Time) string {
	// Proxies limit a header to 8 or 16 KiB, and a token may list 200 groups.
	// None of these calls can fail: the level is valid, and the content has only strings and times.
	var packed bytes.Buffer
	packer, _ := flate.NewWriter(&packed, flate.BestCompression)
	_ = json.NewEncoder(packer).Encode(envelope{expires, content})
	_ = packer.Close()

	return base64.RawURLEncoding.EncodeToString(s.aead.Seal(nil, nil, packed.Bytes(), []byte(p)))
}

// open reports whether text was sealed for the purpose, with this key, and has not expired.
func (s sealer) open(p purpose, text string, content any) (expires time.Time, valid bool) {
	sealed, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil {
		return expires, false
	}
	packed, err := s.aead.Open(nil, nil, sealed, []byte(p))
	if err != nil {
		return expires, false
	}

	opened := envelope{Content: content}
	err = json.NewDecoder(flate.NewReader(bytes.NewReader(packed))).Decode(&opened)
	return opened.Expires, err == nil && time.Now().Before(opened.Expires)
}
