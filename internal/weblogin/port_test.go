package weblogin

import (
	"net"
	"os"
	"path/filepath"
	"testing"
)

func TestTheAddressForABrowserIsOneThatTheCertificateHas(t *testing.T) {
	hosts := []string{"kafka1"}
	for want, p := range map[string]Port{
		"https://kafka1:8080":    {Listen: ":8080", AllowedHosts: hosts, TLSCertFile: "server.pem"},
		"http://localhost:8080":  {Listen: "0.0.0.0:0", AllowedHosts: hosts},
		"https://127.0.0.2:8080": {Listen: "127.0.0.2:8080", AllowedHosts: hosts, TLSCertFile: "server.pem"},
	} {
		if got := p.URL(&net.TCPAddr{Port: 8080}); got != want {
			t.Errorf("URL of %+v = %s, want %s", p, got, want)
		}
	}
}

func TestATokenFileReadsTheSameHoweverItWasSaved(t *testing.T) {
	const token = "0123456789abcdef"
	wide := "\xff\xfe"
	for _, r := range token + "\r\n" {
		wide += string(r) + "\x00"
	}

	for _, content := range []string{token, "\xef\xbb\xbf" + token + "\n", wide} {
		file := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadToken(file); got != token || err != nil {
			t.Errorf("token of %q = %q, %v; want %q", content, got, err, token)
		}
	}
}
