//go:build interop

package registry

import (
	"strings"
	"testing"

	"barnabas/barnabastest"
)

var scripts = map[string]string{
	"an empty registry": `
		GET / => {}
		GET /subjects => []
		GET /schemas => []
		GET /contexts => ["."]
		GET /schemas/types => ["JSON","PROTOBUF","AVRO"]
		GET /config => {"compatibilityLevel":"BACKWARD"}
		GET /mode => {"mode":"READWRITE"}
		GET /v1/metadata/version => {"version":"8.2.0","commitId":"barnabas"}
		GET /v1/metadata/id => {"scope":{"path":[]}}
		GET /schemas/ids/1 => !40403 Schema 1 not found
		GET /schemas/ids/1/versions => !40403
		GET /schemas/ids/one => !404
		GET /schemas/guids/nonsense => !40403
		GET /subjects/s/versions => !40401 Subject 's' not found.
		GET /subjects/s/versions/latest => !40401
		POST /subjects/s {"schema":<a>} => !40401
		DELETE /subjects/s => !40401
		GET /config/s => !40408
		GET /mode/s => !40409
		GET /associations/resources/-/orders?resourceType=topic => !404
		PUT /subjects => !405
		POST /compatibility/subjects/s/versions/latest {"schema":<a>} => {"is_compatible":true}
		POST /compatibility/subjects/s/versions/1 {"schema":<a>} => !40402`,

	"registration and lookup": `
		POST /subjects/s/versions {"schema":<a>} => {"id":1,"version":1}
		POST /subjects/s/versions {"schema":«{ "fields": [ {"type":{"type":"int"}, "name":"a"} ], "name":"R", "type":"record" }»} => {"id":1,"version":1}
		POST /subjects/s/versions {"schema":<a b?>,"schemaType":"AVRO","references":null,"id":-1} => {"id":2,"version":2}
		POST /subjects/a%2Fb.proto/versions/ {"schema":<a>} => {"id":1,"version":1}
		POST /subjects/text/versions {"schema":«{"type":"string"}»} => {"id":3}
		GET /subjects => ["a/b.proto","s","text"]
		GET /subjects?subjectPrefix=t => ["text"]
		GET /subjects?offset=1&limit=1 => ["s"]
		GET /subjects?offset=9 => []
		GET /subjects?limit=many => !400
		GET /subjects/s/versions => [1,2]
		GET /subjects/s/versions/1 => {"subject":"s","version":1,"id":1,"schema":<a>,"schemaType":null,"references":null}
		GET /subjects/s/versions/latest => {"version":2}
		GET /subjects/s/versions/-1/schema => {"name":"R"}
		GET /subjects/s/versions/3 => !40402 Version 3 not found.
		GET /subjects/s/versions/0 => !42202
		GET /subjects/s/versions/first => !42202
		GET /schemas/ids/3 => {"schema":«"string"»,"subject":null,"guid":"095d71cf-1255-6b9d-5e33-0ad575b3df5d"}
		GET /schemas/guids/095d71cf-1255-6b9d-5e33-0ad575b3df5d => {"schema":«"string"»}
		GET /schemas/guids/095d71cf-1255-6b9d-5e33-0ad575b3df5d/ids => [{"context":".","id":3}]
		GET /schemas/ids/3/schema => "string"
		GET /schemas/ids/1?fetchMaxId=true => {"maxId":3}
		GET /schemas/ids/1/subjects => ["a/b.proto","s"]
		GET /schemas/ids/1/versions => [{"subject":"a/b.proto","version":1},{"subject":"s","version":1}]
		GET /schemas?subjectPrefix=s => [{"id":1},{"id":2}]
		GET /schemas?latestOnly=true => [{"id":1},{"id":2},{"id":3}]
		POST /subjects/s {"schema":<a>} => {"subject":"s","version":1,"id":1,"schema":<a>}
		POST /subjects/s {"schema":<z>} => !40403
		POST /subjects/s/versions {"schema":<a b? c?>,"version":7} => !42201 next version
		POST /subjects/s/versions {"schema":<a b? c?>,"version":3} => {"id":4}`,

	"invalid requests": `
		POST /subjects/s/versions => !422
		POST /subjects/s/versions {} => !42201 Empty schema
		POST /subjects/s/versions {"schema": => !400
		POST /subjects/s/versions [] => !400
		POST /subjects/s/versions {"schema":{"type":"string"}} => !400 schema
		POST /subjects/s/versions {"schema":«{"type":"strung"}»} => !42201 strung
		POST /subjects/s/versions {"schema":«{"type":"record","name":"R","fields":[{"name":"a","type":"int","default":"x"}]}»} => !42201
		POST /subjects/s/versions {"schema":"message {","schemaType":"PROTOBUF"} => !42201
		POST /subjects/s/versions {"schema":"{","schemaType":"JSON"} => !42201
		POST /subjects/s/versions {"schema":<a>,"schemaType":"XML"} => !42201 XML
		POST /subjects/s%00/versions {"schema":<a>} => !42208
		POST /subjects/:.c:/versions {"schema":<a>} => !42208
		POST /subjects/:.__GLOBAL:s/versions {"schema":<a>} => !42208
		POST /subjects/s/versions {"schema":<a>,"ruleSet":{"domainRules":[{"name":"r","type":"CEL"}]}} => !42210
		POST /subjects/s/versions {"schema":<a>,"metadata":{"sensitive":["x"]}} => !42205
		PUT /config {"defaultRuleSet":{"domainRules":[{"name":"r"}]}} => !42210
		PUT /config {"validateFields":true} => !42205
		PUT /config {"compatibilityPolicy":"LOOSE"} => !42205 LENIENT
		PUT /config {"compatibility":"SIDEWAYS"} => !42203
		PUT /config {"normalize":"yes"} => !42203 normalize
		PUT /config {} => !42203
		PUT /mode {"mode":"WRITEONLY"} => !42204
		GET /subjects?deleted=true => []
		POST /subjects/s/versions {"schema":<a>,"ruleSet":{"domainRules":[]},"metadata":{}} => {"id":1,"ruleSet":null,"metadata":null}
		PUT /config/lax {"validateNewSchemas":false} => {"validateNewSchemas":false}
		POST /subjects/lax/versions {"schema":«{"type":"record","name":"my-db.R","fields":[{"name":"a","type":"int","default":null}]}»} => {"id":2}
		POST /subjects/lax/versions {"schema":«{"type":"record","name":"my-db.R","fields":[{"name":"b","type":"int"}]}»} => !409
		POST /subjects/lax/versions {"schema":«{"type":"strung"}»} => !42201 strung
		POST /subjects/strict/versions {"schema":«{"type":"record","name":"my-db.R","fields":[]}»} => !42201 not a name`,

	"compatibility levels": `
		POST /subjects/s/versions {"schema":<a>} => {"id":1}
		POST /subjects/s/versions {"schema":<a total>} => !409 total
		POST /subjects/s/versions {"schema":"{}","schemaType":"JSON"} => !409 schema type
		POST /compatibility/subjects/s/versions/1 {"schema":<a b>} => {"is_compatible":false,"messages":null}
		POST /compatibility/subjects/s/versions?verbose=true {"schema":<>} => {"is_compatible":true,"messages":[]}
		POST /compatibility/subjects/s/versions {"schema":"{"} => !42201
		POST /compatibility/subjects/s/versions?verbose=true {"schema":" "} => {"is_compatible":false,"messages":["Empty schema"]}
		POST /subjects/s/versions {"schema":<a b?>} => {"id":2}
		POST /compatibility/subjects/s/versions {"schema":<a b>} => {"is_compatible":true}
		PUT /config {"compatibility":"backward_transitive"} => {"compatibility":"BACKWARD_TRANSITIVE"}
		POST /subjects/s/versions {"schema":<a b>} => !409 version 1
		POST /compatibility/subjects/s/versions/latest {"schema":<a b>} => {"is_compatible":true}
		PUT /config/s {"compatibility":"FORWARD"} => {"compatibility":"FORWARD"}
		POST /subjects/s/versions {"schema":<b>} => !409 version 2 cannot read
		POST /subjects/s/versions {"schema":<a? c>} => {"id":3}
		POST /compatibility/subjects/s/versions {"schema":<c>} => {"is_compatible":true}
		PUT /config/s {"compatibility":"FORWARD_TRANSITIVE"} => {}
		POST /compatibility/subjects/s/versions {"schema":<c>} => {"is_compatible":false}
		PUT /config/s {"compatibility":"FULL"} => {}
		POST /compatibility/subjects/s/versions {"schema":<c>} => {"is_compatible":true}
		POST /compatibility/subjects/s/versions {"schema":<c d>} => {"is_compatible":false}
		POST /compatibility/subjects/s/versions {"schema":<a?>} => {"is_compatible":false}
		PUT /config/s {"compatibility":"FULL_TRANSITIVE"} => {}
		POST /compatibility/subjects/s/versions {"schema":<c>} => {"is_compatible":false}
		POST /compatibility/subjects/s/versions {"schema":<a c?>} => {"is_compatible":true}
		PUT /config/s {"compatibility":"NONE"} => {}
		POST /subjects/s/versions {"schema":"{}","schemaType":"JSON"} => {"id":4,"schemaType":"JSON"}
		PUT /config/s {"normalize":true} => {"normalize":true,"compatibility":null}
		GET /config/s => {"compatibilityLevel":"NONE","normalize":true,"subject":null}
		DELETE /config/s => {"compatibilityLevel":"NONE"}
		DELETE /config/s => !40401
		GET /config/s?defaultToGlobal=true => {"compatibilityLevel":"BACKWARD_TRANSITIVE"}
		DELETE /config => {"compatibilityLevel":"BACKWARD_TRANSITIVE"}
		GET /config => {"compatibilityLevel":"BACKWARD"}`,

	"normalization": `
		POST /subjects/n/versions?normalize=true {"schemaType":"JSON","schema":«{"type":"string","minLength":1}»} => {"id":1}
		POST /subjects/n/versions?normalize=true {"schemaType":"JSON","schema":«{"minLength":1,"type":"string"}»} => {"id":1}
		POST /subjects/n {"schemaType":"JSON","schema":«{"type":"string","minLength":1}»} => {"id":1}
		POST /subjects/n/versions {"schemaType":"JSON","schema":«{"type":"string","minLength":1}»} => {"id":2}
		PUT /config {"normalize":true} => {}
		POST /subjects/m/versions {"schemaType":"JSON","schema":«{"type":"string","minLength":1}»} => {"id":1}
		POST /subjects/p/versions {"schemaType":"PROTOBUF","schema":«syntax = "proto3"; message M { int32 b = 2; int32 a = 1; }»} => {"id":3}
		POST /subjects/p/versions {"schemaType":"PROTOBUF","schema":«syntax="proto3";message M{int32 a=1;/* c */int32 b=2;}»} => {"id":3}`,

	"deletion": `
		POST /subjects/s/versions {"schema":<a>} => {"id":1}
		POST /subjects/s/versions {"schema":<a b?>} => {"id":2}
		POST /subjects/s/versions {"schema":<a c?>} => {"id":3}
		PUT /config/s {"compatibility":"FULL"} => {}
		DELETE /subjects/s/versions/3?permanent=true => !40407
		DELETE /subjects/s?permanent=true => !40405
		DELETE /subjects/s/versions/4 => !40402
		DELETE /subjects/s/versions/latest => 3
		DELETE /subjects/s/versions/3 => !40406
		GET /subjects/s/versions => [1,2]
		GET /subjects/s/versions?deleted=true => [1,2,3]
		GET /subjects/s/versions?deletedOnly=true => [3]
		GET /subjects/s/versions/3 => !40402
		GET /subjects/s/versions/3?deleted=true => {"id":3,"deleted":true}
		GET /schemas/ids/3 => {"schema":<a c?>}
		GET /schemas/ids/3/versions => []
		POST /subjects/s {"schema":<a c?>} => !40403
		POST /subjects/s?deleted=true {"schema":<a c?>} => {"version":3}
		POST /subjects/s/versions {"schema":<a c?>} => {"id":3,"version":4}
		GET /config/s => {"compatibilityLevel":"FULL"}
		DELETE /subjects/s => [1,2,4]
		DELETE /subjects/s => !40404
		GET /config/s => !40408
		GET /subjects => []
		GET /subjects?deleted=true => ["s"]
		GET /subjects?deletedOnly=true => ["s"]
		GET /subjects/s/versions => !40401
		POST /subjects/s/versions {"schema":<z>} => {"id":4,"version":5}
		DELETE /subjects/s/versions/1?permanent=true => 1
		GET /schemas/ids/1 => !40403
		DELETE /subjects/s => [5]
		DELETE /subjects/s?permanent=true => [2,4,5]
		GET /subjects?deleted=true => []
		POST /subjects/s/versions {"schema":<y>} => {"id":5,"version":1}
		GET /subjects/s/versions => [1]`,

	"references": `
		POST /subjects/top/versions {"schema":«["R"]»,"references":[{"name":"R","subject":"r","version":1}]} => !42201 does not exist
		POST /subjects/r/versions {"schema":<a>} => {"id":1}
		POST /subjects/top/versions {"schema":«["R"]»} => !42201
		POST /subjects/top/versions {"schema":«["R"]»,"references":[{"name":"R","subject":"r","version":-1}]} => {"id":2}
		GET /schemas/ids/2 => {"schema":«["R"]»,"references":[{"name":"R","subject":"r","version":1}]}
		GET /subjects/r/versions/1/referencedby => [2]
		GET /subjects/r/versions/2/referencedby => !40402
		GET /subjects/none/versions/1/referencedby => !40401
		GET /subjects/top/versions/latest/referencedby => []
		DELETE /subjects/r => !42206
		DELETE /subjects/r/versions/1 => !42206 subject=r,version=1}
		PUT /config/r {"compatibility":"NONE"} => {}
		POST /subjects/r/versions {"schema":<a b>} => {"id":3}
		POST /subjects/top/versions {"schema":«["R"]»,"references":[{"name":"R","subject":"r","version":2}]} => !409
		DELETE /subjects/top => [1]
		GET /subjects/r/versions/1/referencedby => []
		DELETE /subjects/r => [1,2]
		POST /subjects/new/versions {"schema":«["R"]»,"references":[{"name":"R","subject":"r","version":1}]} => !42201
		DELETE /subjects/r?permanent=true => !42206
		DELETE /subjects/top?permanent=true => [1]
		DELETE /subjects/r?permanent=true => [1,2]`,

	"modes": `
		POST /subjects/s/versions {"schema":<a>} => {"id":1}
		POST /subjects/s/versions {"schema":<a b?>,"id":9} => !42205 import mode
		POST /subjects/s/versions {"schema":<a>,"id":9} => !42205 import mode
		POST /subjects/s/versions {"schema":<a>,"id":1,"version":1} => {"id":1,"version":1}
		PUT /mode {"mode":"readonly"} => {"mode":"READONLY"}
		POST /subjects/s/versions {"schema":<a b?>} => !42205 read-only
		POST /subjects/s/versions {"schema":<a>} => {"id":1,"version":1}
		POST /subjects/t/versions {"schema":<a>} => !42205 read-only
		DELETE /subjects/s => !42205
		PUT /config/s {"compatibility":"NONE"} => !42205
		PUT /mode/s {"mode":"READWRITE"} => {"mode":"READWRITE"}
		POST /subjects/s/versions {"schema":<a b?>} => {"id":2}
		PUT /mode {"mode":"READONLY_OVERRIDE"} => {}
		DELETE /subjects/s => !42205
		PUT /mode {"mode":"IMPORT"} => !42205 existing subjects
		PUT /mode?force=true {"mode":"IMPORT"} => {"mode":"IMPORT"}
		DELETE /mode/s => {"mode":"READWRITE"}
		GET /mode/s?defaultToGlobal=true => {"mode":"IMPORT"}
		POST /subjects/s/versions {"schema":<z>} => !42205 read-write
		POST /subjects/s/versions {"schema":<a>} => {"id":1,"version":1}
		POST /subjects/s/versions {"schema":<z>,"id":1} => !42205 Overwrite
		POST /subjects/s/versions {"schema":<z>,"id":50,"version":2} => !42205 exists with id 2
		POST /subjects/s/versions {"schema":<z>,"id":50,"version":7} => {"id":50,"version":7}
		POST /subjects/s/versions {"schema":<z>,"id":50,"version":7} => {"id":50,"version":7}
		POST /subjects/s/versions {"schema":<y>,"id":20,"version":5} => {"id":20}
		POST /subjects/t/versions {"schema":<z>,"id":50} => {"id":50,"version":1}
		GET /subjects/s/versions => [1,2,5,7]
		DELETE /mode => {"mode":"IMPORT"}
		POST /subjects/s/versions {"schema":<z b?>} => {"id":51,"version":8}`,

	"contexts": `
		POST /subjects/s/versions {"schema":<a>} => {"id":1}
		POST /subjects/:.eu:s/versions {"schema":<b>} => {"id":1}
		POST /contexts/.eu/subjects/only/versions {"schema":«["R"]»,"references":[{"name":"R","subject":"s","version":1}]} => {"id":2}
		POST /subjects/:.:t/versions {"schema":<c>} => {"id":2}
		GET /contexts => [".",".eu"]
		GET /subjects => ["s","t",":.eu:only",":.eu:s"]
		GET /subjects?subjectPrefix=:.eu: => [":.eu:only",":.eu:s"]
		GET /subjects?subjectPrefix=:*:s => ["s",":.eu:s"]
		GET /contexts/./subjects => ["s","t"]
		GET /contexts/eu/schemas => [{"id":2},{"id":1}]
		GET /schemas/ids/1 => {"schema":<a>}
		GET /schemas/ids/1?subject=:.eu: => {"schema":<b>}
		GET /contexts/.eu/schemas/ids/1?subject=s => {"schema":<b>}
		GET /schemas/ids/2?subject=only => {"schema":«["R"]»}
		GET /schemas/ids/2?subject=unknown => {"schema":<c>}
		GET /schemas/ids/1?subject=:.us: => !40403
		GET /subjects/only/versions/1?referenceFormat=qualified => {"subject":":.eu:only","references":[{"subject":":.eu:s"}]}
		DELETE /subjects/only => !40401
		GET /subjects/:.eu:s/versions/1/referencedby => [2]
		GET /subjects/s/versions/1/referencedby => []
		PUT /contexts/.eu/config {"compatibility":"NONE"} => {}
		GET /config/:.eu:s?defaultToGlobal=true => {"compatibilityLevel":"NONE"}
		GET /config => {"compatibilityLevel":"BACKWARD"}
		PUT /config/:.__GLOBAL: {"compatibility":"FULL"} => {}
		GET /config/s?defaultToGlobal=true => {"compatibilityLevel":"FULL"}
		DELETE /contexts/.eu => !42211
		DELETE /contexts/.eu/subjects/only => [1]
		DELETE /contexts/.eu/subjects/only?permanent=true => [1]
		DELETE /subjects/:.eu:s => [1]
		DELETE /subjects/:.eu:s?permanent=true => [1]
		DELETE /contexts/.eu => nothing
		GET /contexts => ["."]
		POST /subjects/:.eu:s/versions {"schema":<d>} => {"id":3}`,

	"metadata, groups and aliases": `
		PUT /config/s {"compatibilityGroup":"major","defaultMetadata":{"properties":{"team":"a"}}} => {"compatibilityGroup":"major"}
		POST /subjects/s/versions {"schema":<a>,"metadata":{"properties":{"major":"1"}}} => {"id":1,"metadata":{"properties":{"major":"1","team":"a"}}}
		POST /subjects/s/versions {"schema":<a>} => {"id":1}
		POST /subjects/s/versions {"schema":<b>} => !409
		POST /subjects/s/versions {"schema":<b>,"metadata":{"properties":{"major":"2"}}} => {"id":2}
		POST /subjects/s/versions {"schema":<b c?>} => {"id":3,"metadata":{"properties":{"major":"2"}}}
		GET /subjects/s/metadata?key=major&value=1 => {"version":1}
		GET /subjects/s/metadata?key=major&value=3 => !40403
		PUT /config/other {"alias":"s"} => {"alias":"s"}
		GET /subjects/other/versions/latest => {"subject":"s","version":3}
		POST /subjects/s/versions {"metadata":{"properties":{"major":"2","owner":"b"}}} => {"version":4,"schema":<b c?>}
		POST /subjects/s/versions {"metadata":{"properties":{"major":"2","owner":"b"}}} => {"version":4}
		POST /subjects/s/versions {} => !42201 Empty schema
		POST /subjects/new/versions {"metadata":{"properties":{"owner":"b"}}} => !42201 Empty schema`,
}

// Each line goes to another broker, which must know of all earlier changes.
func TestAPI(t *testing.T) {
	t.Parallel()
	for name, script := range scripts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, first := start(t, barnabastest.WithBrokers(2))
			brokers, next := []api{first, at(t, c.SchemaRegistryURLs()[1])}, 0
			for line := range strings.Lines(script) {
				if strings.Contains(line, "GET /schemas/ids") { // may be stale on a broker that has not written
					brokers[next].run("GET /subjects?subjectPrefix=none => []")
				}
				brokers[next].run(line)
				next = 1 - next
			}
		})
	}
}

func TestMediaTypesAndSizes(t *testing.T) {
	t.Parallel()
	_, a := start(t)
	a.with("Accept", "text/html").run(`GET /subjects => !406`)
	a.with("Accept", "*/json").run(`GET / => {}`)
	a.with("Accept", "text/html, application/json; q=0.5").run(`GET /subjects => []`)
	a.with("Content-Type", "text/plain").run(`POST /subjects/s/versions {"schema":<a>} => !415`)
	a.with("Content-Type", "application/json; charset=utf-8").run(`POST /subjects/s/versions {"schema":<a>} => {"id":1}`)
	documented := func(size int) string {
		return `{"schemaType":"JSON","schema":` + quote(`{"description":"`+strings.Repeat("X", size)+`"}`) + `}`
	}
	for size, expected := range map[int]string{900_000: `{"id":2}`, 1_100_000: "!42209 max.message.bytes"} {
		status, response, err := a.try(t.Context(), "POST", "/subjects/large/versions", documented(size))
		if err != nil || !responds(status, response, expected) {
			t.Errorf("response to a schema of %d bytes = %d %.200s, %v; want %s", size, status, response, err, expected)
		}
	}
	a.run(`POST /subjects/s/versions {"schema":<a>,"references":[` + strings.Repeat("{},", 60_000) + `{}]} => !413`)
}

func TestTheBudgetIsThatOfTheProperty(t *testing.T) {
	t.Parallel()
	_, a := start(t, properties("schema.registry.max.bytes=1000")...)
	a.run(`
		POST /subjects/s/versions {"schema":<a>} => {"id":1}
		POST /subjects/s/versions {"schema":<a b?>} => !42205 schema.registry.max.bytes is 1000
		POST /subjects/s/versions {"schema":<a>} => {"id":1}`)
}
