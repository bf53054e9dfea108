//go:build interop

package registry

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/barnabastest"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func writeFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// schemas runs the command and checks its exit status and a part of its output.
func schemas(t *testing.T, args string, succeeds bool, expected string) {
	t.Helper()
	out, problems, err := real.Try(t, patience, exec.Command(real.Binary(t), append([]string{"schemas"}, strings.Fields(args)...)...))
	if (err == nil) != succeeds || !strings.Contains(out+problems, expected) {
		t.Fatalf("schemas %s: %v, expected %q in\n%s%s", args, err, expected, out, problems)
	}
}

func TestCommand(t *testing.T) {
	t.Parallel()
	c, a := start(t)
	first, next := writeFile(t, "a.avsc", record("R", "a")), writeFile(t, "b.avsc", record("R", "a", "total"))
	money := writeFile(t, "money.proto", `syntax = "proto3"; message Money { int64 cents = 1; }`)
	order := writeFile(t, "order.txt", `syntax = "proto3"; import "money.proto"; message Order { Money price = 1; }`)
	for _, step := range []struct {
		args     string
		succeeds bool
		expected string
	}{
		{"register --subject s --file " + first, true, "Version 1 of subject s has id 1.\n"},
		{"check --subject s --file " + first, true, "is compatible"},
		{"check --subject s --file " + next, false, "total"},
		{"check --subject s --output json --file " + next, false, `"is_compatible":false`},
		{"register --subject s --file " + next, false, "total"},
		{"--set-compatibility forward --subject s", true, "FORWARD"},
		{"register --subject s --file " + next, true, "Version 2 of subject s has id 2.\n"},
		{"register --subject :.eu:money --file " + money, true, "has id 1"},
		{"register --subject order --file " + order, false, "--type"},
		{"register --subject order --type protobuf --reference money.proto=:.eu:money:latest --file " + order, true, "has id 3"},
		{"list", true, "order\ns\n:.eu:money\n"},
		{"list --subject s", true, "VERSION  ID  TYPE\n1        1   AVRO\n2        2   AVRO\n"},
		{"describe --subject s --schema-version 1", true, record("R", "a") + "\n"},
		{"describe --id 3", true, "message Order"},
		{"describe --subject none", false, "Subject 'none' not found."},
		{"delete --subject s --schema-version 0", false, "Invalid version"},
		{"delete --subject s --permanent", false, "was not deleted first"},
		{"delete --subject s --schema-version latest", true, "Soft-deleted versions [2] of subject s."},
		{"delete --subject s", true, "[1]"},
		{"list --deleted --subject s --output json", true, `"version":2`},
		{"delete --subject s --permanent", true, "Permanently deleted versions [1 2]"},
		{"delete", false, "Name a subject."},
		{"--list --delete", false, "Choose one action"},
	} {
		schemas(t, step.args+" --bootstrap-server "+c.Addrs()[0], step.succeeds, step.expected)
	}
	schemas(t, "list --registry-url "+a.url, true, "order\n")
	schemas(t, "delete --subject order", false, "does not use the default cluster")
	schemas(t, "list --bootstrap-server "+barnabastest.Start(t).Addrs()[0], false, "schema.registry.listen")
}

//tier:release runs a cluster for a rarer case of a command
func TestConsoleWarnsOnceOfRecordsWithoutASchemaID(t *testing.T) {
	t.Parallel()
	c, a := start(t, barnabastest.WithTopic("t", 1))
	a.run(`POST /subjects/t-value/versions {"schema":<a>} => {"id":1}`)
	client := kafka(t, c.Addrs(), kgo.DefaultProduceTopic("t"))
	for _, value := range []string{"\x00\x00\x00\x00\x01\x02", "x", "y"} {
		must(t, client.ProduceSync(t.Context(), kgo.KeyStringRecord("k", value)).FirstErr())
	}
	for side, warnings := range map[string]int{"value": 1, "key": 2} {
		args := "console-consumer --topic t --partition 0 --offset earliest --max-messages 3 " +
			"--property print.key=true --property " + side + ".format=schema --bootstrap-server " + c.Addrs()[0]
		out, problems, err := real.Try(t, patience, exec.Command(real.Binary(t), strings.Fields(args)...))
		must(t, err)
		if out != "k\t{\"a\":1}\nk\tx\nk\ty\n" {
			t.Errorf("%s.format: printed %q", side, out)
		}
		if strings.Count(problems, "no schema id") != warnings || !strings.Contains(problems, "value at offset 1 of t-0") {
			t.Errorf("%s.format: want %d warnings in\n%s", side, warnings, problems)
		}
	}
}

func TestConsumeWarnsIfAnIDMayStandForAnotherSchema(t *testing.T) {
	t.Parallel()
	c, a := start(t, barnabastest.WithTopic("t", 1))
	client := kafka(t, c.Addrs(), kgo.DefaultProduceTopic("t"))
	must(t, client.ProduceSync(t.Context(), kgo.StringRecord("\x00\x00\x00\x00\x01\x2a")).FirstErr())

	add := func(subject, field string) string {
		return "POST /subjects/" + subject + `/versions {"schema":<` + field + `>} => {"id":1}` + "\n"
	}
	purge := func(subject string) string {
		return "DELETE /subjects/" + subject + " => [1]\nDELETE /subjects/" + subject + "?permanent=true => [1]\n"
	}
	for _, step := range []struct{ change, path, field, warning string }{
		{add("original-value", "age"), "", "age", ""},
		{add("shop.Person", "age") + purge("original-value"), "", "age", ""},
		{add(":.prod:t-value", "cents") + add(":.same:t-value", "cents"), "", "cents", ""},
		{add(":.dev:t-value", "size"), "", "size", "the context .prod has that id too"},
		{"", "/contexts/.prod", "cents", ""},
		{add("t-value", "age"), "", "age", "the context .dev has that id too"},
		{"", "/contexts/:.:", "age", ""},
		{purge("t-value") + purge(":.prod:t-value") + purge(":.same:t-value"), "", "size", ".prod it may have been permanently deleted"},
		{purge(":.dev:t-value"), "", "age", ".dev it may have been permanently deleted"},
		{add("people-value", "age") + purge("shop.Person"), "", "", "belongs to people-value, and not to t-value"},
		{"DELETE /contexts/.dev => nothing\nDELETE /contexts/.prod => nothing\nDELETE /contexts/.same => nothing\n", "", "", ".dev it may have been permanently deleted"},
		{"", "/contexts/:.:", "age", ""},
		{add("t-value", "age"), "", "age", ".dev it may have been permanently deleted"},
		{purge("t-value"), "", "", "belongs to people-value"},
		{add(":.x:t-value", "cents") + add(":.y:t-value", "size"), "", "cents", "the context .y has that id too"},
	} {
		a.run(step.change)
		args := []string{"consume", "t", "--bootstrap-server", c.Addrs()[0], "--property", "schema.registry.url=" + a.url + step.path}
		out, problems, err := real.Try(t, patience, exec.Command(real.Binary(t), args...))
		must(t, err)

		want := `{"` + step.field + `":21}` + "\n"
		if step.field == "" {
			want = "\x00\x00\x00\x00\x01\x2a\n" // as stored
		}
		if out != want {
			t.Errorf("%+v: printed %q, want %q", step, out, want)
		}
		if strings.Contains(problems, "Warning") != (step.warning != "") || !strings.Contains(problems, step.warning) {
			t.Errorf("%+v: standard error = %q, want the warning %q", step, problems, step.warning)
		}

		_, problems, err = real.Try(t, patience, exec.Command(real.Binary(t), append(args, "--where", "age=99")...))
		must(t, err)
		if strings.Contains(problems, "Matches may be missing") != (step.warning != "") {
			t.Errorf("%+v: standard error of a search = %q, want the warning %q", step, problems, step.warning)
		}
	}
}

//tier:release runs a cluster for a rarer case of a command
func TestCommandsRegisterLocalImportsFirst(t *testing.T) {
	t.Parallel()
	c, a := start(t)
	url := " --registry-url " + a.url
	const event = " --file testdata/protos/shop/event.proto"
	schemas(t, "check --subject events-value"+event+url, true, "The import shop/money.proto is new")
	schemas(t, "register --subject :.eu:events-value"+event+url, true, "Registered the import :.eu:shop/money.proto as version 1")
	schemas(t, "register --subject events-value"+event+url, true, "Version 1 of subject events-value has id 2.")
	schemas(t, "check --subject events-value"+event+url, true, "is compatible")
	schemas(t, "check --subject events-valeu"+event+url, true, "Did you mean events-value?")
	schemas(t, "check --subject events"+event+url, true, "Did you mean events-value?")
	schemas(t, "check --subject events-value --file unchecked.proto"+event+url, false, "--file takes one value")

	order := writeFile(t, "ORDER.PROTO", "syntax = \"proto3\";\r// a comment\rimport \"shop/money.proto\";\rmessage Order { shop.Money price = 1; }\r")
	schemas(t, "register --subject orders-value --import-path testdata/protos --file "+order+url, true, "has id 3")
	a.run(`GET /subjects/shop%2Fmoney.proto/versions/1/referencedby => [2,3]`)
	schemas(t, "register --subject s --file "+writeFile(t, "X.AVSC", "{\n\"type\" \"int\"}")+url, false, "X.AVSC: line 2")

	price := writeFile(t, "price.json", `{"$ref":"cents.json"}`)
	must(t, os.WriteFile(filepath.Join(filepath.Dir(price), "cents.json"), []byte(`{"multipleOf":0.01}`), 0o600))
	producer := exec.Command(real.Binary(t), "console-producer", "--topic", "prices", "--bootstrap-server", c.Addrs()[0],
		"--property", "value.format=schema", "--property", "value.schema.file="+price)
	producer.Stdin = strings.NewReader("19.99\n")
	real.Run(t, patience, producer)
	a.run(`GET /subjects/prices-value/versions/1 => {"references":[{"name":"cents.json","subject":"cents.json","version":1}]}`)
}
