//go:build interop

package registry

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/barnabastest"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
)

// teamFiles has schemas in the usual layouts. BASE stands for a URL.
var teamFiles = map[string]string{
	"avro/orders/order.avsc": `{"type":"record","name":"Order","namespace":"shop","fields":[
		{"name":"lines","type":{"type":"array","items":"Line"}},{"name":"total","type":["null","common.Money"]}]}`,
	"avro/orders/order_line.avsc": `{"type":"record","name":"shop.Line","fields":[{"name":"price","type":"common.Money"}]}`,
	"avro/common/money.avsc": `{"type":"record","name":"Money","namespace":"common","fields":[
		{"name":"cents","type":"int"},{"name":"unit","type":"Currency"}]}`,
	"avro/common/enums/a.avsc": `{"type":"enum","name":"common.Currency","symbols":["EUR"]}`,
	"avro/bytes.avsc":          `"bytes"`,

	"json/orders/order.json": `{"type":"object","properties":{"count":{"$ref":"./count.json"},"id":{"$ref":"id.json"},
		"line":{"$ref":"parts/line.json"},"total":{"$ref":"../common/money.json#/definitions/money"}}}`,
	"json/orders/count.json":      `{"type":"integer"}`,
	"json/orders/id.json":         `{"type":"string"}`,
	"json/orders/parts/line.json": `{"properties":{"id":{"$ref":"id.json"},"count":{"$ref":"../count.json"}}}`,
	"json/orders/parts/id.json":   `{"type":"integer"}`,
	"json/common/money.json":      `{"definitions":{"money":{"properties":{"unit":{"$ref":"./currency.json"}}}}}`,
	"json/common/count.json":      `{"type":"null"}`,
	"json/common/currency.json":   `{"enum":["EUR"]}`,
	"json/user.json":              `{"$id":"BASE/user.json","properties":{"name":{"$ref":"BASE/name"},"unit":{"$ref":"common/currency.json"}}}`,
	"json/common/name.json":       `{"$id":"BASE/name","type":"string"}`,

	"protobuf/shop/order.proto":   `syntax = "proto3"; package shop; import "common/money.proto"; message Order { Money total = 1; }`,
	"protobuf/common/money.proto": `syntax = "proto3"; import "common/unit.proto"; message Money { Unit unit = 1; }`,
	"protobuf/common/unit.proto":  `syntax = "proto3"; message Unit { int32 code = 1; }`,
}

// team is a directory of teamFiles and a cluster.
type team struct {
	api
	t            *testing.T
	root, broker string
}

func newTeam(t *testing.T, a api, broker string) team {
	m := team{a, t, t.TempDir(), broker}
	for name := range teamFiles {
		m.edit(name, "BASE", a.url)
	}
	return m
}

// edit writes one of teamFiles with a replacement.
func (m team) edit(name, old, replacement string) {
	writeTree(m.t, m.root, map[string]string{name: strings.ReplaceAll(teamFiles[name], old, replacement)})
}

// importPath returns the top directory of a file's format.
func (m team) importPath(file string) string {
	format, _, _ := strings.Cut(file, "/")
	return filepath.Join(m.root, format)
}

func (m team) schemas(action, subject, file string, succeeds bool, expected string) {
	m.t.Helper()
	schemas(m.t, fmt.Sprintf("%s --subject %s --file %s/%s --import-path %s --registry-url %s",
		action, subject, m.root, file, m.importPath(file), m.url), succeeds, expected)
}

// command runs a binary in the team's directory.
func (m team) command(binary, args, input string) (out, problems string) {
	m.t.Helper()
	cmd := exec.Command(binary, strings.Fields(args+" --bootstrap-server "+m.broker)...)
	cmd.Dir = m.root
	cmd.Stdin = strings.NewReader(input)
	out, problems, err := real.Try(m.t, patience, cmd)
	if err != nil {
		m.t.Fatalf("command %q failed: %v\n%s%s", args, err, out, problems)
	}
	return out, problems
}

// writesNothing runs f, and requires that _schemas has not grown.
func (m team) writesNothing(f func()) {
	m.t.Helper()
	admin := kadm.NewClient(kafka(m.t, []string{m.broker}))
	end := func() int64 {
		offsets, err := admin.ListEndOffsets(m.t.Context(), "_schemas")
		must(m.t, err)
		must(m.t, offsets.Error())
		return offsets["_schemas"][0].Offset
	}

	before := end()
	f()
	if after := end(); after != before {
		m.t.Errorf("end offset of _schemas = %d, want %d", after, before)
	}
}

//tier:release runs a cluster for a rarer case of a command
func TestCheckComparesEditedImportsAndWritesNothing(t *testing.T) {
	t.Parallel()
	c, a := start(t)
	m := newTeam(t, a, c.Addrs()[0])
	a.run(`PUT /config {"compatibility":"BACKWARD_TRANSITIVE"} => {}`)

	for _, f := range []struct{ subject, file, imported, old, wider, other string }{
		{"a", "avro/orders/order.avsc", "avro/common/enums/a.avsc", `"EUR"`, `"EUR","USD"`, `"USD"`},
		{":.eu:j", "json/orders/order.json", "json/orders/parts/id.json", "integer", "number", "string"},
		{"p", "protobuf/shop/order.proto", "protobuf/common/unit.proto", "int32", "int64", "string"},
	} {
		m.writesNothing(func() { m.schemas("check", f.subject, f.file, true, "has no versions") })
		m.schemas("register", f.subject, f.file, true, "Version 1 of")

		m.writesNothing(func() {
			m.schemas("register", f.subject, f.file, true, "Version 1 of")
			m.edit(f.imported, f.old, f.other)
			m.schemas("check", f.subject, f.file, false, "\n  the new schema cannot read data of version 1")
			m.schemas("register", f.subject, f.file, false, "nothing was registered")
			m.edit(f.imported, f.old, f.wider)
			m.schemas("check", f.subject, f.file, true, "is compatible")
		})
		m.schemas("register", f.subject, f.file, true, "Version 2 of")
	}

	m.edit("avro/common/money.avsc", "Currency", "Misspelled")
	m.schemas("check --output json", "a", "avro/orders/order.avsc", false, `"is_compatible":false`)

	const decimal = `{"type":"bytes","logicalType":"decimal","precision":9,"scale":%d}`
	m.edit("avro/common/money.avsc", `"int"`, fmt.Sprintf(decimal, 2))
	m.schemas("register", ":.us:a", "avro/orders/order.avsc", true, "Version 1 of")
	m.edit("avro/common/money.avsc", `"int"`, fmt.Sprintf(decimal, 4))
	m.schemas("check", ":.us:common.Money", "avro/common/money.avsc", true, "decimal(9,4) has another scale")
	m.schemas("check", ":.us:a", "avro/orders/order.avsc", true, "decimal(9,4) has another scale")
	m.schemas("check --output json", ":.us:a", "avro/orders/order.avsc", true, `"warnings":["import`)
	m.schemas("register", ":.us:a", "avro/orders/order.avsc", true, "decimal(9,4) has another scale")

	m.edit("json/orders/parts/id.json", "number", "integer")
	m.schemas("check", ":.eu:j", "json/orders/order.json", false, "version 2 stays the latest")
	m.schemas("register", ":.eu:j", "json/orders/order.json", true, "version 2 stays the latest")

	m.edit("protobuf/common/unit.proto", "int64", "int32")
	m.schemas("check", "p", "protobuf/shop/order.proto", true, "version 2 stays the latest")
	m.schemas("register", "p", "protobuf/shop/order.proto", true, "version 2 stays the latest")

	m.edit("protobuf/shop/order.proto", "money.proto", "misspelled.proto")
	m.schemas("check", "p", "protobuf/shop/order.proto", false, "misspelled.proto: no such file")
	m.schemas("register", "p", "protobuf/shop/order.proto", false, "misspelled.proto: no such file")
}

//tier:release runs a cluster for a rarer case of a command
func TestFilesOfOneNameInNeighboringDirectoriesGetASubjectEachIfTheyConflict(t *testing.T) {
	t.Parallel()
	c, a := start(t)
	m := newTeam(t, a, c.Addrs()[0])
	m.schemas("register", "orders", "json/orders/order.json", true, "import id.json as version 1")

	writeTree(t, m.root, map[string]string{
		"json/users/user.json": `{"properties":{"id":{"$ref":"id.json"}}}`,
		"json/users/id.json":   `{"type":"boolean"}`,
	})
	m.schemas("check", "users", "json/users/user.json", true, "has no versions")
	m.schemas("register", "users", "json/users/user.json", true, "import users/id.json as version 1")
	m.writesNothing(func() {
		m.schemas("register", "users", "json/users/user.json", true, "Version 1 of")
		m.schemas("register", "orders", "json/orders/order.json", true, "Version 1 of")
		m.schemas("register", "common/money.json", "json/common/money.json", true, "Version 1 of")
		m.edit("json/orders/id.json", "string", "null")
		m.schemas("register", "orders", "json/orders/order.json", false, "nothing was registered")
	})

	m.edit("json/orders/id.json", `"string"`, `["string","null"]`)
	m.schemas("register", "orders", "json/orders/order.json", true, "import id.json as version 2")

	// ACLs name the usual subject, so a file keeps it wherever that is possible.
	writeTree(t, m.root, map[string]string{
		"json/carts/cart.json": `{"items":{"$ref":"id.json"}}`,
		"json/carts/id.json":   `{"type":["string","null","integer"]}`,
	})
	m.schemas("register", "carts", "json/carts/cart.json", true, "import id.json as version 3")
	m.edit("json/orders/id.json", `"string"`, `["string","null","array"]`)
	m.schemas("register", "orders", "json/orders/order.json", true, "import orders/id.json as version 1")

	writeTree(t, m.root, map[string]string{"json/id.json": `{}`})
	m.schemas("check", "users", "json/users/user.json", true, "the import path is searched first")
}

//tier:release runs a cluster for a rarer case of a command
func TestRecordsPassBetweenTheCommandsAndPython(t *testing.T) {
	t.Parallel()
	const order = `{"count":1,"id":"x","line":{"id":7,"count":2},"total":{"unit":"EUR"}}`
	cases := []struct{ topic, file, value string }{
		{"avro", "avro/orders/order.avsc", `{"lines":[{"price":{"cents":5,"unit":"EUR"}}],"total":null}`},
		{"avro-bytes", "avro/bytes.avsc", `"hello"`},
		{"json", "json/orders/order.json", order},
		{"json-ids", "json/user.json", `{"name":"n","unit":"EUR"}`},
		{"protobuf", "protobuf/shop/order.proto", `{"total":{"unit":{"code":3}}}`},
		// These repeat the ids above, and their imports have the same subjects but other content.
		{"protobuf-eu", "protobuf/shop/order.proto", `{"total":{"unit":{"code":3}}}`},
		{"avro-eu", "avro/orders/order.avsc", `{"lines":[],"total":{"cents":21,"unit":"CHF"}}`},
		{"json-eu", "json/orders/order.json", strings.ReplaceAll(order, "EUR", "CHF")},
	}
	var options []barnabastest.Option
	for _, c := range cases {
		options = append(options, barnabastest.WithTopic(c.topic, 1))
	}
	cluster, a := start(t, options...)
	m := newTeam(t, a, cluster.Addrs()[0])

	descriptors := filepath.Join(t.TempDir(), "descriptors")
	real.Run(t, patience, real.Protoc(t, "-I"+m.importPath("protobuf"), "--include_imports", "-o"+descriptors, "shop/order.proto"))
	args, values := []string{a.url, m.broker, descriptors}, ""
	for _, c := range cases {
		produce := "produce " + c.topic + " --property value.format=schema"
		if strings.HasSuffix(c.topic, "-eu") {
			m.edit("avro/common/enums/a.avsc", "EUR", "CHF")
			m.edit("json/common/currency.json", "EUR", "CHF")
			m.schemas("register", ":.eu:"+c.topic+"-value", c.file, true, "Version 1 of")
		} else {
			produce += " --property value.schema.file=" + c.file + " --property value.schema.import.path=" + m.importPath(c.file)
		}
		m.command(real.Binary(t), produce, c.value)
		args = append(args, c.topic)
		values += c.value + "\n"
	}
	if got := real.Run(t, 2*patience, real.Python(t, "testdata/exchange.py", args...)); got != values {
		t.Errorf("Python read\n%swant\n%s", got, values)
	}

	for subject := range strings.FieldsSeq(`:.eu:avro-eu-value :.eu:shop.Line :.eu:common.Money
		protobuf-value common%2Fmoney.proto json-value parts%2Fline.json`) {
		a.run("DELETE /subjects/" + subject + " => [1]")
	}
	for _, c := range cases {
		out, problems := m.command(real.Binary(t), "consume "+c.topic, "")
		if want := strings.Repeat(c.value+"\n", 2); out != want {
			t.Errorf("consume %s printed %q, want %q", c.topic, out, want)
		}
		fixture.Lacks(t, problems, "Warning")
	}
	out, _ := m.command(real.Binary(t),
		"console-consumer --topic avro-eu --partition 0 --offset 1 --max-messages 1 --property value.format=schema", "")
	fixture.Contains(t, out, `{"cents":21,"unit":"CHF"}`)
}

//tier:release needs release 0.7.0
func TestFilesAndRecordsOfAnEarlierReleaseAreStillFound(t *testing.T) {
	t.Parallel()
	a, broker, upgrade := startOldRegistry(t)
	_, old := real.ReleaseAt(t, real.Release0_7)
	m := newTeam(t, a, broker)
	writeTree(t, m.root, map[string]string{
		"json/orders/list.json":  `{"items":{"$ref":"./entry.json"}}`,
		"json/orders/entry.json": `{"$ref":"./count.json"}`,
		"cluster.yaml":           "schemas:\n  - subject: lists-value\n    file: json/orders/list.json\n",
	})
	const withFile = " --yes --property value.format=schema --property value.schema.file="
	m.command(old, "produce lists"+withFile+"json/orders/list.json", "[1]")
	m.command(old, "produce blobs"+withFile+"avro/bytes.avsc", `"hello"`)
	upgrade()

	m.writesNothing(func() {
		m.schemas("register", "lists-value", "json/orders/list.json", true, "Version 1 of")
		m.command(real.Binary(t), "produce lists --property auto.register.schemas=false"+withFile+"json/orders/list.json", "[2]")
		m.command(real.Binary(t), "apply cluster.yaml", "")
	})

	const prefixed = " --property value.schema.bytes=length-prefixed"
	out, problems := m.command(real.Binary(t), "consume blobs", "")
	fixture.Contains(t, out, `hello"`)
	fixture.Lacks(t, out, `"hello"`)
	fixture.Contains(t, problems, prefixed)

	m.command(real.Binary(t), "produce blobs --property value.format=schema"+prefixed, `"again"`)
	if out, _ := m.command(real.Binary(t), "consume blobs"+prefixed, ""); out != "\"hello\"\n\"again\"\n" {
		t.Errorf("with the property, consume printed %q, want hello and again", out)
	}
}
