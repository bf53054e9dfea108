package restproxy

import (
	"bufio"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/weblogin"
)

const testToken = "0123456789abcdef"

var (
	update = flag.Bool("update", false, "write docs/reference/commands/rest-proxy.md")
	scram  = map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512"}
)

func TestCommandPageIsCurrent(t *testing.T) {
	const file = "../../docs/reference/commands/rest-proxy.md"
	if *update {
		if err := os.WriteFile(file, []byte(Command().Page()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if data, err := os.ReadFile(file); err != nil || string(data) != Command().Page() {
		t.Errorf("%s is out of date; run go generate ./internal/restproxy (%v)", file, err)
	}
}

func tokenFile(t *testing.T) string {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(testToken+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestOptionsThatWouldExposeTheClusterAreRejected(t *testing.T) {
	local := weblogin.Port{Listen: "127.0.0.1:0"}
	everywhere := weblogin.Port{Listen: ":0"}
	for _, c := range []struct {
		options Options
		want    string
	}{
		{Options{Port: local}, ""},
		{Options{Port: local, Properties: scram, Login: true}, ""},
		{Options{Port: local, Properties: scram}, "access token is required"},
		{Options{Port: local, Properties: map[string]string{"security.protocol": "ssl"}}, "access token is required"},
		{Options{Listen: local.Listen, AllowedHosts: []string{"a.example"}}, "access token is required"},
		{Options{Listen: ":0", TLSCertFile: "unread.pem"}, "access token is required"},
		{Options{Port: everywhere, TokenFile: tokenFile(t)}, "unencrypted"},
		{Options{Port: everywhere, Properties: scram, Login: true}, "unencrypted"},
		{Options{Port: local, Login: true}, "logging in needs"},
	} {
		c.options.Bootstrap = "127.0.0.1:1"
		_, err := newServer(c.options)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("error for %+v = %v, want %q", c.options, err, c.want)
		}
	}
}

func TestARejectedSendersSlowBodyDoesNotDelayClose(t *testing.T) {
	s, err := Start(Options{Listen: "127.0.0.1:0", TokenFile: tokenFile(t), Bootstrap: "127.0.0.1:1"}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(0)
	conn, err := net.Dial("tcp", strings.TrimPrefix(s.URL(), "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	fmt.Fprint(conn, "POST /topics/t/raw HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100000\r\n\r\n")
	if response, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || response.StatusCode != http.StatusUnauthorized {
		t.Fatalf("response = %+v, %v, want 401", response, err)
	}

	// Each byte would extend the wait for the body, until the proxy closes the connection.
	go func() {
		for range time.Tick(10 * time.Millisecond) {
			if _, err := conn.Write([]byte("x")); err != nil {
				return
			}
		}
	}()
	began := time.Now()
	if s.Close(time.Hour); time.Since(began) > bodyTimeout/2 {
		t.Errorf("Close took %v, want it not to wait for the body", time.Since(began))
	}
}

// The requests have no Content-Type, so one that passes every guard gets 415 and needs no broker.
func TestGuardsPrecedeTheBody(t *testing.T) {
	port := weblogin.Port{Listen: "127.0.0.1:0", AllowedHosts: []string{"in.example.org"}}
	s, err := Start(Options{Port: port, TokenFile: tokenFile(t), Bootstrap: "127.0.0.1:1"}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(0)

	for _, c := range []struct {
		request, header, value string
		want                   int
	}{
		{"POST http://localhost/topics/t", "", "", 415},
		{"POST http://localhost/topics/t", "Authorization", "Basic YW55OjAxMjM0NTY3ODlhYmNkZWY=", 415},
		{"POST http://localhost/topics/t", "Authorization", "", 401},
		{"POST http://localhost/topics/t", "Authorization", "Bearer " + testToken + "0", 401},
		{"POST http://localhost/topics/t/raw", "Authorization", "Basic YW55Og==", 401},
		{"POST http://localhost/topics/t/raw", "Origin", "http://localhost", 403},
		{"POST http://localhost/topics/t/raw", "Sec-Fetch-Site", "cross-site", 403},
		{"POST http://localhost/topics/t/raw", "Content-Encoding", "br", 415},
		{"POST http://in.example.org/topics/t", "", "", 415},
		{"POST http://kafka.svc/topics/t", "", "", 415},
		{"POST http://other.example.org/topics/t", "", "", 403},
		{"POST http://localhost/topics/_schemas/raw", "", "", 403},
		{"POST http://localhost/topics/__consumer_offsets", "", "", 403},
		{"POST http://localhost/topics/a%20b", "", "", 422},
		{"POST http://localhost/topics/t?key=k", "", "", 400},
		{"POST http://localhost/topics/t?header=h", "", "", 400},
		{"POST http://localhost/topics/t/lines?partition=1", "", "", 400},
		{"POST http://localhost/topics/t/array?key=%zz", "", "", 400},
		{"POST http://localhost/topics/t?async=true", "", "", 415},
		{"POST http://localhost/topics/t/", "", "", 415},
		{"POST http://localhost/topics/t/partitions/0/", "", "", 415},
		{"POST http://localhost/topics/t/lines", "Authorization", "", 401},
		{"POST http://localhost/topics/t/array/", "Origin", "http://localhost", 403},
		{"POST http://localhost/topics/_schemas/lines/", "", "", 403},
		{"POST http://localhost/topics/t/raw/more", "", "", 404},
		{"POST http://localhost/consumers/g", "", "", 404},
		{"GET http://localhost/topics/t", "", "", 405},
		{"GET http://localhost/healthz", "Authorization", "", 200},
	} {
		method, target, _ := strings.Cut(c.request, " ")
		request := httptest.NewRequest(method, target, http.NoBody)
		request.Header.Set("Authorization", "Bearer "+testToken)
		if c.header != "" {
			request.Header.Set(c.header, c.value)
		}

		response := httptest.NewRecorder()
		s.routes().ServeHTTP(response, request)
		if response.Code != c.want {
			t.Errorf("status of %s with %s: %s = %d %s, want %d", c.request, c.header, c.value, response.Code, response.Body, c.want)
		}
	}
}
