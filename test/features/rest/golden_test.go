//go:build interop

package rest

import (
	"bytes"
	"compress/gzip"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

// goldenCase is a line of testdata/strimzi-1.1.0.jsonl.
type goldenCase struct {
	Name  string
	Topic *struct {
		Partitions    int32
		CleanupPolicy string `json:"cleanup.policy"`
	}
	Request struct {
		Path, Body string
		Headers    map[string]string
		Padding    int `json:"replace_X_with_this_many_x"`
	}
	Records []goldenRecord
}

type goldenRecord struct {
	Partition  int32
	Offset     int64
	Key, Value goldenBytes
	Headers    [][2]string
	Timestamp  int64
}

type goldenBytes []byte

func (b *goldenBytes) UnmarshalJSON(text []byte) error {
	var value any
	err := json.Unmarshal(text, &value)
	switch value := value.(type) {
	case string:
		*b = []byte(value)
	case map[string]any:
		*b, err = hex.DecodeString(value["hex"].(string))
	}
	return err
}

func (b goldenBytes) String() string {
	if b == nil {
		return "null"
	}
	return fmt.Sprintf("%q", []byte(b))
}

// differences has what we store in the cases that differ from the bridge on purpose.
var differences = map[string][]goldenRecord{
	"number as key and value": {{Partition: 3, Key: []byte(`7`), Value: []byte(`1`)}},
	"null key":                {{Value: []byte(`{"a":1}`)}},
	"no value":                {{Partition: 2, Key: []byte(`"k"`)}},
	"charset parameter":       {{Value: []byte(`{"a":1}`)}},
	"v1 media type":           {{Value: []byte(`{"a":1}`)}},
	"gzip":                    {{Value: []byte(`{"a":1}`)}},
	"null value":              {{Partition: 2, Key: []byte(`"k"`)}},
	"escapes and spaces":      {{Partition: 2, Key: []byte(`"é"`), Value: []byte(`{"b":"\u00e9<\/>😀","a":1}`)}},
	"object in binary":        nil,
	"numbers": {{Value: []byte(
		`{"i":9007199254740993,"big":123456789012345678901234567890,"d":0.1234567890123456789012,"money":10.10,"e":1e3,"m":12345678.9}`)}},
}

// rejections has the status and a part of the message of each case that does not get 200.
var rejections = map[string]struct {
	status int
	text   string
}{
	"invalid base64 after a valid record": {422, "records[1]: value: illegal base64"},
	"object in binary":                    {422, "records[0]: value: expected a string"},
	"unknown partition":                   {404, "no partition 99"},
	"unknown topic":                       {404, "To create it: barnabas topics create"},
	"unknown field":                       {422, `records[0]: unknown field \"vaule\"`},
	"truncated JSON":                      {400, "records[1]: invalid JSON"},
	"webhook body":                        {422, "/raw"},
	"application/json":                    {415, "/raw"},
	"avro":                                {415, "not supported"},
	"one record too large":                {413, "records[1]: its batch of"},
	"no key in a compacted topic":         {422, "records[0]: INVALID_RECORD"},
	"body of 11 MB":                       {413, "larger than 8 MiB"},
}

func TestGoldenRequestsStoreWhatTheBridgeStores(t *testing.T) {
	t.Parallel()
	runGoldenCases(t, fixture.Single(t))
}

//tier:release starts a JVM, and the proxy's requests are the same as to Barnabas
func TestGoldenRequestsWithApacheKafka(t *testing.T) {
	t.Parallel()
	runGoldenCases(t, fixture.SharedKafka(t, "3.9.1"))
}

func runGoldenCases(t *testing.T, cluster *fixture.Cluster) {
	proxy, _ := startProxy(t, cluster.User, "")
	lines, err := os.ReadFile("testdata/strimzi-1.1.0.jsonl")
	fixture.Check(t, err)

	// The JVM's broker outlives a test that is repeated.
	prefix := "golden" + proxy.url[strings.LastIndex(proxy.url, ":")+1:]
	for i, line := range slices.Collect(bytes.Lines(lines)) {
		var c goldenCase
		fixture.Check(t, json.Unmarshal(line, &c))
		t.Run(c.Name, func(t *testing.T) { c.run(t, cluster.In(t), proxy, fmt.Sprintf("%s-%d", prefix, i)) })
	}
	fixture.Lacks(t, cluster.Run("topics list"), prefix+"-18")
}

func (c *goldenCase) run(t *testing.T, u fixture.User, proxy sender, topic string) {
	switch {
	case c.Topic != nil && c.Topic.CleanupPolicy != "":
		u.CreateTopic(topic, c.Topic.Partitions, "cleanup.policy="+c.Topic.CleanupPolicy)
	case c.Topic != nil:
		u.CreateTopic(topic, c.Topic.Partitions)
	}

	reply := c.post(t, proxy, topic)
	if rejection, ok := rejections[c.Name]; ok {
		reply.expect(t, rejection.status, rejection.text)
	} else {
		reply.expect(t, 200, `"key_schema_id":null`)
	}
	if c.Topic == nil {
		return
	}

	want, differs := differences[c.Name]
	if !differs {
		want = c.Records
	}
	stored := readAll(t, u, topic, c.Topic.Partitions)
	c.compare(t, stored, want)

	acknowledged := 0
	for i, o := range reply.Offsets {
		if o.ErrorCode != nil {
			continue
		}
		acknowledged++
		if stored[position{*o.Partition, *o.Offset}] == nil {
			t.Errorf("offsets[%d] names partition %d and offset %d, where there is no record", i, *o.Partition, *o.Offset)
		}
	}
	if acknowledged != len(stored) {
		t.Errorf("the response has %d offsets, want one for each of the %d stored records", acknowledged, len(stored))
	}
}

func (c *goldenCase) post(t *testing.T, proxy sender, topic string) reply {
	body := c.Request.Body
	if c.Request.Padding > 0 {
		body = strings.Replace(body, "X", strings.Repeat("x", c.Request.Padding), 1)
	}
	if c.Request.Headers["Content-Encoding"] == "gzip" {
		body = compress(t, body)
	}

	var headers []string
	for name, value := range c.Request.Headers {
		headers = append(headers, name, value)
	}
	return proxy.post(strings.Replace(c.Request.Path, "TOPIC", topic, 1), body, headers...)
}

func compress(t *testing.T, text string) string {
	var out strings.Builder
	w := gzip.NewWriter(&out)
	_, err := w.Write([]byte(text))
	fixture.Check(t, err)
	fixture.Check(t, w.Close())
	return out.String()
}

func (c *goldenCase) compare(t *testing.T, stored map[position]*kgo.Record, want []goldenRecord) {
	namesPartition := strings.Contains(c.Request.Path+c.Request.Body, "partition")
	describe := func(r goldenRecord) string {
		if r.Key == nil && !namesPartition {
			r.Partition = -1
		}
		if !strings.Contains(c.Request.Body, "timestamp") {
			r.Timestamp = 0
		}
		return fmt.Sprintf("%+v", r)
	}

	var got, wanted []string
	for _, r := range stored {
		g := goldenRecord{Partition: r.Partition, Offset: r.Offset, Key: r.Key, Value: r.Value, Timestamp: r.Timestamp.UnixMilli()}
		for _, h := range r.Headers {
			g.Headers = append(g.Headers, [2]string{h.Key, string(h.Value)})
		}
		got = append(got, describe(g))
	}
	for _, r := range want {
		wanted = append(wanted, describe(r))
	}

	slices.Sort(got)
	slices.Sort(wanted)
	if !slices.Equal(got, wanted) {
		t.Errorf("stored records = %s, want %s", got, wanted)
	}
}
