package jaas

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestJAAS(t *testing.T) {
	for text, want := range map[string]map[string]string{
		`PlainLoginModule required username="admin" password="a b;c=d" user_admin='x"y';`: {"username": "admin", "password": "a b;c=d", "user_admin": `x"y`},
		"\n  a.b.C \t OPTIONAL\n  k=v\n k2 = \"v2\" ;\n":                                  {"k": "v", "k2": "v2"},
		`M Sufficient a="say \"hi\" \\ \101\n";`:                                          {"a": "say \"hi\" \\ A\n"},
		`M requisite a=1 // the rest; is=comment` + "\n" + `b=/* not; */2;`:               {"a": "1", "b": "2"},
		`M required;`:                   {},
		`M required user_müller="ü";`:   {"user_müller": "ü"},
		`M required a="1" a="2";`:       {"a": "2"},
		`M required a="" ;`:             {"a": ""},
		`M required url="http://x/y?";`: {"url": "http://x/y?"},
	} {
		l, err := ParseEntry(text)
		if err != nil || !maps.Equal(l.Options, want) {
			t.Errorf("options of %s = %q, %v; want %q", text, l.Options, err, want)
		}
	}
}

func TestBadJAAS(t *testing.T) {
	for _, text := range []string{
		"", ";", "  // nothing", "M", "M;", "M perhaps a=1;", "M required a=1", "M required a;", "M required a=;", "M required a==1;", "M required =1;",
		"M required; N required;", `M required a="x"s3cret";`, `M required password="s3cret" password;`, `M required a="s3cret`,
	} {
		if l, err := ParseEntry(text); !errors.Is(err, ErrSyntax) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("ParseEntry(%q) = %+v, %v; want ErrSyntax without the secret", text, l, err)
		}
	}
}

const example = `// brokers
KafkaServer{ a.Plain required user_a="x}{" /* user_b="y" */ path="${dir}${/}k$";
	a.Scram required; };
internal.KafkaServer { M optional a=true; };
Empty {};`

func TestFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(path, []byte("\ufeff"+strings.ReplaceAll(example, "\n", "\r\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{path, "=" + path, "file:" + path, "file://" + path} {
		f, err := Load(func(key string) string { return map[string]string{FileProperty: name, "dir": "/etc"}[key] })
		if err != nil || len(f) != 3 || len(f["KafkaServer"]) != 2 {
			t.Fatalf("sections of %s = %v, %v; want 3, with 2 entries in KafkaServer", name, f, err)
		}
		if got := f["KafkaServer"][0].Options; !maps.Equal(got, map[string]string{"user_a": "x}{", "path": "/etc/k$"}) || !f["internal.KafkaServer"][0].Bool("a") {
			t.Errorf("options of KafkaServer = %q, entries of internal.KafkaServer = %v; want user_a=x}{ and path=/etc/k$, and a=true", got, f["internal.KafkaServer"])
		}
	}
}

func unset(string) string { return "" }

func TestBadFile(t *testing.T) {
	for text, want := range map[string]string{
		"A {\nM required p=\"s3cret\"\n};": "line 3: expected an option or the semicolon",
		"A { M required; }":                "semicolon after }",
		"A { M required;":                  "expected a login module",
		"A {};\nA {};":                     "line 2: the section is defined twice",
		`M required p="s3cret";`:           "section name",
		`A { M required p="${s3cret}"; };`: "not set",
	} {
		if _, err := parseFile(text, unset); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("parsing %s: error = %v, want %q without the secret", text, err, want)
		}
	}
}

func FuzzJAAS(f *testing.F) {
	f.Add(`M required a="b\101" /* c */ d='e';`)
	f.Add(example)
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`)
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = ParseEntry(text)
		_, _ = parseFile(text, unset)
		if e, err := ParseEntry(`M required p="` + quote.Replace(text) + `";`); err != nil || e.Options["p"] != text {
			t.Errorf("quoted value read as %q, %v", e.Options["p"], err)
		}
	})
}
