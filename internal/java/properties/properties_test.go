package properties

import (
	"encoding/hex"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Each line of testdata/java.txt is a file in hexadecimal and what
// java.util.Properties reads from it, recorded by internal/config/testdata/Oracle.java.
func TestParseMatchesJava(t *testing.T) {
	recorded, err := os.ReadFile("testdata/java.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(recorded)) {
		input, output, _ := strings.Cut(line, "\t")
		data, err := hex.DecodeString(input)
		if err != nil {
			t.Fatal(err)
		}
		entries, malformed := Parse(Latin1(string(data)))
		last := map[string]string{}
		for _, e := range entries {
			last[e.Key] = fmt.Sprintf("%x=%x", e.Key, e.Value)
		}
		got := slices.Sorted(maps.Values(last))
		if len(malformed) > 0 {
			got = []string{"malformed"}
		}
		if want := slices.Sorted(strings.FieldsSeq(output)); !slices.Equal(got, want) {
			t.Errorf("%q: got %s, Java reads %s", data, got, want)
		}
	}
}

func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestInvisibleDifferencesDoNotChangeTheResult(t *testing.T) {
	const clean = "acks=all\nsasl.jaas.config=M required \\\nusername=\"é\" \\\n  debug=true;\nlist=a,\\\n  b\n"
	want := map[string]string{"acks": "all", "sasl.jaas.config": `M required username="é" debug=true;`, "list": "a,b"}
	for name, text := range map[string]string{
		"clean":          clean,
		"BOM":            "\ufeff" + clean,
		"CRLF":           strings.ReplaceAll(clean, "\n", "\r\n"),
		"trailing space": strings.ReplaceAll(clean, "\n", " \t\n"),
		"ISO 8859-1":     strings.ReplaceAll(clean, "é", "\xe9"),
		"no-break space": strings.Replace(clean, "acks=all", "\u200backs\u00a0=\u00a0all\u00a0", 1),
		"escaped space":  strings.Replace(clean, "all", `all\ `, 1),
	} {
		if got, err := Load(write(t, t.TempDir(), "f", text)); err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: properties = %q, %v; want %q", name, got, err, want)
		}
	}
}

func TestProviders(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "secrets", "admin=s3cret\nnested=${e:APP_A}\n")
	write(t, dir, "token", "t0ken")
	t.Setenv("APP_A", "a")
	t.Setenv("OTHER", "s3cret")
	const kafka = "org.apache.kafka.common.config.provider."
	providers := NewProviders(map[string]string{
		"config.providers":                           "f, d,e,vault,classless",
		"config.providers.f.class":                   kafka + "FileConfigProvider",
		"config.providers.f.param.allowed.paths":     dir,
		"config.providers.d.class":                   kafka + "DirectoryConfigProvider",
		"config.providers.e.class":                   kafka + "EnvVarConfigProvider",
		"config.providers.e.param.allowlist.pattern": "APP_.*",
		"config.providers.vault.class":               "com.example.Vault",
	})
	for _, c := range []struct{ value, want, failure string }{
		{value: `x="${f:DIR/secrets:admin}" ${d:DIR:token}${e:APP_A}`, want: `x="s3cret" t0kena`},
		{value: "${f:DIR/secrets:nested}", want: "${e:APP_A}"},
		{value: "${plain} $1", want: "${plain} $1"},
		{value: "${f:DIR/secrets:admin}${f:DIR/secrets:nobody}", failure: `no key "nobody"`},
		{value: "${f:DIR/missing:admin}", failure: "no such file"},
		{value: "${f:DIR/../x:admin}", failure: "allowed.paths"},
		{value: "${f:admin}", failure: "expected"},
		{value: "${d:DIR:../token}", failure: "not a file name"},
		{value: "${e:OTHER}", failure: "allowlist.pattern"},
		{value: "${e:APP_B}", failure: "not set"},
		{value: "${vault:a:b}", failure: "com.example.Vault"},
		{value: "${classless:a:b}", failure: "class is not set"},
		{value: "${typo:a:b}", failure: "does not list"},
	} {
		got, err := providers.Expand(strings.ReplaceAll(c.value, "DIR", dir))
		if text := fmt.Sprint(err); got != c.want || !strings.Contains(text, c.failure) || strings.Contains(text, "s3cret") {
			t.Errorf("Expand(%q) = %q, %v; want %q, and an error text with %q that hides the secret", c.value, got, err, c.want, c.failure)
		}
	}
	if _, err := Resolve(map[string]string{"k": "${file:a:b}"}); err == nil || !strings.Contains(err.Error(), `does not list "file"`) {
		t.Errorf(`reference to an undeclared provider: error = %v, want one that says "file" is not listed`, err)
	}
	if got, err := Resolve(map[string]string{"k": "p${a:b}"}); err != nil || got["k"] != "p${a:b}" {
		t.Errorf("literal text without providers: got %q, %v", got, err)
	}
}

func FuzzFormatRoundTrips(f *testing.F) {
	f.Add("\\#a\\ b = \\ c\\\n  \\u00e9\\n😀\nx=1, \\ \n y")
	f.Fuzz(func(t *testing.T, text string) {
		props, _ := Read(strings.NewReader(text))
		for key, value := range props {
			if again, _ := Parse(Format(key, value)); !slices.Equal(again, []Entry{{key, value, 1}}) {
				t.Errorf("%q=%q was read back as %v", key, value, again)
			}
		}
	})
}
