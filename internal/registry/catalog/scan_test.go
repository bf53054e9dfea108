package catalog

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"testing"
)

// variants returns a text with each byte removed, replaced, or preceded by something that JSON treats specially.
func variants(text string) [][]byte {
	all, original := [][]byte{[]byte(text)}, []byte(text)
	for i := range original {
		for _, other := range []string{"", `"`, `\`, `\u00e9`, `\b`, "é", "\u2028", "\xff", "\n", "{", "}", ",", "0", "+"} {
			all = append(all, slices.Concat(original[:i], []byte(other), original[i:]),
				slices.Concat(original[:i], []byte(other), original[i+1:]))
		}
	}
	return all
}

func TestScannedKeysEncodeToTheSameBytes(t *testing.T) {
	for i, text := range variants(`{"keytype":"SCHEMA","subject":"a<b","version":12,"magic":1}`) {
		if k, ok := scanSchemaKey(text); (ok || i == 0) && !bytes.Equal(k.encode(), text) {
			t.Errorf("scanSchemaKey(%s) = %+v, want a key that encodes to the same bytes", text, k)
		}
	}
}

func TestCuttingTheSchemaTextChangesNoValue(t *testing.T) {
	for value, cut := range map[string]bool{
		`{"id":1,"schema":"{\"a\\\/\":\r\n\t1}","deleted":true}`:                true,
		`{"id":1,"metadata":{"properties":{"a":"","schema":"b"}},"schema":"c"}`: false,
	} {
		if text, _ := cutSchemaText([]byte(value)); (text != "") != cut {
			t.Errorf("schema text split from %s = %q, want some: %t", value, text, cut)
		}
		for _, variant := range variants(value) {
			var got, want schemaValue
			text, rest := cutSchemaText(variant)
			got.Text = text
			err, wantErr := json.Unmarshal(rest, &got), json.Unmarshal(variant, &want)
			if (err == nil) != (wantErr == nil) || (err == nil && !reflect.DeepEqual(got, want)) {
				t.Errorf("%s decoded with the schema text split off = %+v, %v; want %+v, %v", variant, got, err, want, wantErr)
			}
		}
	}
}
