//go:build linux

package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	cryptorand "crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"time"
)

const (
	recordSize = 1024
	keyFile    = "server.pem"
)

var events = sync.OnceValue(func() (events [][]byte) {
	random := rand.New(rand.NewPCG(1, 2))
	actions := []string{"view", "search", "add_to_cart", "checkout", "refund"}
	for range 2048 {
		var e []byte
		for len(e) < recordSize {
			e = fmt.Appendf(e, `{"id":"%016x","time":%d,"user":%d,"action":%q,"path":"/products/%d","price":%.2f,"currency":"EUR"},`,
				random.Uint64(), 1_700_000_000_000+random.Int64N(1e7), random.IntN(1e6), actions[random.IntN(len(actions))], random.IntN(5000), 200*random.Float64())
		}
		events = append(events, e[:recordSize])
	}
	return events
})

// event returns recordSize bytes of JSON-like text. No batch holds the same one twice.
func event(i int) []byte { return events()[i%len(events())] }

// eventBytes returns that many bytes of consecutive events.
func eventBytes(size int) []byte {
	var all []byte
	for i := 0; len(all) < size; i++ {
		all = append(all, event(i)...)
	}
	return all[:size]
}

// selfSigned returns a key and its certificate for 127.0.0.1, in PEM.
var selfSigned = sync.OnceValue(func() string {
	key := must(ecdsa.GenerateKey(elliptic.P256(), cryptorand.Reader))
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "bench"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour)}
	certificate := must(x509.CreateCertificate(cryptorand.Reader, template, template, key.Public(), key))
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))
})

// must is for calls that fail only on a programming error.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
