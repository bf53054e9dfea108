package controller

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"

	"barnabas/internal/cluster/controller/core"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// reject is a ZooKeeper that responds to everything but sync with an error.
func reject(nc net.Conn, code jute.Error) {
	frame := func() []byte {
		var prefix [4]byte
		if _, err := io.ReadFull(nc, prefix[:]); err != nil {
			return nil
		}
		b := make([]byte, binary.BigEndian.Uint32(prefix[:]))
		if _, err := io.ReadFull(nc, b); err != nil {
			return nil
		}
		return b
	}
	send := func(records ...jute.Record) {
		var b []byte
		for _, r := range records {
			b = append(b, jute.Marshal(r)...)
		}
		_, _ = nc.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	}
	defer nc.Close()
	frame()
	send(&jute.ConnectResponse{Timeout: 30000, SessionID: 7, Password: make([]byte, jute.PasswordSize)})
	for b := frame(); b != nil; b = frame() {
		var h jute.RequestHeader
		if jute.Unmarshal(b[:8], &h) != nil {
			return
		}
		if jute.Op(binary.BigEndian.Uint32(b[4:])) == jute.OpSync {
			send(&jute.ReplyHeader{Xid: h.Xid}, &jute.PathRequest{Path: "/"})
			continue
		}
		send(&jute.ReplyHeader{Xid: h.Xid, Err: code})
	}
}

// A broker whose registration can't be read just now is not dead.
func TestRejectedReadIsNotAMissingNode(t *testing.T) {
	for _, code := range []jute.Error{jute.ErrNoNode, jute.ErrNoAuth, jute.ErrThrottledOp, jute.ErrSystemError} {
		c, err := zookeeper.New(zookeeper.Options{Connect: "rejects:1", Standalone: true, Dial: func(context.Context, string) (net.Conn, error) {
			ours, theirs := net.Pipe()
			go reject(ours, code)
			return theirs, nil
		}})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		results, err := readAll(t.Context(), c, []core.Read{{Kind: core.ReadData, Path: znode.BrokerPath(1), Watch: true}})
		c.Close()
		if own := code == jute.ErrNoNode || code == jute.ErrNoAuth; own && (err != nil || results[0].Err != code) || !own && !errors.Is(err, code) {
			t.Errorf("readAll with the reply %v = %+v, %v; want ErrNoNode and ErrNoAuth to fail the read, and other codes the call", code, results, err)
		}
	}
}
