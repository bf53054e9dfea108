//go:build interop

// Package acl tests authorization and quotas with real brokers and clients.
package acl

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) { real.Main(m) }

const (
	deadline = 2 * time.Minute
	password = "secret"
)

// broker is a broker with an authorizer. Clients of its plaintext listener are
// super users.
type broker struct {
	addr, saslAddr string
	admin          *raw.Conn
}

func (b *broker) properties(t testing.TB, users, more []string) []string {
	b.saslAddr = "127.0.0.1:" + real.FreePort(t)
	jaas := "org.apache.kafka.common.security.plain.PlainLoginModule required"
	for _, user := range append([]string{"root"}, users...) {
		jaas += fmt.Sprintf(" user_%s=%q", user, password)
	}
	return append([]string{
		"listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://" + b.saslAddr, "sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config=" + jaas + ";",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:root; User:ANONYMOUS",
		"inter.broker.protocol.version=3.9", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"offsets.topic.replication.factor=1", "group.initial.rebalance.delay.ms=0",
	}, more...)
}

func startBarnabas(t testing.TB, id int, users []string, properties ...string) (*broker, *real.BarnabasBroker) {
	b := new(broker)
	process := real.Barnabas(t, id, b.properties(t, users, properties)...)
	b.addr, b.admin = process.Addr, raw.Dial(t, process.Addr)
	return b, process
}

func startKafka(t testing.TB, zookeeper string, users []string) *broker {
	b := new(broker)
	b.addr = real.Kafka(t, "3.9.1", 1, zookeeper, b.properties(t, users, nil)...).Addr
	b.admin = raw.Dial(t, b.addr)
	return b
}

func (b *broker) login(t testing.TB, user string) *raw.Conn {
	t.Helper()
	c := raw.Dial(t, b.saslAddr)
	raw.Do[kmsg.Response](c, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	r := raw.Do[*kmsg.SASLAuthenticateResponse](c, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + user + "\x00" + password)})
	if r.ErrorCode != 0 {
		t.Fatalf("login of %s: error code = %d, want 0", user, r.ErrorCode)
	}
	return c
}

func allow(user string, op acl.Operation, t acl.ResourceType, name string) acl.Binding {
	return acl.Binding{
		Pattern: acl.Pattern{Resource: t, Type: acl.Literal, Name: name},
		Entry:   acl.Entry{Principal: "User:" + user, Host: acl.Wildcard, Operation: op, Permission: acl.Allow},
	}
}

func (b *broker) grant(t testing.TB, bindings ...acl.Binding) {
	t.Helper()
	r := &kmsg.CreateACLsRequest{Version: 3}
	for _, binding := range bindings {
		p, e := binding.Pattern, binding.Entry
		r.Creations = append(r.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(p.Resource), ResourceName: p.Name, ResourcePatternType: kmsg.ACLResourcePatternType(p.Type),
			Principal: e.Principal, Host: e.Host, Operation: kmsg.ACLOperation(e.Operation), PermissionType: kmsg.ACLPermissionType(e.Permission),
		})
	}
	succeed(t, b.admin, r)
}

// revoke deletes every ACL of a user.
func (b *broker) revoke(t testing.TB, user string) {
	t.Helper()
	succeed(t, b.admin, request(t, kmsg.DeleteACLs, 3, `{"Filters":[{`+anyACL+`,"Principal":"User:`+user+`"}]}`))
}

const anyACL = `"ResourceType":"ANY","ResourcePatternType":"ANY","Operation":"ANY","PermissionType":"ANY"`

// request builds a request from JSON that has kmsg's field names.
func request(t testing.TB, key kmsg.Key, version int16, body string) kmsg.Request {
	t.Helper()
	r := key.Request()
	d := json.NewDecoder(strings.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(r); err != nil {
		t.Fatalf("invalid body of a %s request: %v: %s", key.Name(), err, body)
	}
	r.SetVersion(version)
	return r
}

func toJSON(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}

func succeeded(r kmsg.Response) bool {
	text := toJSON(r)
	return strings.Count(text, `"ErrorCode":`) == strings.Count(text, `"ErrorCode":0`)
}

func hasError(r kmsg.Response, code wire.Code) bool {
	return strings.Contains(toJSON(r), fmt.Sprintf(`"ErrorCode":%d,`, code))
}

// succeed sends a request whose response must have no error code.
func succeed(t testing.TB, c *raw.Conn, r kmsg.Request) kmsg.Response {
	t.Helper()
	response := raw.Do[kmsg.Response](c, r)
	if !succeeded(response) {
		t.Fatalf("%s response = %s, want no error", kmsg.NameForKey(r.Key()), toJSON(response))
	}
	return response
}

var recordTime = time.Now().UnixMilli()

// batch returns one record in the format that a Produce version takes. With a
// producer id it is transactional.
func batch(version int16, producerID int64, value []byte) []byte {
	if version < 3 {
		m := kmsg.MessageV0{Value: value}
		b := m.AppendTo(nil)
		m.MessageSize, m.CRC = int32(len(b)-12), int32(crc32.ChecksumIEEE(b[16:]))
		return m.AppendTo(nil)
	}
	r := kmsg.Record{Value: value}
	r.Length = int32(len(r.AppendTo(nil)) - 1)
	rb := kmsg.RecordBatch{Magic: 2, FirstTimestamp: recordTime, MaxTimestamp: recordTime, ProducerID: producerID, NumRecords: 1, Records: r.AppendTo(nil)}
	if producerID < 0 {
		rb.ProducerEpoch, rb.FirstSequence = -1, -1
	} else {
		rb.Attributes = 0x10
	}
	b := rb.AppendTo(nil)
	rb.Length, rb.CRC = int32(len(b)-12), int32(crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return rb.AppendTo(nil)
}

func produce(version int16, topic string, size int) *kmsg.ProduceRequest {
	return raw.ProduceRequest(version, -1, topic, 0, batch(version, -1, make([]byte, size)))
}
