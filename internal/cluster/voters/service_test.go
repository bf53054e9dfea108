package voters

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"barnabas/internal/config"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/quorum"
)

// pipeListener accepts the connections that are sent to it.
type pipeListener struct {
	conns chan net.Conn
	done  chan struct{}
}

func (l pipeListener) Accept() (net.Conn, error) {
	select {
	case nc := <-l.conns:
		return nc, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l pipeListener) Close() error { close(l.done); return nil }
func (pipeListener) Addr() net.Addr { return &net.TCPAddr{Port: 9093} }

func TestNodesBehindOneBootstrapNameDoNotEachFormACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var backends []pipeListener
		var turn atomic.Int32
		open := func(id string) (*Service, error) {
			c, err := config.NewBroker(map[string]string{
				"process.roles": "broker,controller", "node.id": id, "controller.quorum.bootstrap.servers": "balancer:9093",
				"controller.listener.names": "C", "listeners": "PLAINTEXT://:9092,C://:9093", "advertised.listeners": "PLAINTEXT://balancer:3000" + id,
			})
			if err != nil {
				t.Fatal(err)
			}
			log, l := slog.New(slog.DiscardHandler), pipeListener{make(chan net.Conn), make(chan struct{})}
			backends = append(backends, l)
			return Open(Options{Config: c, Keeper: keeper.Options{Dir: "/keeper", FS: vfs.NewMem(), Logger: log}, MaxConnections: 2, Logger: log,
				Listen: func(string, string) (net.Listener, error) { return l, nil },
				Dial: func(context.Context, string, string) (net.Conn, error) {
					near, far := net.Pipe()
					backends[int(turn.Add(1))%len(backends)].conns <- far
					return near, nil
				}})
		}
		first, err := open("1")
		if err != nil {
			t.Fatalf("a single node with that file must start: %v", err)
		}
		defer first.Close()
		second, err := open("2")
		if err == nil {
			defer second.Close()
		}
		if !errors.Is(err, quorum.ErrVoterList) {
			t.Errorf("the second node: %v", err)
		}
	})
}
