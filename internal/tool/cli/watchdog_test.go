package cli

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// serveSlowly responds to ApiVersions and Metadata, each after a delay, until ctx or the connection ends.
func serveSlowly(ctx context.Context, conn net.Conn, delay time.Duration) {
	for {
		var size uint32
		if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
			return
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return
		}

		var response kmsg.Response = kmsg.NewPtrMetadataResponse()
		if kmsg.Key(binary.BigEndian.Uint16(request)) == kmsg.ApiVersions {
			response = &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: response.Key(), MaxVersion: 4}}}
		}
		response.SetVersion(int16(binary.BigEndian.Uint16(request[2:])))
		body := response.AppendTo(request[4:8])
		_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)) // the next read fails too
	}
}

func TestTheWatchdogTellsASlowBrokerFromASilentOne(t *testing.T) {
	for delay, wantSilent := range map[time.Duration]bool{8 * time.Second: false, time.Hour: true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			w := &watchdog{ctx: ctx}
			w.mu.brokers = map[string]*watchedBroker{}
			dial := func(context.Context, string, string) (net.Conn, error) {
				near, far := net.Pipe()
				go serveSlowly(ctx, far, delay)
				return near, nil
			}

			use, abort := context.WithTimeout(ctx, 2*silenceLimit)
			defer abort()
			w.admit("broker:1", abort, []kgo.Opt{kgo.Dialer(dial), kgo.DisableClientMetrics()})
			<-use.Done()
			silent := w.describeSilent(&reach{})
			w.stop(cancel)

			if wasAborted := use.Err() == context.Canceled; wasAborted != wantSilent || (silent != "") != wantSilent {
				t.Errorf("with responses after %v: aborted = %v and report = %q, want silence = %v", delay, wasAborted, silent, wantSilent)
			}
		})
	}
}
