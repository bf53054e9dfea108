package cli

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// serveAPIVersions takes every request for ApiVersions, until the client closes the connection.
func serveAPIVersions(conn net.Conn) {
	for {
		var size uint32
		if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
			return
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		response := kmsg.NewPtrApiVersionsResponse()
		response.Version = int16(binary.BigEndian.Uint16(request[2:]))
		response.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: response.Key(), MaxVersion: response.Version}}
		correlationID := request[4:8]
		body := response.AppendTo(correlationID)
		_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)) // the next read fails too
	}
}

// dialInMemory behaves as the host's name says.
func dialInMemory(ctx context.Context, _, address string) (net.Conn, error) {
	near, far := net.Pipe()
	switch address {
	case "live:1":
		go serveAPIVersions(far)
	case "frozen:1":
		go io.Copy(io.Discard, far)
	case "off:1":
		<-ctx.Done()
		return nil, ctx.Err()
	default:
		return nil, syscall.ECONNREFUSED
	}
	return near, nil
}

func TestBootstrapServersThatAreDownAreDroppedUnlessAllAre(t *testing.T) {
	for _, tc := range []struct {
		servers string
		kept    int
		wait    time.Duration
	}{
		{"live:1,stopped:1", 1, 0},
		{"frozen:1,live:1,off:1,stopped:1", 1, seedTimeout},
		{"frozen:1,stopped:1", 2, seedTimeout},
		{"frozen:1", 1, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			addresses := strings.Split(tc.servers, ",")
			k, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.Dialer(dialInMemory), kgo.DisableClientMetrics())
			if err != nil {
				t.Fatal(err)
			}
			defer k.Close()
			began := time.Now()
			if err := dropDownSeeds(t.Context(), k, addresses); err != nil {
				t.Fatal(err)
			}
			if kept := len(k.SeedBrokers()); kept != tc.kept || time.Since(began) != tc.wait {
				t.Errorf("%s: kept %d after %v, want %d after %v", tc.servers, kept, time.Since(began), tc.kept, tc.wait)
			}
		})
	}
}
