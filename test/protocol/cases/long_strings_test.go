//go:build interop

package cases

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// longestString is Kafka's limit. The test does not take it from package wire, which it checks.
const longestString = 32767

// stringCase is a request with one of its strings singled out.
type stringCase struct {
	name    string
	request kmsg.Request
	field   reflect.Value
}

// plausible has values, by field name, with which most requests get past their handler's first checks.
var plausible = map[string]any{
	"Topic": "t", "ResourceName": "t", "Principal": "User:u", "Host": "*", "Type": "client-id", "Key": "producer_byte_rate",
	"ProtocolType": "consumer", "ServerAssignor": "uniform", "SubscribedTopicRegex": "t", "Mechanism": 1, "Iterations": 4096,
	"ResourceType": 2, "ResourcePatternType": 3, "Operation": 3, "PermissionType": 3, "Acks": 1, "Value": 1000,
	"NumPartitions": 1, "ReplicationFactor": 1, "Generation": -1, "TimeoutMillis": 1000, "MaxWaitMillis": 0,
	"SessionTimeoutMillis": 6000, "RebalanceTimeoutMillis": 100, "TransactionTimeoutMillis": 60_000,
}

// fillRequest gives each list one element, and calls found for each string.
func fillRequest(v reflect.Value, name, path, unique string, found func(path string, field reflect.Value)) {
	value, isKnown := plausible[name]
	switch {
	case v.Type() == reflect.TypeFor[kmsg.Tags]() || v.Type() == reflect.TypeFor[[]byte]() || name == "Version":
	case v.Kind() == reflect.Struct:
		if message, ok := v.Addr().Interface().(interface{ Default() }); ok {
			message.Default()
		}
		for field, inner := range v.Fields() {
			fillRequest(inner, field.Name, path+"."+field.Name, unique, found)
		}
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillRequest(v.Elem(), name, path, unique, found)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillRequest(v.Index(0), name, path, unique, found)
	case v.Kind() == reflect.String:
		v.SetString(unique)
		if text, ok := value.(string); ok {
			v.SetString(text)
		}
		found(path, v)
	case isKnown && (v.CanInt() || v.CanFloat()):
		if number, ok := value.(int); ok {
			v.Set(reflect.ValueOf(number).Convert(v.Type()))
		}
	}
}

// stringCases returns each string of each API that a broker serves: at its newest version, and at the
// last one before the flexible encoding.
func stringCases(t *testing.T, addr string) (cases []stringCase) {
	for _, api := range raw.Ask[*kmsg.ApiVersionsResponse](t, addr, kmsg.NewPtrApiVersionsRequest()).ApiKeys {
		versions := []int16{min(api.MaxVersion, kmsg.RequestForKey(api.ApiKey).MaxVersion())}
		if first, ok := wire.FirstFlexible(api.ApiKey); ok && first > api.MinVersion && first <= versions[0] {
			versions = append(versions, first-1)
		}

		for _, version := range versions {
			// Each case has a request of its own, so that no two share a group or a transactional id.
			for i := 0; ; i++ {
				r := kmsg.RequestForKey(api.ApiKey)
				var all []stringCase
				fillRequest(reflect.ValueOf(r).Elem(), "", "", fmt.Sprint("s", len(cases)), func(path string, field reflect.Value) {
					all = append(all, stringCase{fmt.Sprintf("%s v%d%s", kmsg.NameForKey(api.ApiKey), version, path), r, field})
				})
				if i == len(all) {
					break
				}
				if r.SetVersion(version); len(all[i].frame("xx")) > len(all[i].frame("x")) { // or the version lacks it
					cases = append(cases, all[i])
				}
			}
		}
	}
	return cases
}

func (c stringCase) frame(text string) []byte {
	defer c.field.SetString(c.field.String())
	c.field.SetString(text)
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("long")).AppendRequest(nil, c.request, 1)
}

// overlongFrame has one byte more than kmsg encodes. The lengths to raise are those that the last byte
// has raised: the string's own, and that of a tagged field around it.
func (c stringCase) overlongFrame() []byte {
	text := strings.Repeat("y", longestString)
	shorter, frame := c.frame(text[1:]), c.frame(text)
	start := bytes.Index(frame, []byte(text))
	for i := 4; i < start; i++ {
		if frame[i] != shorter[i] {
			length, _ := binary.Uvarint(frame[i:])
			i += binary.PutUvarint(frame[i:], length+1) - 1
		}
	}

	frame = bytes.Join([][]byte{frame[:start], frame[start:]}, []byte("y"))
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	return frame
}

// exchange sends a frame on a connection of its own, and returns the response's body.
func (c stringCase) exchange(t *testing.T, addr string, frame []byte) ([]byte, error) {
	conn := raw.Dial(t, addr)
	defer conn.Close()
	conn.Send(frame)
	response, err := conn.Frame(time.Minute)
	if err != nil {
		return nil, err
	}
	if c.request.IsFlexible() && c.request.Key() != int16(kmsg.ApiVersions) {
		return response[5:], nil
	}
	return response[4:], nil
}

func expectOverlongStringsToClose(t *testing.T, addr string, cases []stringCase) {
	for _, c := range cases {
		if !c.request.IsFlexible() {
			continue // its lengths cannot describe more
		}
		if _, err := c.exchange(t, addr, c.overlongFrame()); !errors.Is(err, raw.ErrClosed) {
			t.Errorf("%s with %d bytes: error = %v, want a closed connection", c.name, longestString+1, err)
		}
	}
}

func TestEachStringOfEachAPIAtAndAboveTheLimit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	broker := fixture.StartOn(t, fixture.Embedded, 1, fixture.InDir(dir), fixture.WithoutFsync, fixture.With(
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS", "offset.metadata.max.bytes=100000",
		"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"share.coordinator.state.topic.num.partitions=1", "auto.create.topics.enable=false"))
	addr := broker.Seeds()[0]
	broker.CreateTopic("t", 1)
	raw.Coordinated(t, addr, "g")
	raw.TransactionsCoordinated(t, addr, "x")

	cases := stringCases(t, addr)
	if len(cases) < 200 {
		t.Fatalf("cases = %d, want at least 200", len(cases))
	}
	expectOverlongStringsToClose(t, addr, cases)

	var responded []stringCase
	var bodies [][]byte
	for _, c := range cases {
		body, err := c.exchange(t, addr, c.frame(strings.Repeat("x", longestString)))
		if err == nil {
			responded, bodies = append(responded, c), append(bodies, body)
		} else if _, short := c.exchange(t, addr, c.frame("x")); short == nil || !errors.Is(err, raw.ErrClosed) {
			t.Errorf("%s with %d bytes: error = %v, want a response", c.name, longestString, err)
		}
	}
	t.Logf("%d cases, of which %d have a response", len(cases), len(responded))

	for _, c := range listings(t, addr) {
		body, err := c.exchange(t, addr, kmsg.NewRequestFormatter().AppendRequest(nil, c.request, 1))
		fixture.Check(t, err)
		if bytes.Contains(body, []byte("that a response can carry")) {
			t.Errorf("%s reports a value that is too long, want none stored", c.name)
		}
		responded, bodies = append(responded, c), append(bodies, body)
	}
	expectJavaToRead(t, responded, bodies)

	status, _ := broker.Try("status --output json")
	fixture.Contains(t, status, "problems")
	fixture.Lacks(t, status, "value-too-long")
	if files := filesWith(t, dir, strings.Repeat("y", 1000)); len(files) > 0 {
		t.Errorf("files with a rejected string = %q, want none", files)
	}
	if files := filesWith(t, dir, strings.Repeat("x", longestString)); len(files) == 0 {
		t.Error("no file has a string at the limit, want those of the ACLs and the groups")
	}
}

//tier:release checks the expectation against Kafka
func TestKafkaClosesTheConnectionForEachStringAboveTheLimit(t *testing.T) {
	addr := real.Kafka(t, "3.9.1", 1, real.ZooKeeper(t)).Addr
	expectOverlongStringsToClose(t, addr, stringCases(t, addr))
}

// listings returns the requests that show what the broker has stored.
func listings(t *testing.T, addr string) (cases []stringCase) {
	var groups []string
	for _, g := range raw.Ask[*kmsg.ListGroupsResponse](t, addr, &kmsg.ListGroupsRequest{Version: 5}).Groups {
		groups = append(groups, g.Group)
	}

	for _, r := range []kmsg.Request{
		&kmsg.MetadataRequest{Version: 12},
		&kmsg.ListGroupsRequest{Version: 5},
		&kmsg.DescribeGroupsRequest{Version: 5, Groups: groups},
		&kmsg.ConsumerGroupDescribeRequest{Groups: groups},
		&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: groups},
		&kmsg.StreamsGroupDescribeRequest{Groups: groups},
		&kmsg.ListTransactionsRequest{},
		&kmsg.DescribeACLsRequest{Version: 3, ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1},
		&kmsg.DescribeClientQuotasRequest{Version: 1},
		&kmsg.DescribeUserSCRAMCredentialsRequest{},
		&kmsg.DescribeConfigsRequest{Version: 4, IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"}}},
	} {
		cases = append(cases, stringCase{name: "the listing by " + kmsg.NameForKey(r.Key()), request: r})
	}
	return cases
}

// expectJavaToRead needs two releases, since Kafka 4 has dropped some versions and Kafka 3 lacks the newest.
func expectJavaToRead(t *testing.T, cases []stringCase, bodies [][]byte) {
	var w wire.Writer
	for i, c := range cases {
		w.Int16(c.request.Key())
		w.Int16(c.request.GetVersion())
		w.Int32(int32(len(bodies[i])))
		w.B = append(w.B, bodies[i]...)
	}
	file := filepath.Join(t.TempDir(), "responses")
	fixture.Check(t, os.WriteFile(file, w.B, 0o600))

	wasRead := make([]bool, len(cases))
	for _, version := range []string{"3.9.1", "4.4.0"} {
		output := real.Run(t, 5*time.Minute, real.Java(t, version, "testdata/ReadResponses.java", file))
		results := strings.Split(strings.TrimSpace(output), "\n")
		if len(results) != len(cases) {
			t.Fatalf("results of Kafka %s = %d, want %d:\n%.2000s", version, len(results), len(cases), output)
		}
		for i, result := range results {
			wasRead[i] = wasRead[i] || result != "unknown"
			if result != "read" && result != "unknown" {
				t.Errorf("%s: Kafka %s cannot read the response: %.300s", cases[i].name, version, result)
			}
		}
	}
	for i, c := range cases {
		if !wasRead[i] {
			t.Errorf("%s: no release of Kafka knows the version", c.name)
		}
	}
}

func filesWith(t *testing.T, dir, text string) (files []string) {
	fixture.Check(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var data []byte
		if err == nil && entry.Type().IsRegular() && !strings.HasSuffix(path, "index") {
			data, err = os.ReadFile(path)
		}
		if bytes.Contains(data, []byte(text)) {
			files = append(files, path)
		}
		if errors.Is(err, fs.ErrNotExist) { // the broker is running
			return nil
		}
		return err
	}))
	return files
}
