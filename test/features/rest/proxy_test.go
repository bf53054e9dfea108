//go:build interop

// Package rest tests the REST proxy with real brokers and real senders.
package rest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	jsonType = "application/vnd.kafka.json.v2+json"
	textType = "application/vnd.kafka.text.v2+json"
	patience = 2 * time.Minute
)

func TestMain(m *testing.M) { real.Main(m) }

var announcement = regexp.MustCompile(`The REST proxy is at (\S+)\n`)

// startProxy runs barnabas rest-proxy with a user's client properties.
func startProxy(t *testing.T, u fixture.User, flags string) (sender, *real.Process) {
	p := real.Start(t, "rest-proxy", u.Command("rest-proxy --listen 127.0.0.1:0 "+flags))
	p.UntilRunning(patience, "the proxy's address", func() bool { return announcement.MatchString(p.Output()) })
	return sender{url: announcement.FindStringSubmatch(p.Output())[1], client: &http.Client{Transport: &http.Transport{}}}, p
}

// sender posts to one proxy. Any goroutine may use it.
type sender struct {
	url, user, password string
	client              *http.Client
}

func (s sender) as(user, password string) sender {
	s.user, s.password = user, password
	return s
}

type reply struct {
	status  int // 0 if there was no response
	text    string
	header  http.Header
	Offsets []struct {
		Partition *int32
		Offset    *int64
		ErrorCode *int `json:"error_code"`
	}
}

// post sends a body, with headers as pairs of a name and a value.
func (s sender) post(path, body string, headers ...string) reply {
	return s.send(http.MethodPost, path, strings.NewReader(body), headers...)
}

func (s sender) send(method, path string, body io.Reader, headers ...string) (r reply) {
	request, err := http.NewRequest(method, s.url+path, body)
	if err != nil {
		return reply{text: err.Error()}
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	if s.user != "" {
		request.SetBasicAuth(s.user, s.password)
	}

	response, err := s.client.Do(request)
	if err != nil {
		return reply{text: err.Error()}
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && method == http.MethodPost {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		return reply{text: fmt.Sprintf("%v: %s", err, text)}
	}

	r.status, r.text, r.header = response.StatusCode, string(text), response.Header
	return r
}

func (s sender) metrics() string { return s.send(http.MethodGet, "/metrics", nil).text }

// expect ends the test unless the reply has a status and each of the parts.
func (r reply) expect(t *testing.T, status int, parts ...string) {
	t.Helper()
	if r.status != status {
		t.Fatalf("status = %d, want %d: %.1000s", r.status, status, r.text)
	}
	fixture.Contains(t, r.text, parts...)
}

type position struct {
	partition int32
	offset    int64
}

// readAll returns the records that a topic has now.
func readAll(t *testing.T, u fixture.User, topic string, partitions int32) map[position]*kgo.Record {
	t.Helper()
	var total int64
	for p := range partitions {
		u.Eventually(func() error {
			_, end, err := u.Bounds(topic, p)
			if err == nil {
				total += end
			}
			return err
		})
	}

	records := map[position]*kgo.Record{}
	if total == 0 {
		return records
	}
	consumer, ctx := u.Client(kgo.ConsumeTopics(topic)), u.Context()
	defer consumer.Close()
	for int64(len(records)) < total {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { records[position{r.Partition, r.Offset}] = r })
		if ctx.Err() != nil {
			t.Fatalf("read %d records of %s, want %d", len(records), topic, total)
		}
	}
	return records
}
