package scenarios

import (
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

var recordHTTP = flag.Bool("record-http", false, "rewrite testdata/http.txt with the responses of BARNABAS_BINARY")

const httpToken = "0123456789abcdef"

// Each probe is a request's headers, or its method and then its headers.
var (
	hostProbes = []string{
		"Host: localhost:1", "Host: LOCALHOST", "Host: localhost.", "Host: [::1]:1", "Host: 127.8.9.1", "Host: 192.0.2.1:80", "Host: [2001:db8::1]",
		"Host: kafka1", "Host: listed.example", "Host: LISTED.example:443", "Host: listed.example.", "Host: other.example", "Host: localhost.example",
		"Host: a.localhost", "Host: a.local", "Host: a.internal", "Host: a.b.svc", "Host: a.home.arpa", "Host: a.lan", "Host: a.b",
	}
	originProbes = []string{
		"Host: localhost|Origin: http://localhost", "Host: localhost|Origin: https://localhost", "Host: localhost|Origin: http://localhost:1",
		"Origin: null", "Sec-Fetch-Site: none", "Sec-Fetch-Site: same-origin", "Sec-Fetch-Site: same-site", "Sec-Fetch-Site: cross-site",
	}
	otherProbes = []string{
		"Authorization: ", "Authorization: Bearer wrong", "HEAD", "PATCH", "POST|Content-Type: text/plain", "POST|Content-Type: application/json",
		"X-Large: 30000", "X-Large: 100000",
	}
)

// The recording is of release 0.10.1. Proxies and scripts depend on these statuses and headers.
func TestHTTPPortsRespondAsRecorded(t *testing.T) {
	t.Parallel()
	pem := real.PEM(t)
	tokenFile := filepath.Join(t.TempDir(), "token")
	fixture.Check(t, os.WriteFile(tokenFile, []byte(httpToken), 0o600))
	authority, err := os.ReadFile(pem.Authority)
	fixture.Check(t, err)
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}, ForceAttemptHTTP2: true, DisableKeepAlives: true}}

	hosts := []string{"ui.allowed.hosts=listed.example", "ui.token.file=" + tokenFile, "schema.registry.allowed.hosts=listed.example"}
	var got []string
	for _, variant := range []struct {
		name, scheme string
		properties   []string
	}{
		{"default", "http://", nil},
		{"hosts", "http://", hosts},
		{"tls", "https://", append(slices.Clone(hosts), "ui.tls.cert.file="+pem.Server, "schema.registry.tls.cert.file="+pem.Server)},
	} {
		ui := "127.0.0.1:" + real.FreePort(t)
		c := fixture.Start(t, 1, fixture.WithRegistry(), fixture.With(append(variant.properties, "ui.listen="+ui)...))
		urls := map[string]string{
			"ui":       variant.scheme + ui + "/api/session",
			"registry": variant.scheme + c.Node(1).Registry + "/schemas/types",
		}
		if variant.properties == nil {
			urls["metrics"] = "http://" + c.Node(1).HTTP + "/healthz"
		}

		for _, port := range slices.Sorted(maps.Keys(urls)) {
			real.Until(t, time.Minute, "a response of "+port, func() bool { return strings.HasPrefix(probe(t, client, urls[port], "GET"), "HTTP/1.1 200") })
			for _, p := range slices.Concat(hostProbes, originProbes, otherProbes) {
				got = append(got, fmt.Sprintf("%s %s %s => %s", variant.name, port, p, probe(t, client, urls[port], p)))
			}
		}
	}

	compareWithRecording(t, abbreviateHeaders(got))
}

// probe returns the protocol and status of the response, a tab, and its headers.
func probe(t *testing.T, client *http.Client, url, spec string) string {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	fixture.Check(t, err)
	request.Header.Set("Authorization", "Bearer "+httpToken)
	for part := range strings.SplitSeq(spec, "|") {
		switch name, value, isHeader := strings.Cut(part, ": "); {
		case !isHeader:
			request.Method = part
		case name == "Host":
			request.Host = value
		case name == "X-Large":
			var size int
			_, _ = fmt.Sscan(value, &size)
			request.Header.Set(name, strings.Repeat("x", size))
		default:
			request.Header.Set(name, value)
		}
	}

	response, err := client.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body)

	var headers []string
	for _, name := range slices.Sorted(maps.Keys(response.Header)) {
		if name == "Date" || name == "Content-Length" || strings.Contains(name, "Cluster") {
			headers = append(headers, name)
		} else {
			headers = append(headers, name+": "+strings.Join(response.Header[name], ", "))
		}
	}
	return fmt.Sprintf("%s %d\t%s", response.Proto, response.StatusCode, strings.Join(headers, " | "))
}

// abbreviateHeaders gives each set of headers a line of its own, and the responses its number.
func abbreviateHeaders(responses []string) (lines []string) {
	numbers := map[string]int{}
	for _, response := range responses {
		status, headers, _ := strings.Cut(response, "\t")
		if numbers[headers] == 0 {
			numbers[headers] = len(numbers) + 1
			lines = append(lines, fmt.Sprintf("headers %d are %s", numbers[headers], headers))
		}
		lines = append(lines, fmt.Sprintf("%s, headers %d", status, numbers[headers]))
	}
	return lines
}

func compareWithRecording(t *testing.T, got []string) {
	const file = "testdata/http.txt"
	if *recordHTTP {
		fixture.Check(t, os.WriteFile(file, []byte(strings.Join(got, "\n")+"\n"), 0o644))
	}
	recorded, err := os.ReadFile(file)
	fixture.Check(t, err)

	want := strings.Split(strings.TrimSuffix(string(recorded), "\n"), "\n")
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("line %d of %s:\n got %s\nwant %s", i+1, file, got[i], want[i])
		}
	}
	if len(got) != len(want) {
		t.Errorf("lines = %d, want %d", len(got), len(want))
	}
}
