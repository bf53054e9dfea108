//go:build interop

package mirror

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/relay"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The front's only identity. Nothing outside this test knows it.
const (
	accessKey = "AKIDOFTHETEST"
	secretKey = "secret-of-the-test"
	region    = "eu-west-1"

	iamSession = time.Second
)

// vendor is what a hosted service's documentation says that it serves.
type vendor struct {
	versions map[kmsg.Key]int16 // the highest; other APIs are missing
	// The topic configs that it describes. The overrides were set on the topic.
	defaults, overrides map[string]string
	ownConfigs          bool // the broker's are described instead
	iam                 bool
}

// front makes a single broker look like a vendor's, on another loopback port.
type front struct {
	vendor
	t       testing.TB
	address *net.TCPAddr
	logins  atomic.Int64
	// The requests that reached the broker, and their size with that of its responses.
	requests, bytes atomic.Int64
	// lostAt is a request from which on the front closes every connection. lost is set once that has arrived.
	lostAt atomic.Pointer[kmsg.Key]
	lost   atomic.Bool
}

func startFront(t testing.TB, v vendor, broker string) *front {
	f := &front{vendor: v, t: t}
	address, err := net.ResolveTCPAddr("tcp", relay.Start(t, broker, relay.Options{Serve: f.serve}).Addr)
	fixture.Check(t, err)
	f.address = address
	return f
}

func readFrame(conn net.Conn) ([]byte, error) {
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(conn, frame)
	return frame, err
}

func writeFrame(conn net.Conn, frame []byte) error {
	_, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	return err
}

func (f *front) serve(client, broker net.Conn) {
	var sessionEnd time.Time
	for {
		frame, err := readFrame(client)
		if err != nil {
			return
		}
		key := kmsg.Key(binary.BigEndian.Uint16(frame))
		if at := f.lostAt.Load(); f.lost.Load() || (at != nil && *at == key) {
			f.lost.Store(true)
			return
		}
		request := key.Request()
		request.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		response := request.ResponseKind()
		header := frame[4:8:8] // the correlation id
		if request.IsFlexible() && key != kmsg.ApiVersions {
			header = append(header, 0)
		}
		highest, served := f.versions[key]
		switch {
		case key == kmsg.ApiVersions:
			f.listVersions(response.(*kmsg.ApiVersionsResponse))
		case !served || request.GetVersion() > highest:
			f.t.Errorf("the link sent %s v%d, which the source does not serve", key.Name(), request.GetVersion())
			return
		case key == kmsg.SASLHandshake:
			response.(*kmsg.SASLHandshakeResponse).SupportedMechanisms = []string{"AWS_MSK_IAM"}
		case key == kmsg.SASLAuthenticate:
			if f.authenticate(frame, response.(*kmsg.SASLAuthenticateResponse)) {
				sessionEnd = time.Now().Add(iamSession)
			}
		case f.iam && time.Now().After(sessionEnd):
			return
		default:
			if writeFrame(broker, frame) != nil {
				return
			}
			f.requests.Add(1)
			f.bytes.Add(int64(len(frame)))
			if frame, err = readFrame(broker); err != nil || response.ReadFrom(frame[len(header):]) != nil {
				return
			}
			f.bytes.Add(int64(len(frame)))
			f.rewrite(response)
		}
		if writeFrame(client, response.AppendTo(header)) != nil {
			return
		}
	}
}

func (f *front) listVersions(response *kmsg.ApiVersionsResponse) {
	const highest, unsupportedVersion = 2, 35
	if response.Version > highest {
		response.Version = 0
		response.ErrorCode = unsupportedVersion
	}
	response.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: int16(kmsg.ApiVersions), MaxVersion: highest}}
	if response.ErrorCode != 0 {
		return
	}
	for key, version := range f.versions {
		response.ApiKeys = append(response.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: int16(key), MaxVersion: version})
	}
}

func (f *front) rewrite(response kmsg.Response) {
	port := int32(f.address.Port)
	switch r := response.(type) {
	case *kmsg.MetadataResponse:
		r.Brokers[0].Port = port
	case *kmsg.FindCoordinatorResponse:
		r.Port = port
		for i := range r.Coordinators {
			r.Coordinators[i].Port = port
		}
	case *kmsg.DescribeConfigsResponse:
		if f.ownConfigs {
			return
		}
		var configs []kmsg.DescribeConfigsResponseResourceConfig
		for source, values := range map[kmsg.ConfigSource]map[string]string{
			kmsg.ConfigSourceDefaultConfig: f.defaults, kmsg.ConfigSourceDynamicTopicConfig: f.overrides,
		} {
			for name, value := range values {
				configs = append(configs, kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value, Source: source})
			}
		}
		for i := range r.Resources {
			r.Resources[i].Configs = configs
		}
	}
}

// authenticate verifies the Signature Version 4 of the JSON object with which a request of version 1 ends.
func (f *front) authenticate(frame []byte, response *kmsg.SASLAuthenticateResponse) bool {
	const authenticationFailed = 58
	var fields map[string]string
	_ = json.Unmarshal(frame[strings.Index(string(frame), `{"`):], &fields) // then no signature matches
	date := fields["x-amz-date"]
	day, _, _ := strings.Cut(date, "T")
	scope := []string{day, region, "kafka-cluster", "aws4_request"}
	query := url.Values{
		"Action": {"kafka-cluster:Connect"}, "X-Amz-Algorithm": {"AWS4-HMAC-SHA256"}, "X-Amz-Date": {date},
		"X-Amz-Credential": {accessKey + "/" + strings.Join(scope, "/")}, "X-Amz-Expires": {"900"}, "X-Amz-SignedHeaders": {"host"},
	}
	canonical := fmt.Sprintf("GET\n/\n%s\nhost:%s\n\nhost\n%x", query.Encode(), f.address.IP, sha256.Sum256(nil))
	signed := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", date, strings.Join(scope, "/"), sha256.Sum256([]byte(canonical)))
	key := []byte("AWS4" + secretKey)
	for _, part := range append(scope, signed) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	if fields["version"] != "2020_10_22" || fields["x-amz-signature"] != fmt.Sprintf("%x", key) {
		response.ErrorCode = authenticationFailed
		response.ErrorMessage = new("Access denied")
		return false
	}
	f.logins.Add(1)
	response.SASLAuthBytes = []byte(`{"version":"2020_10_22","request-id":"1"}`)
	response.SessionLifetimeMillis = iamSession.Milliseconds()
	return true
}
