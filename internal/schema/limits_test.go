package schema

import (
	"encoding/base64"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// allocates fails the test if f allocates more than some MiB in all, which also bounds its work.
func allocates(t *testing.T, what string, mib uint64, f func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	if used := (after.TotalAlloc - before.TotalAlloc) >> 20; used > mib {
		t.Errorf("%s allocates %d MiB", what, used)
	}
}

func numbered(n int, format, separator string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = fmt.Sprintf(format, i+1, i+2)
	}
	return strings.Join(parts, separator)
}

//race:off works through large inputs in one goroutine
func TestOversizedSchemasAreRejectedBeforeTheyAreBuilt(t *testing.T) {
	long := strings.Repeat("n", 900)
	nest := func(n int, open, middle, end string) string {
		return strings.Repeat(open, n) + middle + strings.Repeat(end, n)
	}
	for _, c := range [][3]string{
		{"PROTOBUF", strings.Repeat("message M{}", 350000), "more than 32 MiB"},
		{"PROTOBUF", strings.Repeat("// \n", 1e6), "more than 32 MiB"},
		{"PROTOBUF", strings.Repeat("\n", 4e6) + ";", "more than 32 MiB"},
		{"PROTOBUF", base64.StdEncoding.EncodeToString([]byte(strings.Repeat("\x22\x00", 1e6))), "more than 32 MiB"},
		{"PROTOBUF", "option (a) = " + nest(1e4, "{a:", "1", "}") + ";", "nested deeper"},
		{"PROTOBUF", nest(3, "message "+long+"{", "", "}"), "a full name is longer"},
		{"AVRO", "[" + strings.Repeat("{},", 1e6) + "{}]", "more than 32 MiB"},
		{"AVRO", doublingDefaults(40), "more than 1000000 steps"},
		{"AVRO", avroRecord("R", `{"name":"r","type":"R","default":{}}`), "expands into the enclosing record R"},
		{"AVRO", nest(2000, `{"type":"array","items":`, `"int"`, "}"), "nested deeper"},
		{"JSON", `{"title":"` + strings.Repeat("x", MaxSize) + `"}`, "exceeds 4 MiB"},
		{"JSON", nest(400, `{"properties":{"`+long+`":`, "{}", "}}"), "more than 32 MiB"},
	} {
		allocates(t, c[0]+" "+c[2], 48, func() {
			_, err := Options{Strict: true, Memory: MinMemory}.Parse(Source{Format: Format(c[0]), Text: c[1]})
			if err == nil || !strings.Contains(err.Error(), c[2]) {
				t.Errorf("parsing %.60q: error = %v, want %q", c[1], err, c[2])
			}
		})
	}
}

func TestEmptyProtobufMessagesAreCountedBeforeTheyAreDecoded(t *testing.T) {
	d := Decoder{Local: mustLoad(t, "a.proto", `syntax = "proto3"; import "google/protobuf/any.proto";
		message M { repeated N n = 1; google.protobuf.Any a = 2; } message N {}`)}
	empties := []byte(strings.Repeat("\x0a\x00", 450000))
	inAny := protowire.AppendBytes([]byte{18}, protowire.AppendBytes([]byte("\x0a\x03x/M\x12"), empties))
	for _, payload := range [][]byte{empties, inAny} {
		allocates(t, "rejecting", 1, func() {
			if got := show(d.Decode(t.Context(), payload, nil)); !strings.Contains(got, "bytes of memory") {
				t.Errorf("decoded payload = %.100s, want a rejection that names the bytes of memory", got)
			}
		})
	}
	allocates(t, "decoding", 64, func() {
		if got := d.Decode(t.Context(), empties[:2*70000], nil); got.Err != nil {
			t.Error(got.Err)
		}
	})
}
