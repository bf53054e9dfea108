package zookeeper

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/zk/jute"
)

func batchesOfTwo(o *Options) { o.BatchSize = 2 }

// tellVersion responds to the client's next srvr, and returns when the client has the response.
func (f *fake) tellVersion(response string) {
	f.t.Helper()
	p := f.accept()
	word := make([]byte, 4)
	if _, err := io.ReadFull(p.nc, word); err != nil || string(word) != "srvr" {
		f.t.Fatalf("command = %q, %v; want srvr", word, err)
	}
	p.raw([]byte(response))
	p.nc.Close()
	synctest.Wait()
}

// readTwo checks that GetManySmall returns the nodes a and b while serve plays the server.
func readTwo(t *testing.T, c *Client, serve func()) {
	t.Helper()
	var reads []Read
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		reads, err = c.GetManySmall(t.Context(), []string{"/a", "/b"})
	}()

	serve()
	<-done
	if err != nil || len(reads) != 2 || string(reads[0].Data) != "a" || string(reads[1].Data) != "b" {
		t.Fatalf("GetManySmall = %+v, %v; want a and b", reads, err)
	}
}

func (p *peer) serveSingly() {
	for _, data := range []string{"a", "b"} {
		p.send(&jute.ReplyHeader{Xid: p.request(jute.OpGetData)}, &jute.GetDataResponse{Data: []byte(data)})
	}
}

func (p *peer) serveBatch() {
	p.respondToBatch(MultiResult{Op: jute.OpGetData, Data: []byte("a")}, MultiResult{Op: jute.OpGetData, Data: []byte("b")})
}

func (p *peer) respondToBatch(results ...MultiResult) {
	p.send(&jute.ReplyHeader{Xid: p.request(jute.OpMultiRead)}, &jute.MultiResponse{Results: results})
}

func TestEachServerIsAskedBeforeItGetsAMultiRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		c, p := f.started(batchesOfTwo)
		for _, server := range []struct {
			version string
			batches bool
		}{{"3.8.4-9316c2a", true}, {"3.5.9", false}, {"3.6.0--b4c89dc", true}, {"3.4.14", false}, {"3.10.1", true}, {"4.0.0", true}} {
			readTwo(t, c, p.serveSingly)
			f.tellVersion("") // as at maxClientCnxns
			readTwo(t, c, p.serveSingly)

			f.tellVersion("Zookeeper version: " + server.version + ", built on 2024-02-12\n")
			if server.batches {
				readTwo(t, c, p.serveBatch)
			} else {
				readTwo(t, c, p.serveSingly)
			}

			p.nc.Close()
			p, _ = f.welcome()
			synctest.Wait()
		}
	})
}

func TestAFailedBatchIsReadSinglyAndBatchingResumes(t *testing.T) {
	reconnect := func(p *peer, f *fake) *peer {
		p.nc.Close()
		p, _ = f.welcome()
		return p
	}
	for name, fail := range map[string]func(*peer, *fake) *peer{
		"lost response": func(p *peer, f *fake) *peer {
			p.request(jute.OpMultiRead)
			return reconnect(p, f)
		},
		"older server": func(p *peer, f *fake) *peer {
			p.send(&jute.ReplyHeader{Xid: p.request(jute.OpMultiRead), Err: jute.ErrUnimplemented})
			return reconnect(p, f)
		},
		"rejected": func(p *peer, _ *fake) *peer {
			p.send(&jute.ReplyHeader{Xid: p.request(jute.OpMultiRead), Err: jute.ErrBadArguments})
			return p
		},
		"too few results": func(p *peer, _ *fake) *peer {
			p.respondToBatch(MultiResult{Op: jute.OpGetData, Data: []byte("b")})
			return p
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake(t)
				c, p := f.started(batchesOfTwo, func(o *Options) { o.HasMultiRead = true })
				readTwo(t, c, func() {
					p = fail(p, f)
					p.serveSingly()
				})
				readTwo(t, c, p.serveSingly)

				p.nc.SetDeadline(time.Now().Add(2 * batchPause))
				for began := time.Now(); time.Since(began) <= batchPause; {
					p.send(&jute.ReplyHeader{Xid: p.request(jute.OpPing)})
				}
				readTwo(t, c, p.serveBatch)
			})
		})
	}
}

func TestAServerErrorInABatchIsNotTheNodes(t *testing.T) {
	c, p := newFake(t).started(batchesOfTwo, func(o *Options) { o.HasMultiRead = true })
	readTwo(t, c, func() {
		p.respondToBatch(MultiResult{Op: jute.OpError, Err: jute.ErrSystemError}, MultiResult{Op: jute.OpGetData})
		p.serveSingly()
	})
}
