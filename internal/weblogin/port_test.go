package weblogin

import (
	"net"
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
