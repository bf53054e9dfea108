package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file keeps the configs that a restore has paused, and applies them when the operator resumes.

// savePaused stores each topic's paused configs in a znode, for ResumeCommand to apply. Reservations also uses these
// znodes to learn the restore's topic names.
func (r *restorer) savePaused(ctx context.Context, c *contents) error {
	saved, err := glob(ctx, r.o.ZooKeeper, znode.PausedTopics+"/*")
	if err != nil {
		return err
	}
	for name, id := range c.ids {
		_, paused := r.o.topicConfigs(c, c.Topics[id])
		if at, data := znode.PausedTopics+"/"+name, znode.EncodeConfig(paused); !slices.Equal(saved[at], data) {
			if err := r.put(ctx, at, data); err != nil {
				return err
			}
		}
	}
	return nil
}

// countPaused returns how many restored topics wait for ResumeCommand, or 0 if ZooKeeper does not respond in time.
func (o *Options) countPaused(ctx context.Context) (n int) {
	ctx, cancel := context.WithTimeout(ctx, commandWait/2)
	defer cancel()
	names, _, _ := o.ZooKeeper.Children(ctx, znode.PausedTopics)
	for _, name := range names {
		if o.restored(name) {
			n++
		}
	}
	return n
}

// restored reports whether a restore or another link has finished with a topic, even if the copy was given up. It is
// false if the topic has since been deleted, or created again.
func (o *Options) restored(topic string) bool {
	_, ends := o.Mirrors.Copied(topic)
	return ends != nil && o.Metadata.Topic(topic) != nil
}

// Resumed is the response to ResumeCommand and KeepCommand, whose request is a topic, or "" for all.
type Resumed struct {
	Topics   []string `json:"topics"`
	Problems []string `json:"problems,omitempty"` // of topics that stay paused
	// Retention has, by topic, the retention overrides that apply from now on.
	Retention map[string]map[string]string `json:"retention_overrides,omitempty"`
}

func (r *restorer) serveResume(ctx context.Context, only string) (*Resumed, error) {
	return r.resumeTopics(ctx, only, false)
}

func (r *restorer) serveKeep(ctx context.Context, only string) (*Resumed, error) {
	return r.resumeTopics(ctx, only, true)
}

// resumeTopics ends the pause of one topic, or of all. With keep, their retention stays as it is.
func (r *restorer) resumeTopics(ctx context.Context, only string, keep bool) (*Resumed, error) {
	if !r.o.IsController() {
		return nil, wire.NotController
	}
	r.mu.Take()
	defer r.mu.Release()
	if err := r.checkFinished(ctx, only); err != nil {
		return nil, err
	}

	// A stale read would undo a change of retention that another broker has just acknowledged.
	if err := r.o.ZooKeeper.Barrier(ctx); err != nil {
		return nil, err
	}
	saved, err := glob(ctx, r.o.ZooKeeper, znode.PausedTopics+"/*")
	if err != nil {
		return nil, err
	}

	resumed := &Resumed{Topics: []string{}, Retention: map[string]map[string]string{}}
	for _, at := range slices.Sorted(maps.Keys(saved)) {
		name := path.Base(at)
		if only != "" && name != only {
			continue
		}
		if r.o.restored(name) {
			retention, err := r.resume(ctx, name, keep)
			if err != nil {
				resumed.Problems = append(resumed.Problems, fmt.Sprintf("topic %s: %v", name, err))
				continue
			}
			resumed.Topics = append(resumed.Topics, name)
			resumed.Retention[name] = retention
		}
		if err := dynconfig.NewStore(r.o.ZooKeeper).Delete(ctx, at, zookeeper.AnyVersion); err != nil {
			return nil, err
		}
	}
	return resumed, nil
}

// checkFinished returns an error if a restore that may include the topic is running, or has a report that no command
// has printed. A running restore may still create or fill its topics. An empty topic stands for all.
func (r *restorer) checkFinished(ctx context.Context, topic string) error {
	restores, err := glob(ctx, r.o.ZooKeeper, znode.Restores+"/*")
	if err != nil {
		return err
	}
	for at := range restores {
		plan, status, err := r.current(ctx, linkNamed(path.Base(at)))
		if err != nil {
			return err
		}
		concerned := topic == "" || plan.As == "" || plan.As == topic
		if concerned && awaitsCommand(plan, status) {
			return fmt.Errorf("a restore has not finished; first repeat barnabas restore%s", quoteOptions(plan.Selection))
		}
	}
	return nil
}

// resume applies a topic's paused configs, except those that the operator has set meanwhile. With keep, the paused
// retention limits stay unlimited. It returns the topic's retention overrides.
func (r *restorer) resume(ctx context.Context, name string, keep bool) (map[string]string, error) {
	// The operator may have changed this topic while earlier topics were resumed.
	store := dynconfig.NewStore(r.o.ZooKeeper)
	data, _, err := store.Get(ctx, path.Join(znode.PausedTopics, name))
	if err != nil {
		return nil, err
	}
	paused, err := znode.DecodeConfig(data)
	current, currentErr := store.Config(ctx, znode.TopicConfig(name))
	if err := errors.Join(err, currentErr); err != nil {
		return nil, err
	}

	retention, tiering := stillPaused(paused, current.Props)
	if keep { // setting the values again records the choice, even if tiering then fails
		for key := range retention {
			retention[key] = unlimited
		}
	}
	if err := r.alter(ctx, name, retention); err != nil {
		return nil, err
	}
	if err := r.alter(ctx, name, tiering); err != nil {
		return nil, fmt.Errorf("retention is resumed, but not tiering: %w; "+
			"fix that or set remote.storage.enable=false, and repeat the command", err)
	}

	overrides := map[string]string{}
	maps.Copy(overrides, current.Props)
	maps.Copy(overrides, retention)
	maps.DeleteFunc(overrides, func(key, value string) bool { return value == "" || !slices.Contains(retentionKeys, key) })
	return overrides, nil
}

// stillPaused returns the paused configs that the operator has not overridden since the restore.
func stillPaused(paused, current map[string]string) (retention, tiering map[string]string) {
	retention, tiering = map[string]string{}, map[string]string{}
	for key, value := range paused {
		switch {
		case !configuresTiering(key) && current[key] == unlimited:
			retention[key] = value
		case configuresTiering(key) && current[key] == "" && current["remote.storage.enable"] != "false":
			tiering[key] = value
		}
	}
	return retention, tiering
}

// unpause turns a restored topic's configs into those that it will have once it is resumed.
func unpause(configs map[string]string, data []byte) error {
	paused, err := znode.DecodeConfig(data)
	retention, tiering := stillPaused(paused, configs)
	maps.Copy(configs, tiering)
	for key, value := range retention {
		if configs[key] = value; value == "" {
			delete(configs, key)
		}
	}
	return err
}

// alter sets a topic's configs, and deletes those with an empty value. It uses IncrementalAlterConfigs, which
// validates the configs and prepares tiering.
func (r *restorer) alter(ctx context.Context, name string, configs map[string]string) error {
	if len(configs) == 0 {
		return nil
	}
	resource := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
	}
	for key, value := range configs {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value}
		if value == "" {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, change)
	}
	request := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	response, err := r.o.Send(ctx, r.o.BrokerID, request)
	if err != nil {
		return err
	}
	result := response.(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
	return wire.ResponseError(result.ErrorCode, result.ErrorMessage)
}
