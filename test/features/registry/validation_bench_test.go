//go:build interop && linux

package registry

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	batches "barnabas/internal/protocol/record"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// cpuTimeOf sums the time for which a process's threads have run.
func cpuTimeOf(b *testing.B, pid int) (total time.Duration) {
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	must(b, err)
	for _, file := range files {
		var ran int64
		text, _ := os.ReadFile(file) // the thread may have ended
		fmt.Sscan(string(text), &ran)
		total += time.Duration(ran)
	}
	return total
}

// BenchmarkValidation reports a broker's CPU time for a record of ten fields, in batches of 100. Rounds alternate
// between a topic that validates and one that does not, so that both see the same load on the machine.
func BenchmarkValidation(b *testing.B) {
	var avroFields, protobufFields, properties, members []string
	avro, protobuf := "", "\x00"
	for i := range 5 {
		avroFields = append(avroFields, fmt.Sprintf(`{"name":"n%d","type":"long"},{"name":"s%[1]d","type":"string"}`, i))
		protobufFields = append(protobufFields, fmt.Sprintf("int64 n%d = %d; string s%[1]d = %[3]d;", i, 2*i+1, 2*i+2))
		properties = append(properties, fmt.Sprintf(`"n%d":{"type":"integer"},"s%[1]d":{"type":"string"}`, i))
		members = append(members, fmt.Sprintf(`"n%d":123456,"s%[1]d":"sixteen letters."`, i))
		avro += "\x80\x89\x0f\x20sixteen letters."
		protobuf += string([]byte{byte(16*i + 8), 0xc0, 0xc4, 0x07, byte(16*i + 18), 16}) + "sixteen letters."
	}
	avroSchema := `{"type":"record","name":"R","fields":[` + strings.Join(avroFields, ",") + `]}`
	jsonSchema := `{"type":"object","required":["n0"],"properties":{` + strings.Join(properties, ",") + `}`
	document := "{" + strings.Join(members, ",") + "}"
	bounded := strings.NewReplacer(`"integer"`, `"integer","minimum":0`, `"string"`, `"string","maxLength":100`)
	patterned := strings.NewReplacer(`"string"`, `"string","pattern":"^[a-z .]+$"`)
	eventSchema, event := kindsOfEvents()

	c := fixture.Start(b, 1, fixture.WithRegistry(), fixture.With("schema.validation.enable=true"))
	c.CreateTopic("unchecked", 1)
	for _, v := range []struct{ topic, level, format, schema, value string }{
		{"id", "id", "AVRO", avroSchema, "\x00\x00\x00\x00\x01" + avro},
		{"avro", "payload", "AVRO", avroSchema, "\x00\x00\x00\x00\x01" + avro},
		{"protobuf", "payload", "PROTOBUF", `syntax = "proto3"; message R {` + strings.Join(protobufFields, " ") + `}`, "\x00\x00\x00\x00\x02" + protobuf},
		{"json", "json", "JSON", jsonSchema + "}", document},
		{"json-closed", "json", "JSON", jsonSchema + `,"minProperties":1,"unevaluatedProperties":false,"not":{"required":["x"]}}`, document},
		{"json-bounded", "json", "JSON", bounded.Replace(jsonSchema) + "}", document},
		{"json-patterns", "json", "JSON", patterned.Replace(jsonSchema) + "}", document},
		{"json-events", "json", "JSON", eventSchema, event},
	} {
		c.CreateTopic(v.topic, 1, validatesValues, "schema.validation.level="+v.level)
		at(b, "http://"+c.Node(1).Registry).run(fmt.Sprintf(`POST /subjects/%s-value/versions {"schemaType":%q,"schema":%s} => {}`, v.topic, v.format, quote(v.schema)))
		b.Run(v.topic, func(b *testing.B) { compareWithUnchecked(b, c, v.topic, v.value) })
	}
}

// kindsOfEvents returns a oneOf of 50 kinds, and an event of 10 KB. The member that tells its kind comes last.
func kindsOfEvents() (schema, event string) {
	var properties, members, kinds []string
	for i := range 40 {
		properties = append(properties, fmt.Sprintf(`"url%d":{"type":["string","null"]}`, i))
		members = append(members, fmt.Sprintf(`"url%d":"https://example.org/repositories/%[1]d"`, i))
	}
	const parts = `"a":%[1]s,"b":%[1]s,"c":%[1]s,"d":%[1]s,"e":%[1]s,"f":%[1]s`
	for i := range 50 {
		declared := fmt.Sprintf(parts, `{"$ref":"#/definitions/part"}`)
		kinds = append(kinds, fmt.Sprintf(`{"required":["kind"],"properties":{%s,"kind":{"const":"k%d"}}}`, declared, i))
	}

	part := `{"additionalProperties":false,"properties":{` + strings.Join(properties, ",") + `}}`
	schema = `{"oneOf":[` + strings.Join(kinds, ",") + `],"definitions":{"part":` + part + `}}`
	return schema, "{" + fmt.Sprintf(parts, "{"+strings.Join(members, ",")+"}") + `,"kind":"k40"}`
}

func compareWithUnchecked(b *testing.B, c *fixture.Cluster, topic, value string) {
	records, requests := 100, 100
	if len(value) > 1000 {
		records, requests = 50, 10
	}

	builder := batches.NewBuilder(batches.BatchOptions{LeaderEpoch: -1})
	for range records {
		builder.Append(time.Now().UnixMilli(), nil, []byte(value))
	}
	batch, err := builder.Build()
	must(b, err)
	details, err := c.Admin().ListTopics(b.Context())
	must(b, err)
	broker := c.Client().SeedBrokers()[0]

	round := func(topic string) time.Duration {
		before := cpuTimeOf(b, c.Node(1).PID())
		for range requests {
			response, err := broker.Request(b.Context(), &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{
				{Topic: topic, TopicID: details[topic].ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}})
			must(b, err)
			if p := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 {
				b.Fatalf("producing to %s: error code = %d, want 0", topic, p.ErrorCode)
			}
		}
		return cpuTimeOf(b, c.Node(1).PID()) - before
	}

	round(topic)
	var checked, unchecked time.Duration
	for b.Loop() {
		checked += round(topic)
		unchecked += round("unchecked")
	}
	b.ReportMetric(float64(checked)/float64(b.N*requests*records), "cpu-ns/record")
	b.ReportMetric(float64(checked)/float64(unchecked), "times-unchecked")
}
