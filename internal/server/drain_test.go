package server

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// writeAwaitsItsFsync returns a client whose second write is stored. Its fsync ends with the call of finish.
func writeAwaitsItsFsync(t *testing.T) (h *harness, c *client, request *kmsg.ProduceRequest, finish func()) {
	var blocking, blocked atomic.Bool
	finished := make(chan struct{})
	disk := vfs.NewFaulty(vfs.OS, func(op vfs.Op, name string, _ int) error {
		if blocking.Load() && op == vfs.OpSync && filepath.Ext(name) == ".log" {
			blocked.Store(true)
			<-finished
		}
		return nil
	})
	h = startOnStorage(t, storage.Options{FS: disk}, map[string]string{"log.flush.visible.topics": ".*"})
	finish = sync.OnceFunc(func() { close(finished) })
	t.Cleanup(finish)

	h.topic("t", 1)
	c = h.dial()
	c.produce(9, "t", 0, -1, set(record.None, "first"))
	blocking.Store(true)
	request = produceRequest("t", 0, -1, set(record.None, "second"))
	c.send(request, 9)
	eventually(t, "the fsync begins", blocked.Load)
	return h, c, request, finish
}

func TestCloseAcknowledgesAStoredWriteOnceItsFsyncEnds(t *testing.T) {
	h, c, request, finish := writeAwaitsItsFsync(t)
	fetch := fetchRequest("t", [16]byte{}, 0, 1)
	fetch.MaxWaitMillis = 60_000
	c.send(fetch, 11)
	eventually(t, "the fetch waits", func() bool { return subscribers(h, "t", 0) == 1 })

	closed := make(chan error)
	go func() { closed <- h.server.Close(t.Context()) }()
	eventually(t, "the drain has canceled the fetch", func() bool { return subscribers(h, "t", 0) == 0 })
	c.send(request, 9) // it stays unread, which must not reset the connection
	finish()

	_, body := c.next()
	equal(t, "error code", decode(t, request, 9, body).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode, 0)
	c.next() // of the fetch
	if _, err := c.read(); !errors.Is(err, io.EOF) {
		t.Errorf("error after the last response = %v, want EOF", err)
	}
	c.nc.Close()
	equal(t, "error of Close", <-closed, nil)
}

func TestCloseAbandonsAStoredWriteAtItsDeadline(t *testing.T) {
	h, c, _, _ := writeAwaitsItsFsync(t)
	expired, cancel := context.WithCancel(t.Context())
	cancel()

	if err := h.server.Close(expired); !errors.Is(err, context.Canceled) {
		t.Errorf("error of Close = %v, want that of its context", err)
	}
	if !c.closed() {
		t.Error("the connection has a response or is open, want it closed")
	}
}
