package keystore

import (
	"crypto/tls"
	"log/slog"
	"sync/atomic"
	"time"
)

// reloadAfter is the age at which the next handshake rereads the files of ServePEM.
const reloadAfter = 10 * time.Second

// ServePEM returns the settings of a server whose certificate follows the files of [LoadPEM].
// While they are invalid, as between the replacement of one and the other, the last valid pair is used.
func ServePEM(chainFile, keyFile string) (*tls.Config, error) {
	first, err := LoadPEM(chainFile, keyFile)
	if err != nil {
		return nil, err
	}
	var current atomic.Pointer[tls.Certificate]
	var loaded atomic.Pointer[time.Time] // the handshake that replaces it does the reading
	current.Store(&first)
	loaded.Store(new(time.Now()))
	return &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		if at := loaded.Load(); time.Since(*at) >= reloadAfter && loaded.CompareAndSwap(at, new(time.Now())) {
			if pair, err := LoadPEM(chainFile, keyFile); err == nil {
				current.Store(&pair)
			} else {
				slog.Error("certificate reload failed; keeping the previous one", "file", chainFile, "err", err)
			}
		}
		return current.Load(), nil
	}}, nil
}
