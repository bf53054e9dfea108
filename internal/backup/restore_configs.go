package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/config"
	"barnabas/internal/mirror"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	minISR    = "min.insync.replicas"
	unlimited = "-1"
)

func limitMinISR(configs map[string]string, brokers int) {
	if n, _ := strconv.Atoi(configs[minISR]); n > brokers {
		configs[minISR] = strconv.Itoa(brokers)
	}
}

func configuresTiering(key string) bool {
	return strings.HasPrefix(key, "remote.") || strings.HasPrefix(key, "local.retention.")
}

// uploads reports whether the original moved its records to tiered storage.
func (t *topic) uploads() bool {
	return config.Tiered(t.Configs) && !strings.EqualFold(strings.TrimSpace(t.Configs["remote.log.copy.disable"]), "true")
}

// planTiering has tiered topics tiered from their first record, if this cluster can do that. If not, the
// restore goes on without: a backup must outlive the remote store, and a drill needs none.
func (r *restorer) planTiering(ctx context.Context, plan *znode.Restore, s *snapshot) {
	c := selectContents(s, *plan)
	var names []string
	for name, id := range c.ids {
		if c.Topics[id].uploads() {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return
	}
	err := r.o.CheckTiering(ctx)
	plan.Tiered = err == nil
	if err == nil {
		return
	}
	topics := slices.Min(names)
	if len(names) > 1 {
		topics += fmt.Sprintf(" and %d more", len(names)-1)
	}
	plan.Warnings = append(plan.Warnings,
		fmt.Sprintf("local disks must hold all records of the tiered topics (%s), because they cannot be tiered now: %v", topics, err))
}

// topicConfigs returns the overrides of a restored topic, and those that wait for the operator.
// Restored records are old, so retention would remove them before anybody has looked.
func (d Destination) topicConfigs(c *contents, t *topic) (configs, paused map[string]string) {
	configs, paused = map[string]string{}, map[string]string{}
	for key, here := range topicDefaults(d.Config.Load()) {
		applies := !configuresTiering(key) || config.Tiered(t.Configs)
		if there, ok := c.Defaults[key]; ok && there != here && applies {
			configs[key] = there
		}
	}
	maps.Copy(configs, t.Configs)
	tiersAtOnce := c.tiered && t.uploads()
	for key, value := range configs {
		if configuresTiering(key) && !tiersAtOnce {
			paused[key] = value
			delete(configs, key)
		} else if strings.HasSuffix(key, ".throttled.replicas") {
			delete(configs, key)
		}
	}
	limitMinISR(configs, c.brokers)
	for _, key := range []string{"retention.ms", "retention.bytes"} {
		paused[key], configs[key] = configs[key], unlimited
	}
	return configs, paused
}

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

// countPaused returns how many restored topics wait for ResumeCommand, as far as ZooKeeper says in time.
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

// restored is false for a topic that has been deleted, or created again, since its restore.
func (o *Options) restored(topic string) bool {
	_, ends := o.Mirrors.Copied(topic)
	return ends != nil && o.Metadata.Topic(topic) != nil
}

// Resumed is the response to ResumeCommand, whose request is a topic, or "" for all.
type Resumed struct {
	Topics   []string `json:"topics"`
	Problems []string `json:"problems,omitempty"` // of topics that stay paused
}

func (r *restorer) serveResume(ctx context.Context, only string) (*Resumed, error) {
	if !r.o.IsController() {
		return nil, wire.NotController
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.checkFinished(ctx, only); err != nil {
		return nil, err
	}
	saved, err := glob(ctx, r.o.ZooKeeper, znode.PausedTopics+"/*")
	if err != nil {
		return nil, err
	}
	resumed := &Resumed{Topics: []string{}}
	for _, at := range slices.Sorted(maps.Keys(saved)) {
		name := path.Base(at)
		if only != "" && name != only {
			continue
		}
		if r.o.restored(name) {
			if err := r.resume(ctx, name, saved[at]); err != nil {
				resumed.Problems = append(resumed.Problems, fmt.Sprintf("topic %s: %v", name, err))
				continue
			}
			resumed.Topics = append(resumed.Topics, name)
		}
		if err := dynconfig.NewStore(r.o.ZooKeeper).Delete(ctx, at, zookeeper.AnyVersion); err != nil {
			return nil, err
		}
	}
	return resumed, nil
}

// checkFinished rejects a request while a restore may still create or fill its topics.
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
		if concerned && status != nil && plan.FinishedBy == "" {
			return fmt.Errorf("a restore has not finished; first repeat barnabas restore%s", plan.Selection)
		}
	}
	return nil
}

// resume applies a topic's paused configs, except those that the operator has set meanwhile.
func (r *restorer) resume(ctx context.Context, name string, data []byte) error {
	paused, err := znode.DecodeConfig(data)
	current, currentErr := dynconfig.NewStore(r.o.ZooKeeper).Config(ctx, znode.TopicConfig(name))
	if err := errors.Join(err, currentErr); err != nil {
		return err
	}
	retention, tiering := stillPaused(paused, current.Props)
	if err := r.alter(ctx, name, retention); err != nil {
		return err
	}
	if err := r.alter(ctx, name, tiering); err != nil {
		return fmt.Errorf("retention is resumed, but not tiering: %w; "+
			"fix that or set remote.storage.enable=false, and repeat the command", err)
	}
	return nil
}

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

// alter goes through the API, which validates the configs and prepares tiering.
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
	return mirror.ResponseError(result.ErrorCode, result.ErrorMessage)
}
