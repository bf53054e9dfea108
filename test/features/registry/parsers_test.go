//go:build interop

package registry

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/real"
	"barnabas/test/support/testseed"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// protoGenerator spells the values of options in the ways that protoc accepts.
type protoGenerator struct {
	*rand.Rand
	extensions bool // whether a value may name an extension or expand an Any
}

func (g protoGenerator) pick(texts ...string) string { return texts[g.IntN(len(texts))] }

func (g protoGenerator) double() string {
	return g.pick("", "-") + g.pick("90", "0.5", ".5", "5.", "1000000.0", "1e6", "2.5E+10", "1e+300", "1e-7", "123456789.25", "inf")
}

func (g protoGenerator) integer() string {
	return g.pick("", "-") + g.pick("1", "0x1e", "0X1E", "017", "9223372036854775807")
}

func (g protoGenerator) text() string {
	return g.pick(`""`, `"- 90"`, `"1e+06"`, `'a "b" = { c'`, `"x" "y"`, `"\\d+\n\001"`, `"é // ; ] >"`)
}

func (g protoGenerator) list(element func() string) string {
	var elements []string
	for range g.IntN(3) {
		elements = append(elements, element())
	}
	return "[" + strings.Join(elements, ", ") + "]"
}

func (g protoGenerator) rule(depth int) string {
	inner := func() string { return fmt.Sprintf(g.pick("{%s}", "<%s>"), g.rule(depth-1)) }
	// protobufjs has no syntax for an extension within a repeated field.
	element := func() string { return fmt.Sprintf(g.pick("{%s}", "<%s>"), protoGenerator{Rand: g.Rand}.rule(depth-1)) }
	fields := []string{"gte: " + g.double(), "count: " + g.integer(), "note: " + g.text(), "level: HIGH", "in: " + g.list(g.double)}
	if depth > 0 {
		fields = append(fields, "inner"+g.pick(": ", " ")+inner(), "all"+g.pick(": ", " ")+g.list(element))
	}
	if g.extensions && depth > 0 {
		fields = append(fields, "detail { [type.googleapis.com/PACKAGE.Rule] { count: "+g.integer()+" note: "+g.text()+" } }")
	}
	if g.extensions {
		fields = append(fields, "[PACKAGE.extra]: "+g.integer())
	}

	g.Shuffle(len(fields), func(i, j int) { fields[i], fields[j] = fields[j], fields[i] })
	return strings.Join(fields[:g.IntN(len(fields))], g.pick(", ", " ", "; ", " // why\n"))
}

func (g protoGenerator) file(pkg string) string {
	text := fmt.Sprintf(`syntax = "proto2"; package PACKAGE; import "google/protobuf/any.proto"; import "google/protobuf/descriptor.proto";
		option (file_rule) = {RULE};
		message Rule {
			optional double gte = 1; optional int64 count = 2; optional string note = 3; optional Level level = 4;
			repeated double in = 5; optional Rule inner = 6; repeated Rule all = 7;
			optional google.protobuf.Any detail = 8; extensions 100 to max;
		}
		message Place {
			option (message_rule) = {RULE};
			optional double latitude = 1 [(field_rule) = {RULE}, default = %s];
			optional string name = 2 [(field_rule).gte = %s, default = %s];
			oneof kind { option (oneof_rule) = {RULE}; int64 floor = 3 [default = %s, (field_rule).inner.(extra) = 1]; }
		}
		enum Level { option (enum_rule) = {RULE}; LOW = -1 [(enumvalue_rule) = {RULE}]; HIGH = 1; }
		service Places { option (service_rule) = {RULE}; rpc Get (Place) returns (stream Place) { option (method_rule) = {RULE}; } }
		extend Rule { optional int64 extra = 100; }`, g.double(), g.double(), g.text(), g.integer())
	for kind := range strings.FieldsSeq("File Message Field Oneof Enum EnumValue Service Method") {
		text += fmt.Sprintf("extend google.protobuf.%sOptions { optional Rule %s_rule = 5000; }", kind, strings.ToLower(kind))
		text = strings.Replace(text, "RULE", g.rule(2), 1)
	}
	return strings.ReplaceAll(text, "PACKAGE", pkg)
}

// writeTree writes files by their names below a directory, and returns their paths.
func writeTree(t *testing.T, root string, files map[string]string) (paths []string) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		path := filepath.Join(root, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(t, os.WriteFile(path, []byte(files[name]), 0o600))
		paths = append(paths, path)
	}
	return paths
}

// compile returns what protoc makes of some files, by their names.
func compile(t *testing.T, files map[string]string) map[string]*descriptorpb.FileDescriptorProto {
	root := t.TempDir()
	output := filepath.Join(root, "descriptors")
	real.Run(t, patience, real.Protoc(t, append([]string{"-I" + root, "-o" + output}, writeTree(t, root, files)...)...))

	data, err := os.ReadFile(output)
	must(t, err)
	var set descriptorpb.FileDescriptorSet
	must(t, proto.Unmarshal(data, &set))

	compiled := map[string]*descriptorpb.FileDescriptorProto{}
	for _, file := range set.File {
		// Normalizing sorts them.
		slices.SortFunc(file.Extension, func(a, b *descriptorpb.FieldDescriptorProto) int { return strings.Compare(a.GetName(), b.GetName()) })
		compiled[file.GetName()] = file
	}
	return compiled
}

// identity is what must never change about a version.
type identity struct {
	ID, Version int
	GUID        string
}

// served is a version in a response.
type served struct {
	identity
	Schema string
}

func (a api) version(method, path, body string) (v served) {
	a.t.Helper()
	status, response, err := a.try(a.t.Context(), method, path, body)
	must(a.t, err)
	if status != http.StatusOK {
		a.t.Fatalf("%s %s %s: status %d, want 200: %s", method, path, body, status, response)
	}
	must(a.t, json.Unmarshal([]byte(response), &v))
	return v
}

func (a api) registerProtobuf(subject, query, text string) served {
	a.t.Helper()
	return a.version("POST", "/subjects/"+subject+"/versions"+query, `{"schemaType":"PROTOBUF","schema":`+quote(text)+`}`)
}

// startOldRegistry starts release 0.7.0. upgrade restarts it as this one.
func startOldRegistry(t *testing.T) (a api, broker string, upgrade func()) {
	address := "127.0.0.1:" + real.FreePort(t)
	node := real.NewQuorum(t, 1, "schema.registry.listen="+address, "offsets.topic.replication.factor=1")[0]
	_, node.Binary = real.ReleaseAt(t, real.Release0_7)
	real.StartNodes(t, node)

	a = at(t, "http://"+address)
	return a, node.Addr, func() {
		node.Stop()
		a.client.CloseIdleConnections()
		node.Binary = ""
		real.StartNodes(t, node)
	}
}

//tier:release runs the parsers of several languages
func TestTheParsersOfClientsReadServedProtobuf(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	var names []string
	sources := map[string]string{}
	const count = 24
	for i := range count {
		g := protoGenerator{random, i%2 == 0}
		names = append(names, fmt.Sprintf("p%d.proto", i))
		sources[names[i]] = g.file(fmt.Sprint("p", i))
		if i%3 != 2 { // a descriptor's map is served with its entry, which protoc rejects
			sources[names[i]] += "message Tagged { map<string, Place> tags = 1; }"
		}
	}
	compiled := compile(t, sources)

	// Each file is sent as text, normalized, or as a descriptor.
	register := func(a api, i int, subject string) served {
		if i%3 == 2 {
			descriptor, err := proto.Marshal(compiled[names[i]])
			must(t, err)
			return a.registerProtobuf(subject, "", base64.StdEncoding.EncodeToString(descriptor))
		}
		return a.registerProtobuf(subject, fmt.Sprint("?normalize=", i%3 == 1), sources[names[i]])
	}

	// The earlier release stores the first half.
	a, _, upgrade := startOldRegistry(t)
	var first []served
	for i, name := range names {
		if i == count/2 {
			upgrade()
		}
		first = append(first, register(a, i, name))
	}

	texts := map[string]string{}
	for i, name := range names {
		texts[name] = a.version("GET", fmt.Sprint("/schemas/ids/", first[i].ID), "").Schema
	}
	withParams := maps.Clone(texts)
	withParams["params.proto"] = a.registerProtobuf("params", "", `syntax = "proto3"; import "confluent/meta.proto";
		message Row { int32 age = 1 [(confluent.field_meta) = { params: [{ key: "connect.type", value: "int16" }] }]; }`).Schema
	tagged, err := proto.Marshal(compiled[names[0]])
	must(t, err)
	withParams["entry.proto"] = a.registerProtobuf(":.other:entry", "", base64.StdEncoding.EncodeToString(tagged)).Schema
	parseAsClients(t, withParams)
	for name, file := range compile(t, texts) {
		if !proto.Equal(file, compiled[name]) {
			t.Errorf("protoc compiles another descriptor from\n%s\nthan from its source\n%s", texts[name], sources[name])
		}
	}

	_, copied := start(t)
	schemas(t, "copy --cutover --yes --from "+a.url+" --registry-url "+copied.url, true, "")
	for where, a := range map[string]api{"upgraded": a, "copied": copied} {
		for i, name := range names {
			for how, got := range map[string]served{
				"read":                    a.version("GET", "/subjects/"+name+"/versions/latest", ""),
				"registered again":        register(a, i, name),
				"under another subject":   register(a, i, "other-"+name),
				"registered as it was":    a.registerProtobuf(name, "", first[i].Schema),
				"registered as it now is": a.registerProtobuf(name, "", texts[name]),
			} {
				if want := (served{first[i].identity, texts[name]}); got != want {
					t.Fatalf("%s, %s and %s = %+v\nwant %+v", name, where, how, got, want)
				}
			}
		}
	}
}

func parseAsClients(t *testing.T, texts map[string]string) {
	paths := writeTree(t, t.TempDir(), texts)
	classPath, class := real.Compiled(t, real.Wire(t), "testdata/WireParse.java")
	if out := real.Run(t, patience, real.QuickJava("128m", append([]string{"-cp", classPath, class}, paths...)...)); out != "" {
		t.Errorf("Wire rejects %.5000s", out)
	}

	if out := real.Run(t, patience, real.Node(t, "testdata/protobufjs-parse.js", paths...)); out != "" {
		t.Errorf("protobufjs rejects %.5000s", out)
	}
}
