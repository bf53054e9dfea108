package rebuild

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/bucket/memory"
	"barnabas/internal/zk/znode"
)

func storeWith(t *testing.T, clusterID string, keys ...string) *memory.Store {
	store := memory.New()
	err := bucket.Mark(t.Context(), store, clusterID)
	for _, key := range keys {
		_, failed := bucket.Write(t.Context(), store, key, []byte("x"), bucket.Condition{})
		err = errors.Join(err, failed)
	}
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func dataOf(p *Plan, path string, now time.Time) []byte {
	for _, e := range p.znodes(now) {
		if e.path == path {
			return e.data
		}
	}
	return nil
}

func TestATieredTopicReturnsWithItsLatestGeneration(t *testing.T) {
	store := storeWith(t, "cluster", firstID+"/2/0/catalog", firstID+"/10/1/catalog", secondID+"/0/0/catalog")
	p := NewPlan(threeNodes(), Options{Config: threeVoters(t)})
	p.FindTiered(t.Context(), store, false)
	if len(p.Obstacles) > 0 || len(p.Warnings) != 1 || p.Topics[0].Tiered != nil {
		t.Fatalf("plan = %+v, want no obstacles, 1 warning and the first topic not tiered", p)
	}
	configs := p.Topics[1].Configs
	if configs["remote.storage.enable"] != "true" || configs["retention.ms"] != "-1" || configs["local.retention.ms"] != "-2" {
		t.Errorf("configs of orders = %v, want remote storage, retention.ms=-1 and local.retention.ms=-2", configs)
	}
	tiered, err := znode.DecodeTieredTopic(dataOf(p, znode.TieredTopicPath(firstID), time.Now()))
	if err != nil || tiered.Generation != 10 || !slices.Equal(tiered.Catalogs, []int32{1}) {
		t.Errorf("tiered topic = %+v, %v; want generation 10 with a catalog of partition 1 only", tiered, err)
	}
	if len(tiered.Ended) == 0 || slices.Contains(tiered.Ended, 2) {
		t.Errorf("the earlier generation would be deleted: %+v", tiered)
	}
}

func TestARemoteStoreThatCannotBeReadIsNotTakenForEmpty(t *testing.T) {
	inventories := threeNodes()
	inventories[0].Tiering = true
	for reason, store := range map[string]bucket.Store{
		"pass them with --override":  nil,
		"belongs to another cluster": storeWith(t, "other"),
	} {
		p := NewPlan(inventories, Options{Config: threeVoters(t)})
		p.FindTiered(t.Context(), store, false)
		if len(p.Obstacles) != 1 || !strings.Contains(p.Obstacles[0], reason) {
			t.Errorf("obstacles = %q, want only one with %q", p.Obstacles, reason)
		}
		p = NewPlan(inventories, Options{Config: threeVoters(t)})
		p.FindTiered(t.Context(), store, true)
		if len(p.Obstacles) > 0 || len(p.Warnings) != 1 {
			t.Errorf("with --allow-missing: %+v", p)
		}
	}
}
