//go:build interop

package keystore

import (
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"
)

func TestEncryptedPEMFromOpenSSL(t *testing.T) {
	path := real.PEM(t).Server
	chain := real.Run(t, time.Minute, exec.Command("openssl", "x509", "-in", path))
	for _, scheme := range [][2]string{{"-v2", "aes256"}, {"-v2", "des3"}, {"-v1", "PBE-SHA1-3DES"}} {
		text := real.Run(t, time.Minute, exec.Command("openssl", "pkcs8", "-topk8", "-in", path, "-passout", "pass:right", scheme[0], scheme[1])) + chain
		for _, pem := range []string{text, strings.ReplaceAll(text, "\n", " "), strings.ReplaceAll(text, "\n", "")} {
			for password, want := range map[string]error{"right": nil, "wrong": ErrKeyPassword, "": ErrKeyPassword} {
				if _, err := (Store{PEM: pem, KeyPassword: password}).keyPairs(); !errors.Is(err, want) {
					t.Errorf("key encrypted by %s, password %q: error = %v, want %v", scheme, password, err, want)
				}
			}
		}
	}
}
