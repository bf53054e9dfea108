package jackson

import (
	"bytes"
	"encoding/json"
	"errors"
	"testing"
)

func TestStringsAreQuotedAsByJackson(t *testing.T) {
	const text, want = "a\"\\/\b\f\n\r\t\x00\x1f\x7f<é\u2028", `"a\"\\/\b\f\n\r\t\u0000\u001F` + "\x7f<é\u2028\""
	if got := string(AppendQuote(nil, text)); got != want {
		t.Errorf("quoted text = %q, want %q", got, want)
	}
}

func TestHalfASurrogatePairIsReplacedAndReported(t *testing.T) {
	got, err := Unquote(NewDecoder([]byte(`"a\ud83d\u0062"`)).Value())
	if string(got) != "a\ufffdb" || !errors.Is(err, ErrSurrogate) {
		t.Errorf("content = %q, %v, want %q and ErrSurrogate", got, err, "a\ufffdb")
	}
}

func TestATrailingCommaIsNamed(t *testing.T) {
	d := NewDecoder([]byte("[1,\n]"))
	walk(d)
	if err, want := d.End(), "a comma precedes the closing bracket, at byte 2"; err == nil || err.Error() != want {
		t.Errorf("error = %v, want %q", err, want)
	}
}

func walk(d *Decoder) {
	if kind := d.Peek(); kind != '[' && kind != '{' {
		d.Value()
		return
	}
	for d.Skip(); d.More(); {
		walk(d)
	}
}

func FuzzDecoderAgreesWithEncodingJSON(f *testing.F) {
	for _, seed := range []string{`{"a":[-0.10e+5, true,null,"x\n\u00e9 \"",{},[]],"a":"\ud83d"}`, " 1\r\n", "", "-", `"\u12`, "[1,]", "{1:2}", "[}", "1 2"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var want bytes.Buffer
		wantErr := json.Compact(&want, text)

		d := NewDecoder(text)
		walk(d)
		if err := d.End(); (err == nil) != (wantErr == nil) || err != nil && err.Offset > len(text) {
			t.Fatalf("error for %q = %v, want %v", text, err, wantErr)
		}
		if got := Compact(NewDecoder(text).Value()); wantErr == nil && !bytes.Equal(got, want.Bytes()) {
			t.Fatalf("compact %q = %q, want %q", text, got, want.Bytes())
		}
	})
}
