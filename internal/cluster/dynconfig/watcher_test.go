package dynconfig

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"testing"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

func TestCleanupIsSuspendedOnlyInDoubt(t *testing.T) {
	const suspended = -1
	for _, c := range []struct {
		name, defaults, topic string
		retention             int64
		minISR                int32
	}{
		{"no overrides", "", "", defaultRetentionMs, 1},
		{"vendor key", "", "confluent.value.schema.validation=true retention.ms=77", 77, 1},
		{"unrelated invalid value", "", "segment.bytes=x retention.ms=77", 77, 1},
		{"invalid retention", "", "retention.ms=30d min.insync.replicas=2", suspended, 2},
		{"invalid policy", "", "cleanup.policy=compacted", suspended, 1},
		{"truncated znode", "", `{"version":1,"config":{"retention.ms":"`, suspended, 2},
		{"unquoted value", "", `{"version":1,"config":{"retention.ms":77,"min.insync.replicas":"2"}}`, suspended, 2},
		{"lag conflict without compaction", "log.cleaner.min.compaction.lag.ms=9", "max.compaction.lag.ms=5 retention.ms=77", 77, 1},
		{"lag conflict", "log.cleaner.min.compaction.lag.ms=9", "max.compaction.lag.ms=5 cleanup.policy=compact", suspended, 1},
		{"invalid default", "log.retention.ms=forever min.insync.replicas=2", "", suspended, 2},
		{"invalid default, overridden", "log.retention.ms=forever", "retention.ms=77", 77, 1},
		{"read-only default", "log.retention.hours=9999", "", suspended, 1},
		{"malformed defaults", "{", "", suspended, 1},
		{"default in conflict with the file", "log.cleaner.max.compaction.lag.ms=1 log.retention.ms=77", "", 77, 1},
	} {
		for _, atStartup := range []bool{true, false} {
			t.Run(fmt.Sprint(c.name, "/at startup ", atStartup), func(t *testing.T) {
				run(t, func(h *harness) {
					topic, defaults := znode.TopicConfig("t"), znode.BrokerDefaultConfig()
					set := func(defaultsText, topicText string) {
						h.store(defaults, defaultsText)
						h.store(topic, topicText)
						h.notify(defaults)
						h.notify(topic)
					}
					if h.store(topic, ""); !atStartup {
						h.open()
					}
					if set(c.defaults, c.topic); atStartup {
						h.open()
					}
					h.wantRetention("t", c.retention)
					if got := h.w.Topic("t").MinInsyncReplicas; got != c.minISR {
						h.Errorf("min.insync.replicas is %d, want %d", got, c.minISR)
					}
					if n := h.w.TopicsInDoubt(); n != h.logged("compaction suspended") || (n == 1) != (c.retention == suspended) {
						h.Errorf("%d topics in doubt, %d warnings", n, h.logged("compaction suspended"))
					}
					set("", "")
					h.wantRetention("t", defaultRetentionMs)
				})
			})
		}
	}
}

func TestLogWithoutConfigIsKept(t *testing.T) {
	run(t, func(h *harness) {
		h.open()
		h.wantRetention("t", -1)
		h.must(h.w.reloadAll(h.Context()))
		h.wantRetention("t", -1)
		h.must(h.w.LoadTopics(h.Context(), []string{"t"}))
		h.wantRetention("t", -1)
		h.store(znode.TopicConfig("t"), "")
		h.notify(znode.TopicConfig("t"))
		h.wantRetention("t", defaultRetentionMs)
	})
}

func TestDoubtNeitherDeletesNorLowersMinISR(t *testing.T) {
	for data, want := range map[string]struct {
		retention int64
		minISR    int32
	}{
		`{"retention.ms":"-1"}`:                                             {-1, 2},
		`{"version":1,"config":`:                                            {-1, 2},
		`{"version":1,"config":{"min.insync.replicas":"two"}}`:              {defaultRetentionMs, 2},
		`{"version":1,"config":{"min.insync.replicas":"1","segment.ms":1}}`: {-1, 1},
		`{"version":1,"config":{"vendor":"x"}}`:                             {defaultRetentionMs, 1},
		`{"version":1}`:                                                     {defaultRetentionMs, 1},
	} {
		run(t, func(h *harness) {
			_, _, err := h.admin.CreateRecursive(h.Context(), znode.TopicConfig("t").Path(), []byte(data), zookeeper.Persistent)
			h.must(err)
			h.open()
			if c := h.w.Topic("t"); c.RetentionMs != want.retention || c.MinInsyncReplicas != want.minISR {
				h.Errorf("%s: retention.ms=%d, min.insync.replicas=%d; want %+v", data, c.RetentionMs, c.MinInsyncReplicas, want)
			}
		})
	}
}

func TestUnreadableTopicIsRetriedAndDelaysNoOther(t *testing.T) {
	run(t, func(h *harness) {
		denied, other := znode.TopicConfig("denied"), znode.TopicConfig("other")
		h.store(denied, "retention.ms=5 min.insync.replicas=2")
		h.store(other, "")
		h.open()
		h.store(denied, "retention.ms=77")
		h.permit(denied.Path(), jute.PermAll&^jute.PermRead)
		h.notify(denied)
		h.store(other, "retention.ms=78")
		h.notify(other)
		advance(10 * retryBackoff)
		h.wantRetention("denied", -1)
		h.wantRetention("other", 78)
		if h.w.Topic("denied").MinInsyncReplicas != 2 {
			h.Error("the last known overrides were dropped")
		}
		h.permit(denied.Path(), jute.PermAll)
		advance(retryBackoff)
		h.wantRetention("denied", 77)
		if !maps.Equal(h.changed, map[string]int{"denied": 2, "other": 1}) || h.logged("level=ERROR") != 1 {
			h.Errorf("applied %v, logged %d errors", h.changed, h.logged("level=ERROR"))
		}
	})
}

func TestOlderReadNeverReplacesNewer(t *testing.T) {
	run(t, func(h *harness) {
		h.open()
		for i := range int64(100) {
			var loading sync.WaitGroup
			loading.Go(func() { _ = h.w.LoadTopics(h.Context(), []string{"t"}) })
			h.store(znode.TopicConfig("t"), fmt.Sprint("retention.ms=", i))
			h.notify(znode.TopicConfig("t"))
			loading.Wait()
			h.wantRetention("t", i)
		}
	})
}

func TestChangesMissedDuringAPartitionAreApplied(t *testing.T) {
	for _, away := range []time.Duration{0, 2 * sessionTimeout} {
		run(t, func(h *harness) {
			topic, user := znode.TopicConfig("t"), znode.UserConfig(znode.EntityName{Name: "CN=a b"})
			client := znode.UserClientConfig(znode.EntityName{Default: true}, znode.EntityName{Name: "c"})
			h.store(topic, "retention.ms=5")
			h.store(user, "SCRAM-SHA-256=secret")
			h.store(client, "producer_byte_rate=1")
			h.open()
			held := map[znode.ConfigEntity]int{}
			h.must(h.w.Subscribe(h.Context(), znode.UserEntity, func(e znode.ConfigEntity, props map[string]string) { held[e] = len(props) }))
			if held[user] != 1 || held[client] != 1 {
				h.Errorf("initial load: %v", held)
			}

			h.partition(true)
			h.store(topic, "retention.ms=77")
			h.must(h.admin.Delete(h.Context(), user.Path(), zookeeper.AnyVersion))
			h.must(h.admin.Delete(h.Context(), h.notify(topic), zookeeper.AnyVersion)) // purged
			if h.w.Confirm(h.Context()) {
				h.Error("the configuration was confirmed without ZooKeeper")
			}
			advance(away)
			h.partition(false)
			advance(2 * time.Second)
			h.must(h.zk.Renew(h.Context()))
			advance(0)
			h.wantRetention("t", 77)
			if held[user] != 0 || held[client] != 1 || !h.w.Confirm(h.Context()) {
				h.Errorf("configs held after the partition = %v, want none of the user and 1 of the client, confirmed", held)
			}
			if h.logged("entity=topics/t key=retention.ms old=5 new=77") != 1 || h.logged("SCRAM-SHA-256") != 1 || h.logged("secret") > 0 {
				h.Errorf("log = %q, want the retention and SCRAM changes once each, and no secret", h.log.String())
			}
		})
	}
}

func TestOldNotificationsArePurgedWithoutAFullReload(t *testing.T) {
	run(t, func(h *harness) {
		denied := znode.TopicConfig("denied")
		h.store(denied, "")
		h.store(znode.TopicConfig("silent"), "")
		h.open()
		h.permit(denied.Path(), jute.PermAll&^jute.PermRead)
		h.store(znode.TopicConfig("silent"), "retention.ms=77") // only a full reload finds it
		for i, step := range []struct {
			after time.Duration
			left  int
		}{{0, 1}, {0, 2}, {notificationRetention - time.Minute, 3}, {2 * time.Minute, 2}, {0, 3}} {
			advance(step.after)
			h.notify(denied)
			if names, _, err := h.admin.Children(h.Context(), znode.ConfigChanges); len(names) != step.left {
				h.Errorf("step %d: %v, %v; want %d", i, names, err, step.left)
			}
		}
		h.wantRetention("silent", defaultRetentionMs)
	})
}

func TestConcurrentUpdatesAllTakeEffect(t *testing.T) {
	run(t, func(h *harness) {
		store, e := NewStore(h.zk), znode.UserClientConfig(znode.EntityName{Name: "u"}, znode.EntityName{Name: "c"})
		var updates sync.WaitGroup
		for i := range 20 {
			updates.Go(func() {
				if err := store.UpdateConfig(h.Context(), e, func(c Config) (map[string]string, error) {
					c.Props[fmt.Sprint(i)] = "set"
					return c.Props, nil
				}); err != nil {
					h.Error(err)
				}
			})
		}
		updates.Wait()
		if c, err := store.Config(h.Context(), e); len(c.Props) != 20 {
			h.Errorf("properties after concurrent updates = %v, %v; want 20", c.Props, err)
		}
		empty := func(Config) (map[string]string, error) { return nil, nil }
		h.must(store.UpdateConfig(h.Context(), e, empty))
		if left, err := store.Configs(h.Context(), znode.UserEntity); err != nil || len(left) > 0 {
			h.Errorf("left behind: %v, %v", left, err)
		}
		if err := store.UpdateConfig(h.Context(), znode.TopicConfig("deleted"), empty); !errors.Is(err, ErrNoTopic) {
			h.Errorf("a deleted topic: %v", err)
		}
		h.permit(znode.ConfigChanges, jute.PermRead)
		err := store.UpdateConfig(h.Context(), znode.BrokerConfig(1), empty)
		if _, exists, _ := store.Exists(h.Context(), znode.BrokerConfig(1).Path()); exists || !errors.Is(err, jute.ErrNoAuth) {
			h.Errorf("written without a notification: %v, %v", exists, err)
		}
	})
}
