package textfile

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var encodings = map[string]string{
	"UTF-8":            "a\n😀",
	"BOM":              bom + "a\n😀",
	"concatenated":     bom + "a\n" + bom + "😀",
	"DOS end of file":  "a\n😀\x1a",
	"UTF-16LE":         "\xff\xfea\x00\n\x00\x3d\xd8\x00\xde",
	"UTF-16BE":         "\xfe\xff\x00a\x00\n\xd8\x3d\xde\x00",
	"UTF-16LE, no BOM": "a\x00\n\x00\x3d\xd8\x00\xde",
	"UTF-16BE, no BOM": "\x00a\x00\n\xd8\x3d\xde\x00",
	"UTF-32LE":         "\xff\xfe\x00\x00a\x00\x00\x00\n\x00\x00\x00\x00\xf6\x01\x00",
}

func TestEveryEncodingDecodesToTheSameText(t *testing.T) {
	for name, data := range encodings {
		if got, err := Decode([]byte(data)); err != nil || string(got) != "a\n😀" {
			t.Errorf("%s: decoded text = %q, %v; want %q", name, got, err, "a\n😀")
		}
	}
	if got, err := Decode([]byte("\xe9t\xe9")); err != nil || string(got) != "\xe9t\xe9" {
		t.Errorf("decoded ISO 8859-1 = %q, %v; want the bytes unchanged", got, err)
	}
}

func TestCorruptTextIsRejectedWithItsLine(t *testing.T) {
	for _, data := range []string{"\xff\xfea\x00\n\x00b", "\xff\xfea\x00\n\x00\x3d\xd8b\x00", "a=1\nb\x00=\x002\x00"} {
		if _, err := Decode([]byte(data)); !errors.Is(err, ErrEncoding) || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("Decode(%q): error = %v, want ErrEncoding that names line 2", data, err)
		}
	}
}

func TestSizeIsBounded(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(path, []byte("12345"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(path, 5); err != nil {
		t.Error(err)
	}
	if _, err := Read(path, 4); !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), path) {
		t.Errorf("file above the limit: error = %v, want ErrTooLarge with its path", err)
	}
	if _, err := ReadAll(strings.NewReader("12345"), 4); !errors.Is(err, ErrTooLarge) {
		t.Errorf("stream above the limit: error = %v, want ErrTooLarge", err)
	}
}

func FuzzDecode(f *testing.F) {
	for _, data := range encodings {
		f.Add([]byte(data))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := Decode(data)
		if err == nil && (bytes.HasPrefix(got, []byte(bom)) || bytes.IndexByte(got, 0) >= 0) {
			t.Errorf("decoded text = %q, want no byte order mark and no NUL", got)
		}
	})
}
