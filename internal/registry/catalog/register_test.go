package catalog

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/internal/schema"
	"barnabas/internal/security/acl"
)

// sender makes requests, and applies their records.
type sender struct {
	t        *testing.T
	catalog  *Catalog
	access   Access
	maxBytes int64
}

// expect runs a request whose result must contain want: the JSON of its response, or its code and message.
func (s sender) expect(want string, request func(*Request) (any, error)) {
	s.t.Helper()
	q := &Request{Catalog: s.catalog, Access: s.access, MaxBytes: s.maxBytes}
	response, err := request(q)
	got := string(marshal(response))
	if err != nil {
		got = fmt.Sprint("!", err.(*Error).Code, " ", err)
	} else {
		apply(s.t, s.catalog, q.Records)
	}
	if !strings.Contains(got, want) {
		s.t.Fatalf("result of the request = %.600s, want it to contain %s", got, want)
	}
}

func registering(subject string, s Submission) func(*Request) (any, error) {
	return func(q *Request) (any, error) { return q.Register(subject, s, Rendering{}) }
}

func lookingUp(subject string, s Submission) func(*Request) (any, error) {
	return func(q *Request) (any, error) { return q.LookUp(subject, s, Live, Rendering{}) }
}

func reading(subject string, number int) func(*Request) (any, error) {
	return func(q *Request) (any, error) { return q.Version(subject, number, WithDeleted, Rendering{}) }
}

func configuring(subject, field string, value any) func(*Request) (any, error) {
	return func(q *Request) (any, error) { return q.SetConfig(subject, Config{field: marshal(value)}) }
}

func deleting(subject string, permanent bool) func(*Request) (any, error) {
	return func(q *Request) (any, error) { return q.DeleteSubject(subject, permanent) }
}

// protobuf returns a schema that imports the first version of some subjects.
func protobuf(body string, imports ...string) Submission {
	s := Submission{Format: schema.Protobuf, Text: `syntax = "proto3";`}
	for _, name := range imports {
		s.Text += fmt.Sprintf("import %q;", name)
		s.References = append(s.References, Reference{name, name, 1})
	}
	s.Text += body
	return s
}

// topicAccess allows one operation on one topic, and so Describe.
type topicAccess struct {
	op    acl.Operation
	topic string
}

func (a topicAccess) Allows(op acl.Operation, topic string) bool {
	return topic == a.topic && (op == a.op || op == acl.Describe)
}

func (topicAccess) Denied(acl.Operation, string) {}

func TestImportsOfAReadableSchemaAreReadableAndNothingElse(t *testing.T) {
	admin := sender{t: t, catalog: New()}
	unit := protobuf(`message Unit {}`)
	money := protobuf(`message Money { Unit unit = 1; }`, "unit.proto")
	laterMoney := protobuf(`message Money { Unit unit = 1; int64 cents = 2; }`, "unit.proto")
	order := protobuf(`message Order { Money price = 1; }`, "money.proto")
	admin.expect(`"id":1`, registering("unit.proto", unit))
	admin.expect(`"id":2`, registering("money.proto", money))
	admin.expect(`"id":3`, registering("money.proto", laterMoney))
	admin.expect(`"id":4`, registering("orders-value", order))
	admin.expect(`"id":5`, registering("orders-secret.proto", protobuf(`message Secret {}`)))
	byID := func(id int) func(*Request) (any, error) {
		return func(q *Request) (any, error) { return q.ByID(id, "", false, Rendering{}) }
	}
	const forbidden = "!40301"

	consumer := sender{t: t, catalog: admin.catalog, access: topicAccess{acl.Read, "orders"}}
	producer := sender{t: t, catalog: admin.catalog, access: topicAccess{acl.Write, "orders"}}
	for _, user := range []sender{consumer, producer} {
		user.expect("message Unit", reading("unit.proto", Latest))
		user.expect("message Money", reading("money.proto", 1))
		user.expect("message Unit", byID(1))
		user.expect(`"id":2`, lookingUp("money.proto", money))
		user.expect(`"id":2`, registering("money.proto", protobuf(`message Money { .Unit unit = 1; }`, "unit.proto")))
		user.expect(`"id":4`, registering("orders-value", order))
		user.expect(`["orders-value"]`, func(q *Request) (any, error) { return q.Subjects([]string{""}, Live), nil })

		user.expect(forbidden, reading("money.proto", 2))
		user.expect(forbidden, reading("money.proto", 3))
		user.expect(forbidden, reading("money.proto", Latest))
		user.expect(forbidden, reading("orders-secret.proto", 1))
		user.expect(forbidden, byID(3))
		user.expect(forbidden, lookingUp("money.proto", laterMoney))
		user.expect(forbidden, registering("money.proto", laterMoney))
		user.expect(forbidden, registering("unit.proto", protobuf(`message Unit { int32 n = 1; }`)))
		user.expect(forbidden, registering("orders-key", protobuf(`message Key {}`, "orders-secret.proto")))
		user.expect(forbidden, registering("orders-key", protobuf(`message Key {}`, "absent.proto")))
		user.expect(forbidden, deleting("unit.proto", false))
	}
	next := protobuf(`message Order { Money price = 1; string note = 2; }`, "money.proto")
	consumer.expect(forbidden, registering("orders-value", next))
	producer.expect(`"id":6`, registering("orders-value", next))
	next.References[0].Version = Latest
	producer.expect(forbidden, registering("orders-value", next))

	admin.expect("[1,2]", deleting("orders-value", false))
	consumer.expect("message Money", reading("money.proto", 1)) // records still have the id
	admin.expect("[1,2]", deleting("orders-value", true))
	consumer.expect(forbidden, reading("money.proto", 1))
}

func TestTheBudgetRejectsOnlyGrowth(t *testing.T) {
	s := sender{t: t, catalog: New(), maxBytes: 25_000}
	large := func(n int) Submission {
		return Submission{Format: schema.JSON, Text: fmt.Sprintf(`{"title":"%010000d"}`, n)}
	}
	s.expect(`"id":1`, registering("a", large(1)))
	s.expect(`"id":2`, registering("a", large(2)))
	s.expect("schema.registry.max.bytes is 25000", registering("a", large(3)))
	s.expect(`"id":2`, registering("b", large(2))) // it shares the text
	s.expect("is full", configuring("c", "defaultMetadata", Metadata{Properties: map[string]string{"p": large(0).Text}}))

	s.maxBytes = 1
	s.expect(`"id":1`, registering("a", large(1)))
	s.expect("NONE", configuring("a", "compatibility", "NONE"))
	s.expect("READWRITE", func(q *Request) (any, error) { return q.SetMode("a", readWriteMode, false) })
	for _, subject := range []string{"a", "b"} {
		s.expect("[1", deleting(subject, false))
		s.expect("[1", deleting(subject, true))
	}
	if left := s.catalog.Bytes(); left != 0 {
		t.Errorf("the empty catalog has %d bytes", left)
	}
	s.maxBytes = 25_000
	s.expect(`"id":3`, registering("a", large(3)))
}

func TestWhatThePreviousVersionHadIsTolerated(t *testing.T) {
	s := sender{t: t, catalog: New()}
	record := func(more string) Submission {
		return Submission{Text: `{"type":"record","name":"Value","namespace":"pg-prod.public.t","fields":[` +
			`{"name":"a","type":["null","long"],"default":"null"}` + more + `]}`}
	}
	s.expect(`PUT /config/t {"validateNewSchemas":false}`, registering("t", record("")))
	s.expect("false", configuring("t", validateField, false))
	s.expect(`"id":1`, registering("t", record("")))
	s.expect("true", configuring("t", validateField, true))
	s.expect(`"id":2`, registering("t", record(`,{"name":"b","type":"int","default":0}`)))
	s.expect("!42201 Invalid schema: invalid Avro schema: field pg-prod.public.t.Value.c", registering("t", record(`,{"name":"c","type":"int","default":"0"}`)))
	s.expect(`"c-d" is not a name`, registering("t", record(`,{"name":"c-d","type":"int","default":0}`)))
}

func TestOnlyWhoMayConfigureASubjectSkipsItsValidation(t *testing.T) {
	admin := sender{t: t, catalog: New()}
	producer := sender{t: t, catalog: admin.catalog, access: topicAccess{acl.Write, "orders"}}
	invalid := Submission{Text: `{"type":"fixed","name":"a-b","size":1}`, AllowInvalid: true}
	producer.expect("!42201", registering("orders-value", invalid))
	admin.expect(`"id":1`, registering("orders-value", invalid))
}

func TestTheLenientPolicyIsNamedWhereItHelps(t *testing.T) {
	s := sender{t: t, catalog: New()}
	model := func(properties string) Submission {
		return Submission{Format: schema.JSON, Text: `{"type":"object","properties":{` + properties + `}}`}
	}
	added := model(`"a":{"type":"string"},"b":{"anyOf":[{"type":"string"},{"type":"null"}],"default":null}`)
	s.expect(`"id":1`, registering("s", model(`"a":{"type":"string"}`)))
	s.expect(`PUT /config/s {"compatibilityPolicy":"LENIENT"}`, registering("s", added))
	s.expect("(TYPE_CHANGED) (compatibility BACKWARD)]", registering("s", model(`"a":{"type":"integer"}`)))
	s.expect("lenient", configuring("s", policyField, "lenient"))
	s.expect(`"id":2`, registering("s", added))
	s.expect("!409", registering("s", model(`"a":{"type":"integer"}`)))
}

// Releases up to 0.4.0 gave a file and its compiled form an id each, if a map preceded a nested message.
func TestEachStoredSpellingOfADescriptorKeepsItsID(t *testing.T) {
	const entry = `message MEntry { option map_entry = true; string key = 1; string value = 2; }`
	s := sender{t: t, catalog: New()}
	text := protobuf(`message M { map<string, string> m = 1; message N {} }`)
	compiled := protobuf(`message M { repeated M.MEntry m = 1; ` + entry + ` message N {} }`)
	s.expect(`"id":1`, registering("s", text))
	s.expect(`"id":1`, lookingUp("s", compiled))
	s.expect(`"id":2`, registering("s", compiled))
	s.expect(`"id":2`, lookingUp("s", compiled))
	s.expect(`"id":1`, lookingUp("s", text))
	s.expect(`"id":1`, lookingUp("s", protobuf(`message M { map<string, string> m = 1 [json_name = "m"]; message N {} }`)))
}

func TestCompiledFileGetsNoIDThatTakesItsMessageForASibling(t *testing.T) {
	const siblings = `message A { int32 cents = 1; } message B { int32 age = 1; }`
	text := protobuf(`message M { map<string, string> m = 1; ` + siblings + ` }`)
	compiled := protobuf(`message M { repeated M.MEntry m = 1;
		message MEntry { option map_entry = true; string key = 1; string value = 2; } ` + siblings + ` }`)
	parsed, err := schema.Parse(schema.Source{Format: schema.Protobuf, Text: compiled.Text})
	if err == nil {
		compiled.Text, err = parsed.Serialized()
	}
	if err != nil {
		t.Fatal(err)
	}
	s := sender{t: t, catalog: New()}
	for _, subject := range []string{"t-value", "M.A", "t-M.A", "M", "frozen"} {
		s.expect(`"id":1`, registering(subject, text))
	}
	s.expect(`"id":1`, lookingUp("t-value", compiled))
	s.expect(`"id":1`, lookingUp("M", compiled))
	s.expect("!40403", lookingUp("M.A", compiled))
	s.expect("!40403", lookingUp("t-M.A", compiled))

	s.expect(`"id":2`, registering("t-value", compiled))
	s.expect(`"id":2`, registering("t-value", compiled))
	s.expect(`"id":2`, lookingUp("t-value", compiled))
	s.expect(`"id":1`, lookingUp("t-value", text))

	s.expect("READONLY", func(q *Request) (any, error) { return q.SetMode("frozen", "READONLY", false) })
	s.expect(`"id":1`, registering("frozen", compiled))
}
