package connectors

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestWhyAsksAboutConnectOnlyForASinksGroup(t *testing.T) {
	for group, want := range map[string]bool{"billing": false, "connector": false, "connect-archive": true} {
		var dialed atomic.Bool
		k, err := kgo.NewClient(kgo.RequestRetries(0), kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
			dialed.Store(true)
			return nil, errors.New("no network")
		}))
		if err != nil {
			t.Fatal(err)
		}

		reasons := ExplainSink(&cli.Call{Context: t.Context(), Out: io.Discard, Err: io.Discard}, k, nil, group)
		k.Close()
		if dialed.Load() != want || len(reasons) > 0 {
			t.Errorf("%s: connected = %t with the reasons %v, want %t with none", group, dialed.Load(), reasons, want)
		}
	}
}
