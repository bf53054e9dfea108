package notify

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
)

func TestAFailureIsDescribedWithoutTheURLOrTheResponse(t *testing.T) {
	serve := func(start func(*httptest.Server), handler http.HandlerFunc) string {
		server := httptest.NewUnstartedServer(handler)
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		start(server)
		t.Cleanup(server.Close)
		return server.URL
	}
	plain := func(handler http.HandlerFunc) string { return serve((*httptest.Server).Start, handler) }
	unwanted := func(http.ResponseWriter, *http.Request) { t.Error("a request reached a receiver that should get none") }
	raw := func(response string) string {
		return plain(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.ReadAll(r.Body)
			conn, _, _ := http.NewResponseController(w).Hijack()
			_, _ = io.WriteString(conn, response)
			conn.Close()
		})
	}

	const invalid = "the receiver or the proxy ended the connection without a valid response"
	for url, want := range map[string]string{
		plain(http.NotFound): "the receiver responded with status 404",
		plain(http.RedirectHandler(plain(unwanted), http.StatusTemporaryRedirect).ServeHTTP): "the receiver responded with a redirect (status 307), which is not followed",

		raw("secret\r\n\r\n"): invalid,
		raw("HTTP/1.1 302 Found\r\nLocation: %secret\r\n\r\n"): invalid,

		serve((*httptest.Server).StartTLS, unwanted):           "the receiver's certificate is of an unknown CA",
		strings.Replace(plain(unwanted), "http:", "https:", 1): "the receiver does not speak HTTPS",
	} {
		err := deliver(t.Context(), newClient(nil), url+"/secret?token=secret", []byte("{}"))
		if err == nil || err.Error() != want {
			t.Errorf("error = %v, want %q", err, want)
		}
	}
}

func TestAHostThatIsNotFoundIsNotNamed(t *testing.T) {
	client := newClient(func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: &net.DNSError{Name: "secret", Err: "no such host"}}
	})
	const want = "the host's name cannot be resolved"
	if err := deliver(t.Context(), client, "http://localhost/", nil); err == nil || err.Error() != want {
		t.Errorf("error = %v, want %q", err, want)
	}
}

func TestAReceiverThatHangsTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		client := newClient(func(context.Context, string, string) (net.Conn, error) { return near, nil })

		const want = "no response within 10s"
		if err := deliver(t.Context(), client, "http://localhost/secret", []byte("{}")); err == nil || err.Error() != want {
			t.Errorf("error = %v, want %q", err, want)
		}
	})
}
