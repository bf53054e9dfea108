package restproxy

import (
	"slices"
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
)

func admitAll(int64) error { return nil }

func TestLinesAndElementsBecomeValues(t *testing.T) {
	s := splitter{admit: admitAll}
	for _, c := range []struct {
		decode decodeFunc
		body   string
		want   []string
	}{
		{s.decodeLines, "", nil},
		{s.decodeLines, "a\nb", []string{"a", "b"}},
		{s.decodeLines, "\ufeffa\r\n\r\n \t\n\n b \r\r\nc\rd\r", []string{"a", " b \r", "c\rd"}},
		{s.decodeLines, "{ not JSON\xff\x00\nnull\n", []string{"{ not JSON\xff\x00", "null"}},
		{s.decodeArray, "[]", nil},
		{s.decodeArray, "\ufeff[ null, 10.10,\n\"a, b\", {\"c\": [1, 2]} ]\r\n", []string{"null", "10.10", `"a, b"`, `{"c":[1,2]}`}},
	} {
		entries, err := c.decode([]byte(c.body))
		var got []string
		for _, e := range entries {
			got = append(got, string(e.value))
		}
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("values of %q = %q, %v, want %q", c.body, got, err, c.want)
		}
	}
}

func TestBodiesThatCannotBeSplitNameTheCause(t *testing.T) {
	plain := splitter{admit: admitAll}
	keyed := splitter{entry{key: make([]byte, 512), headers: []record.Header{{Key: "h", Value: make([]byte, 509)}}}, admitAll}
	threeHeaders := splitter{entry{headers: make([]record.Header, 3)}, admitAll}
	for _, c := range []struct {
		decode decodeFunc
		body   string
		status int
		part   string
	}{
		{plain.decodeArray, "", 400, "invalid JSON"},
		{plain.decodeArray, "{}\n{}\n", 400, "/lines"},
		{plain.decodeArray, `{"records":[]}`, 422, "not a JSON array"},
		{plain.decodeArray, "[1,\"\xff\"]", 422, "records[1]: invalid UTF-8"},
		{plain.decodeLines, strings.Repeat("x\n", maxRecords+1), 413, "100001 records"},
		{plain.decodeLines, strings.Repeat("x\n\n", maxRecords), 200, ""},
		{threeHeaders.decodeLines, strings.Repeat("x\n", maxRecords), 413, "200000 headers"},
		{keyed.decodeLines, strings.Repeat("x\n", 8192), 200, ""},
		{keyed.decodeLines, strings.Repeat("x\n", 8193), 413, "key and headers"},
		{keyed.decodeArray, "[" + strings.Repeat("1,", 8192) + "1]", 413, "key and headers"},
	} {
		got := fail(200, "")
		if _, err := c.decode([]byte(c.body)); err != nil {
			got = explain(err)
		}
		if got.status() != c.status || !strings.Contains(got.message, c.part) {
			t.Errorf("result of %.40q = %d %s, want %d with %q", c.body, got.status(), got.message, c.status, c.part)
		}
	}
}
