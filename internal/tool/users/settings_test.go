package users

import (
	"strings"
	"testing"

	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"
)

func TestOnlyAGeneratedPasswordIsPrinted(t *testing.T) {
	const password = "s3cret"
	for _, c := range []struct {
		line        string
		json, shown bool
	}{
		{"create app", false, true},
		{"create app", true, true},
		{"create app --password-file f", false, false},
		{"create app --password-file f", true, false},
	} {
		s := &clientSettings{User: "app", Password: password, Mechanism: "SCRAM-SHA-512"}
		if err := s.addBrokers("b:9092", map[string]string{"security.protocol": "SASL_PLAINTEXT"}); err != nil {
			t.Fatal(err)
		}
		if err := s.addRegistry(map[string]string{schema.URLProperty: "http://localhost:8081"}); err != nil {
			t.Fatal(err)
		}
		s.deriveRoles()
		args, err := Command().Parse(strings.Fields(c.line))
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		if err := s.print(&cli.Call{Args: args, Out: &out, Err: &out, JSON: c.json}, "Created."); err != nil {
			t.Fatal(err)
		}
		text := out.String()
		if strings.Contains(text, password) != c.shown || strings.Contains(text, passwordPlaceholder) == c.shown {
			t.Errorf("%+v: output = %q, want the password in place of the placeholder: %t", c, text, c.shown)
		}
	}
}

func TestNoProducerGetsAShortTimeoutWithoutIdempotence(t *testing.T) {
	s := &clientSettings{User: "app", Password: "secret", Mechanism: "SCRAM-SHA-512", dir: t.TempDir()}
	if err := s.addBrokers("b:9092", map[string]string{"security.protocol": "SASL_PLAINTEXT"}); err != nil {
		t.Fatal(err)
	}
	s.addGroup([]string{"readers"})
	s.deriveRoles()
	texts := map[string]string{}
	for _, file := range s.files() {
		texts[file.name] = file.text
	}
	for name, want := range map[string]map[string]bool{
		"java.properties":                {"request.timeout.ms=10000": true, "idempotence": false, "offset.reset": false}, // Java's default
		"java-consumer.properties":       {"request.timeout.ms=10000": true, "group.id": true, "auto.offset.reset=earliest": true},
		"librdkafka.properties":          {"timeout": false, "idempotence": false, "group.id": true, "offset.reset": false},
		"librdkafka-producer.properties": {"socket.timeout.ms=10000": true, "enable.idempotence=true": true, "group.id": false},
		"librdkafka-consumer.properties": {"socket.timeout.ms=10000": true, "idempotence": false, "group.id": true, "auto.offset.reset=earliest": true},
	} {
		for part, present := range want {
			if strings.Contains(texts[name], part) != present {
				t.Errorf("whether %s has %q should be %v:\n%s", name, part, present, texts[name])
			}
		}
	}
}

func TestAPasswordFileIsReadAsAnEditorSavedIt(t *testing.T) {
	args, err := Command().Parse(strings.Fields("create app --password-file -"))
	if err != nil {
		t.Fatal(err)
	}
	for _, saved := range []string{"pw\n", "\ufeffpw\r\n", "pw\r\n\x1a", "\xff\xfep\x00w\x00\r\x00\n\x00"} {
		u := &usersCall{Call: &cli.Call{Args: args, In: strings.NewReader(saved)}}
		if got, err := u.choosePassword(); got != "pw" || err != nil {
			t.Errorf("password in %q = %q, %v, want \"pw\"", saved, got, err)
		}
	}
}
