//go:build interop

package registry

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestMain(m *testing.M) { real.Main(m) }

// patience is for what takes long on a busy machine only.
const patience = 2 * time.Minute

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// api is a client of one broker's registry.
type api struct {
	t      testing.TB
	url    string
	client *http.Client
	header map[string]string
}

func at(t testing.TB, url string) api {
	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	return api{t: t, url: url, client: &http.Client{Transport: transport}}
}

func start(t testing.TB, options ...barnabastest.Option) (*barnabastest.Cluster, api) {
	c := barnabastest.Start(t, append(options, barnabastest.WithSchemaRegistry())...)
	return c, at(t, c.SchemaRegistryURLs()[0])
}

func (a api) with(name, value string) api {
	a.header = map[string]string{name: value}
	return a
}

func (a api) try(ctx context.Context, method, path, body string) (status int, response string, err error) {
	request, err := http.NewRequestWithContext(ctx, method, a.url+path, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	request.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	for name, value := range a.header {
		if request.Header.Set(name, value); name == "Host" {
			request.Host = value
		}
	}
	r, err := a.client.Do(request)
	if err != nil {
		return 0, "", err
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	return r.StatusCode, string(text), err
}

// record returns an Avro record with int fields. Those that end in ? have a default.
func record(name string, fields ...string) string {
	var list []string
	for _, f := range fields {
		if name, optional := strings.CutSuffix(f, "?"); optional {
			list = append(list, fmt.Sprintf(`{"name":%q,"type":"int","default":0}`, name))
		} else {
			list = append(list, fmt.Sprintf(`{"name":%q,"type":"int"}`, name))
		}
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(list, ","))
}

func quote(text string) string {
	quoted, _ := json.Marshal(text)
	return string(quoted)
}

var (
	// <a b?> stands for the quoted text of record("R", "a", "b?"), and «text» for the quoted text.
	recordMacro = regexp.MustCompile(`<([a-z? ]*)>`)
	quoteMacro  = regexp.MustCompile(`«.*?»`)
)

func expand(text string) string {
	text = recordMacro.ReplaceAllStringFunc(text, func(m string) string { return quote(record("R", strings.Fields(m[1:len(m)-1])...)) })
	return quoteMacro.ReplaceAllStringFunc(text, func(m string) string { return quote(strings.Trim(m, "«»")) })
}

// run sends each line of a script: METHOD PATH [BODY] => EXPECTED. That is "!", an error
// code and perhaps a part of the message; or JSON that the response must contain.
func (a api) run(script string) {
	a.t.Helper()
	for line := range strings.Lines(expand(script)) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		request, expected, _ := strings.Cut(line, " => ")
		parts := append(strings.SplitN(strings.TrimSpace(request), " ", 3), "")
		status, response, err := a.try(a.t.Context(), parts[0], parts[1], parts[2])
		must(a.t, err)
		if !responds(status, response, expected) {
			a.t.Fatalf("response to %s = %d %s, want %s", request, status, response, expected)
		}
	}
}

func responds(status int, response, expected string) bool {
	if failure, ok := strings.CutPrefix(expected, "!"); ok {
		var e struct {
			Code    int `json:"error_code"`
			Message string
		}
		code, text, _ := strings.Cut(failure, " ")
		return json.Unmarshal([]byte(response), &e) == nil && fmt.Sprint(e.Code) == code && fmt.Sprint(status) == code[:3] &&
			e.Message != "" && strings.Contains(e.Message, text)
	}
	if expected == "nothing" {
		return status == http.StatusNoContent
	}
	var got, want any
	return status == http.StatusOK && json.Unmarshal([]byte(response), &got) == nil && json.Unmarshal([]byte(expected), &want) == nil &&
		contains(got, want)
}

// contains allows further fields in objects. A field that is wanted as null must be absent.
func contains(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		fields, ok := got.(map[string]any)
		for name, value := range want {
			ok = ok && contains(fields[name], value)
		}
		return ok
	case []any:
		list, ok := got.([]any)
		ok = ok && len(list) == len(want)
		for i, value := range want {
			ok = ok && contains(list[i], value)
		}
		return ok
	}
	return got == want
}

func kafka(t testing.TB, addrs []string, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(20*time.Millisecond))...)
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

// eventually repeats one line of a script until it holds.
func (a api) eventually(line string) {
	a.t.Helper()
	request, expected, _ := strings.Cut(expand(line), " => ")
	parts := append(strings.SplitN(request, " ", 3), "")
	real.Until(a.t, patience, line, func() bool {
		status, response, err := a.try(a.t.Context(), parts[0], parts[1], parts[2])
		return err == nil && responds(status, response, expected)
	})
}

// untilReplicas waits until _schemas has n replicas; none means that it does not exist.
func untilReplicas(t *testing.T, admin *kadm.Client, n int) {
	t.Helper()
	real.Until(t, patience, fmt.Sprint(n, " replicas"), func() bool {
		topics, err := admin.ListTopics(t.Context())
		return err == nil && len(topics["_schemas"].Partitions[0].Replicas) == n
	})
}
