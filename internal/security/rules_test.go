package security

import (
	"strings"
	"testing"
)

// In these tables an empty want means that the name is rejected.

func TestCertificateRules(t *testing.T) {
	const documented = "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/,\n RULE:^CN=(.*?),OU=(.*?),O=(.*?)$/$1@$2/L, DEFAULT"
	for _, c := range []struct{ rules, name, want string }{
		{documented, "CN=svc,OU=ServiceUsers,O=x", "svc"},
		{documented, "CN=Admin,OU=Ops,O=x", "admin@ops"},
		{documented, "O=x", "O=x"},
		{`RULE:CN=(\w+)/$1/`, "CN=admin,O=other", ""},
		{`RULE:CN=(?!root)(\w+)/$1_x$10\$1$7/U`, "CN=a", "A_XA0$1$7"},
		{`RULE:CN=(?!root)(\w+)/$1/`, "CN=root", ""},
		{`RULE:CN=(?<n>.+)\/(.+)/${n}\/ü/`, "CN=a/b", "a/ü"},
		{`RULE:.*/x/`, "CN=a", "xx"}, // replaceAll also matches at the end
	} {
		rules, err := parseCertificateRules(c.rules)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := rules.user(c.name); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("rules %s: user of %s = %q, %v; want %q", c.rules, c.name, got, err, c.want)
		}
	}
	for bad, want := range map[string]string{
		"default":      "expected DEFAULT or RULE",
		"RULE:a/b":     "expected DEFAULT or RULE",
		"RULE:(/b/":    "invalid regular expression",
		"DEFAULT/L":    "expected DEFAULT or RULE",
		"RULE:a/${b}/": "unknown group",
	} {
		if _, err := parseCertificateRules(bad); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("parsing the rules %s: error = %v, want %q", bad, err, want)
		}
	}
}

func TestKerberosRules(t *testing.T) {
	for _, c := range []struct{ rules, name, want string }{
		{"DEFAULT", "kafka/host@A", "kafka"},
		{"DEFAULT", "kafka@B", ""},
		{"DEFAULT", "kafka/a/b@A", ""},
		{"RULE:[1:$1@$0](.*@B)s/@.*///L,DEFAULT", "Bob@B", "bob"},
		{"RULE:[1:$1@$0](.*@B)s/@.*//,DEFAULT", "bob@BB", ""},
		{"RULE:[1:$1]/U,RULE:[2:$2-$1]s/a/x/", "aa/b@B", "b-xa"},
		{"RULE:[1:$1]s/a/x/g/U", "aab@B", "XXB"},
		{"RULE:[2:$1@$0](rm@A)s/.*/yarn/", "rm/h@A", "yarn"},
		{"RULE:[1:$1@$0],DEFAULT", "a@A", ""},
	} {
		rules, err := parseKerberosRules(strings.Split(c.rules, ","))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := rules.user(c.name, "A"); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("rules %s: user of %s = %q, %v; want %q", c.rules, c.name, got, err, c.want)
		}
	}
	for bad, want := range map[string]string{
		"default":        "expected DEFAULT or RULE",
		"RULE:[1:$2]":    "$2 is not one of",
		"RULE:[1:$]":     "$ is not one of",
		"RULE:[1:$1]([)": "invalid regular expression",
		"RULE:[1:$1]/X":  "expected DEFAULT or RULE",
	} {
		if _, err := parseKerberosRule(bad); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("parsing the rule %s: error = %v, want %q", bad, err, want)
		}
	}
}

// The expected names are those of Java's toLowerCase and toUpperCase.
func TestRulesChangeCaseAsJavaDoes(t *testing.T) {
	for _, c := range []struct{ letterCase, name, want string }{
		{"L", "İpek", "i\u0307pek"}, {"L", "Ipek", "ipek"},
		{"L", "ΟΔΟΣ", "οδος"}, {"L", "Σ", "σ"}, {"L", "ΟΔΟΣ Α", "οδος α"}, {"L", "ΟΔΟΣ1", "οδος1"},
		{"L", "ΟΔΟΣ-Α", "οδοσ-α"}, {"L", "ΟΔΟΣ.Α", "οδοσ.α"}, {"L", "ΟΔΟΣ1Α", "οδοσ1α"}, {"L", "Α1Σ", "α1ς"},
		{"U", "Strauß", "STRAUSS"}, {"U", "ﬁn", "FIN"}, {"U", "ᾳ", "ΑΙ"}, {"U", "ıé", "IÉ"},
	} {
		certificate, err := parseCertificateRules("RULE:^CN=(.*)$/$1/" + c.letterCase)
		if got, _ := certificate.user("CN=" + c.name); got != c.want {
			t.Errorf("/%s of the subject %s = %q (%v), want %q", c.letterCase, c.name, got, err, c.want)
		}
		kerberos, err := parseKerberosRules([]string{"RULE:[1:$1]/" + c.letterCase})
		if got, _ := kerberos.user(c.name+"@A", "A"); got != c.want {
			t.Errorf("/%s of the principal %s = %q (%v), want %q", c.letterCase, c.name, got, err, c.want)
		}
	}
}

func FuzzRules(f *testing.F) {
	f.Add("RULE:^CN=(.*)$/$1/L,DEFAULT", "CN=a")
	f.Add("RULE:[2:$1@$0](.*)s/@.*//g/L", "a/b@A")
	f.Fuzz(func(t *testing.T, text, name string) {
		certificate, _ := parseCertificateRules(text)
		_, _ = certificate.user(name)
		kerberos, _ := parseKerberosRules([]string{text})
		if user, _ := kerberos.user(name, "A"); strings.ContainsAny(user, "/@") {
			t.Errorf("%q is not a simple name", user)
		}
	})
}
