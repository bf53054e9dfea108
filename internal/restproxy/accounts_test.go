package restproxy

import (
	"context"
	"crypto/sha256"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"barnabas/internal/weblogin"
)

// The account's open connections may still work, so only this check stops a revoked password.
func TestAPasswordThatNoBrokerCanCheckIsNotAccepted(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()

	o := &Options{Login: true, Bootstrap: silent.Addr().String(), Properties: scram}
	all, err := newAccounts(o)
	if err != nil {
		t.Fatal(err)
	}
	defer all.close()
	connector, err := o.loginConnector("app", "old")
	if err != nil {
		t.Fatal(err)
	}
	remembered := newAccount(connector)
	remembered.key, remembered.login = sha256.Sum256([]byte("app:old")), weblogin.NewLogin(connector, nil)
	all.add(remembered)

	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", nil)
	r.SetBasicAuth("app", "old")
	if _, err := all.authenticate(r); err == nil || explain(err).status() != http.StatusServiceUnavailable {
		t.Errorf("error of the login = %v, want one with status 503", err)
	}
}
