package rebuild

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"barnabas/internal/bucket"
	"barnabas/internal/config"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/tier"
	"barnabas/internal/zk/znode"
)

// noGeneration fills a list of ended generations. An empty list would delete all earlier ones.
const noGeneration = -1

// RemoteStore opens the tiered storage of a configuration. It returns nil if there is none.
func RemoteStore(c *config.Broker) (bucket.Store, error) {
	if !c.Bool(config.TierEnable) {
		return nil, nil
	}
	settings, err := bucket.ParseSettings("rsm.config.", c.String)
	if err != nil {
		return nil, err
	}
	return settings.Open(tier.Prefix)
}

// FindTiered turns tiering on for the topics that have objects in the remote store, which it only
// reads. Otherwise their logs would begin at the local start, and consumers would skip the rest.
// store is nil if this node has none.
func (p *Plan) FindTiered(ctx context.Context, store bucket.Store, allowMissing bool) {
	var err error
	switch {
	case store != nil:
		err = p.listStore(ctx, store)
	case p.usesTiering:
		err = fmt.Errorf("this node lacks %s and the rsm.config properties of the brokers; pass them with --override", config.TierEnable)
	}
	switch {
	case err == nil:
	case errors.Is(err, bucket.ErrUnmarked):
		p.warn("the remote store is empty. If any topic was tiered, mount the store or correct its properties before you go on")
	case allowMissing:
		p.warn("the remote records of tiered topics may be missing, because the remote store cannot be read: %v", err)
	default:
		p.reject("the remote store, which shows the tiered topics, cannot be read: %v. If it is gone, pass --allow-missing", err)
	}
}

func (p *Plan) listStore(ctx context.Context, store bucket.Store) error {
	if err := bucket.Verify(ctx, store, p.ClusterID); err != nil {
		return err
	}
	ids, err := store.Children(ctx, "")
	if err != nil {
		return err
	}

	for i := range p.Topics {
		t := &p.Topics[i]
		if t.Internal || !slices.Contains(ids, t.ID.String()) {
			continue
		}
		if err := p.findGeneration(ctx, store, t); err != nil {
			return err
		}
	}

	for _, u := range p.updates {
		if u.stored.Tiered == nil && !slices.Contains(ids, u.assignment.ID.String()) {
			continue
		}
		if err := p.compareGeneration(ctx, store, u); err != nil {
			return err
		}
	}
	return nil
}

// compareGeneration finds the objects of a stored topic that its metadata does not lead to.
func (p *Plan) compareGeneration(ctx context.Context, store bucket.Store, u *update) error {
	generations, err := numberedChildren(ctx, store, u.assignment.ID.String()+"/")
	if err != nil {
		return err
	}

	known := u.stored.Tiered
	if u.recreated() {
		known = nil
	}
	if len(generations) == 0 {
		if known != nil && len(known.Catalogs) > 0 {
			p.warn("%s is tiered in this metadata, but the remote store has none of its objects. "+
				"If you turned its tiering off after the copy, do that again once the nodes run", u.name)
		}
		return nil
	}

	switch latest := slices.Max(generations); {
	case known == nil, known.Unused && latest == known.Generation:
		u.reasons = append(u.reasons, "its tiering was turned on")
	case latest > known.Generation:
		u.required = true
		u.reasons = append(u.reasons, "its tiering was turned off and on again")
	default:
		return nil
	}

	// The retention has probably changed with the tiering (invariant 2).
	t := Topic{Name: u.name, ID: u.assignment.ID, Partitions: make([]Partition, len(u.assignment.Partitions)), Configs: map[string]string{}}
	if !u.recreated() {
		maps.Copy(t.Configs, u.stored.Configs)
		delete(t.Configs, "remote.log.delete.on.disable")
	}
	maps.Copy(t.Configs, topicConfigs(nil, nil))

	err = p.findGeneration(ctx, store, &t)
	u.configs = t.Configs
	u.tiered = t.Tiered
	return err
}

// findGeneration takes the latest generation that has objects. Turning tiering off begins a new
// one, and only the lost metadata said which was in use.
func (p *Plan) findGeneration(ctx context.Context, store bucket.Store, t *Topic) error {
	generations, err := numberedChildren(ctx, store, t.ID.String()+"/")
	if err != nil || len(generations) == 0 {
		return err
	}
	latest := slices.Max(generations)
	prefix := fmt.Sprintf("%s/%d/", t.ID, latest)
	partitions, err := numberedChildren(ctx, store, prefix)
	if err != nil {
		return err
	}
	if len(generations) > 1 {
		p.warn("%s has been tiered more than once. The objects below %s are served, and the earlier ones are kept", t.Name, prefix)
	}
	if last := slices.Max(partitions); int(last) >= len(t.Partitions) {
		p.warn("the remote store has partition %d of %s, which no node has. Add it with barnabas topics alter %s --partitions %d --bootstrap-server HOST:PORT",
			last, t.Name, problem.Quote(t.Name), last+1)
	}
	t.Tiered = &znode.TieredTopic{Name: t.Name, Generation: latest, Catalogs: partitions, Ended: []int32{noGeneration}}
	t.Configs["remote.storage.enable"] = "true"
	// The brokers' defaults must not delete local records either (invariant 2).
	t.Configs["local.retention.ms"] = "-2"
	t.Configs["local.retention.bytes"] = "-2"
	return nil
}

// numberedChildren returns the directories below a prefix that have a number for a name, and an
// object. Some servers also list directories that are empty.
func numberedChildren(ctx context.Context, store bucket.Store, prefix string) ([]int32, error) {
	names, err := store.Children(ctx, prefix)
	if err != nil {
		return nil, err
	}
	var numbers []int32
	for _, name := range names {
		number, err := strconv.ParseUint(name, 10, 31)
		if err != nil {
			continue
		}
		for _, err := range store.List(ctx, prefix+name+"/") {
			if err != nil {
				return nil, err
			}
			numbers = append(numbers, int32(number))
			break
		}
	}
	return numbers, nil
}
