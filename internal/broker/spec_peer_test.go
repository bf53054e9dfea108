//go:build interop

package broker_test

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const patience = time.Minute

// specPeer is a Kafka broker that knows only the specs of its release. It is a peer.Dialer. It responds
// to ApiVersions by itself, and passes the other requests to the test. Each connection has a
// goroutine, which ends with the test.
type specPeer struct {
	t        *testing.T
	release  *release
	newest   map[int16]int16 // overrides the release's newest version of an API
	requests chan received
	running  sync.WaitGroup
}

// received is a request that awaits its response.
type received struct {
	request, response layout
	body              []byte
	reply             chan message // buffered
}

func newSpecPeer(t *testing.T, r *release, newest map[int16]int16) *specPeer {
	p := &specPeer{t: t, release: r, newest: newest, requests: make(chan received)}
	t.Cleanup(p.running.Wait)
	return p
}

func (p *specPeer) Dial(context.Context, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	context.AfterFunc(p.t.Context(), func() { theirs.Close() })
	p.running.Go(func() {
		defer theirs.Close()
		for p.serve(theirs) {
		}
	})
	return ours, nil
}

// serve responds to one request, and reports whether the connection is still of use.
func (p *specPeer) serve(conn net.Conn) bool {
	var size uint32
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return false
	}
	header := &decoder{rest: make([]byte, size)}
	if _, err := io.ReadFull(conn, header.rest); err != nil {
		return false
	}

	key, version, correlation := int16(header.readInt(2)), int16(header.readInt(2)), header.readInt(4)
	request, response, ok := p.release.layouts(key, version)
	if !ok {
		p.t.Errorf("Kafka %s lacks %s v%d", p.release.name, kmsg.NameForKey(key), version)
		return false
	}
	header.take(int(header.readInt(2))) // the client id
	if request.flexible() {
		header.readUvarint() // no tags
	}

	out := appendInt(nil, correlation, 4)
	if key == int16(kmsg.ApiVersions) {
		out = append(out, response.encode(response.complete(p.listVersions()))...)
	} else {
		reply, ok := p.askTest(received{request, response, header.rest, make(chan message, 1)})
		if !ok {
			return false
		}
		if response.flexible() {
			out = append(out, 0)
		}
		out = append(out, response.encode(reply)...)
	}
	_, err := conn.Write(append(appendInt(nil, int64(len(out)), 4), out...))
	return err == nil
}

func (p *specPeer) listVersions() message {
	var keys list
	for key, s := range p.release.requests {
		newest, overridden := p.newest[key]
		if !overridden {
			newest = s.ValidVersions.end - 1
		}
		keys = append(keys, message{"ApiKey": int(key), "MinVersion": int(s.ValidVersions.first), "MaxVersion": int(newest)})
	}
	return message{"ApiKeys": keys}
}

func (p *specPeer) askTest(r received) (message, bool) {
	select {
	case p.requests <- r:
	case <-p.t.Context().Done():
		return nil, false
	}

	select {
	case reply := <-r.reply:
		return reply, true
	case <-p.t.Context().Done():
		return nil, false
	}
}

// next returns the next request, which must be of an API.
func (p *specPeer) next(key kmsg.Key) received {
	p.t.Helper()
	select {
	case r := <-p.requests:
		if r.request.APIKey != int16(key) {
			p.t.Fatalf("next request = %v, want %s", r.request, key.Name())
		}
		return r
	case <-time.After(patience):
		p.t.Fatalf("no %s request was sent", key.Name())
		return received{}
	}
}

// exchange runs send, and lets respond check its request and return the response.
func (p *specPeer) exchange(key kmsg.Key, send func() error, respond func(received) message) {
	p.t.Helper()
	done := make(chan error, 1)
	go func() { done <- send() }()

	r := p.next(key)
	r.reply <- respond(r)
	if err := <-done; err != nil {
		p.t.Fatalf("the exchange of %v failed: %v", r.request, err)
	}
}
