package ui

import "testing"

func TestTheAddressForABrowserIsOneThatTheCertificateHas(t *testing.T) {
	hosts := []string{"kafka1"}
	for want, o := range map[string]Options{
		"kafka1:8080":    {Listen: ":8080", AllowedHosts: hosts, TLSCertFile: "server.pem"},
		"localhost:8080": {Listen: "0.0.0.0:8080", AllowedHosts: hosts},
		"127.0.0.2:8080": {Listen: "127.0.0.2:8080", AllowedHosts: hosts, TLSCertFile: "server.pem"},
	} {
		if got := o.browserAddress("8080"); got != want {
			t.Errorf("browser address of %+v = %s, want %s", o, got, want)
		}
	}
}
