package dynconfig

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

const (
	defaultRetentionMs = 1000
	sessionTimeout     = 30 * time.Second
)

// harness is an embedded ZooKeeper with a broker's and an administrator's
// session, in virtual time.
type harness struct {
	*testing.T
	zk, admin *zookeeper.Client
	w         *Watcher

	mu          sync.Mutex // guards the fields below
	log         strings.Builder
	changed     map[string]int // calls of TopicChanged
	conn        net.Conn       // the broker's
	partitioned bool
}

func run(t *testing.T, test func(h *harness)) {
	synctest.Test(t, func(t *testing.T) {
		h := &harness{T: t, changed: map[string]int{}}
		k, err := keeper.Open(keeper.Options{})
		h.must(err)
		t.Cleanup(func() { h.must(k.Close()) })
		h.admin = h.connect(func(ctx context.Context, _ string) (net.Conn, error) { return k.Dial(ctx) })
		h.zk = h.connect(func(ctx context.Context, _ string) (_ net.Conn, err error) {
			h.mu.Lock()
			defer h.mu.Unlock()
			if h.partitioned {
				return nil, errors.New("partitioned")
			}
			h.conn, err = k.Dial(ctx)
			return h.conn, err
		})
		h.must(h.admin.EnsurePaths(t.Context(), append(znode.BootPaths(), znode.ControllerPath)...))
		test(h)
	})
}

func (h *harness) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *harness) connect(dial func(context.Context, string) (net.Conn, error)) *zookeeper.Client {
	zk, err := zookeeper.New(zookeeper.Options{Connect: "unused:1", SessionTimeout: sessionTimeout, Dial: dial})
	h.must(err)
	h.Cleanup(zk.Close)
	h.must(zk.Start(h.Context()))
	return zk
}

func (h *harness) open() {
	static, err := config.NewBroker(props("zookeeper.connect=unused:1 log.retention.ms=1000 log.cleaner.min.compaction.lag.ms=2 group.coordinator.rebalance.protocols=classic,share"))
	h.must(err)
	h.w, err = Open(h.Context(), Options{
		ZooKeeper: h.zk, Logger: slog.New(slog.NewTextHandler(h, nil)), BrokerID: 1, Config: config.NewDynamic(static),
		TopicChanged: func(topic string) {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.changed[topic]++
		},
	})
	h.must(err)
	var running sync.WaitGroup
	running.Go(func() { h.w.Run(h.Context()) })
	h.Cleanup(running.Wait)
	synctest.Wait()
}

func (h *harness) Write(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.log.Write(p)
}

func (h *harness) logged(text string) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return strings.Count(h.log.String(), text)
}

func (h *harness) partition(on bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.partitioned = on; on {
		h.conn.Close()
	}
}

// advance lets virtual time pass.
func advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// props parses "key=value key=value".
func props(text string) map[string]string {
	m := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		m[key] = value
	}
	return m
}

// store writes an entity without a notification. Text that starts with a brace is
// written as it is.
func (h *harness) store(e znode.ConfigEntity, text string) {
	data := []byte(text)
	if !strings.HasPrefix(text, "{") {
		data = znode.EncodeConfig(props(text))
	}
	h.must(h.admin.EnsurePaths(h.Context(), e.Path()))
	_, err := h.admin.Set(h.Context(), e.Path(), data, zookeeper.AnyVersion)
	h.must(err)
}

func (h *harness) notify(e znode.ConfigEntity) (path string) {
	path, _, err := h.admin.Create(h.Context(), znode.ConfigChanges+"/"+znode.ConfigChangePrefix, znode.EncodeConfigChange(e), zookeeper.PersistentSequential)
	h.must(err)
	synctest.Wait()
	return path
}

func (h *harness) permit(path string, perms int32) {
	_, err := h.admin.SetACL(h.Context(), path, []jute.ACL{{Perms: perms, ID: jute.ID{Scheme: "world", ID: "anyone"}}}, zookeeper.AnyVersion)
	h.must(err)
}

func (h *harness) wantRetention(topic string, ms int64) {
	h.Helper()
	if got := h.w.Topic(topic).RetentionMs; got != ms {
		h.Errorf("%s has retention.ms %d, want %d", topic, got, ms)
	}
}
