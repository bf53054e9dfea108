package broker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/cluster/bootstrap"
	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/declare/spec"
	"barnabas/internal/security"
	"barnabas/internal/service/creation"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// Bootstrap is cluster state that a broker creates at startup, as container
// images do. All fields are optional.
type Bootstrap struct {
	ClusterID string               // used if the cluster has no id yet
	Users     map[string]string    // SCRAM passwords by user; they replace stored ones
	Topics    []creation.TopicSpec // created unless they exist
	Declared  *spec.Spec           // of which all that is missing is created

	Credentials bootstrap.Credentials // stored once per cluster
}

// applyCredentials runs before the users are read, and before any peer is contacted with one of them.
func (b *Broker) applyCredentials(ctx context.Context) error {
	if len(b.bootstrap.Credentials) == 0 {
		return nil
	}
	if !b.config.Load().ControllerOnly() {
		return b.storeFirstUsers(ctx, b.zk)
	}
	zk, err := b.voters.LocalClient()
	if err != nil {
		return err
	}
	defer zk.Close()
	if err := zk.Start(ctx); err != nil {
		return err
	}
	return b.storeFirstUsers(ctx, zk)
}

func (b *Broker) storeFirstUsers(ctx context.Context, zk *zookeeper.Client) error {
	users := b.bootstrap.Credentials
	stored, err := users.Apply(ctx, zk, b.log)
	if !stored {
		return err
	}

	for _, user := range slices.Sorted(maps.Keys(users)) {
		b.auditPassword(user, slices.Sorted(maps.Keys(users[user])))
	}
	return nil
}

// createUsers runs before the server starts, because clients do not retry a
// failed authentication.
func (b *Broker) createUsers(ctx context.Context) error {
	var mechanisms []string
	for _, m := range security.SCRAMs {
		mechanisms = append(mechanisms, m.Name)
	}

	for name, password := range b.bootstrap.Users {
		user := znode.UserConfig(znode.EntityName{Name: name})
		setPassword := func(stored dynconfig.Config) (map[string]string, error) {
			for _, m := range security.SCRAMs {
				credential, err := m.FromPassword(password, []byte(rand.Text()))
				if err != nil {
					return nil, err
				}
				stored.Props[m.Name] = credential.String()
			}
			b.setCredentials(user, stored.Props)
			return stored.Props, nil
		}
		store := dynconfig.NewStore(b.zk)
		err := store.UpdateConfig(ctx, user, setPassword)
		for errors.Is(err, dynconfig.ErrNoController) { // the first election is in progress
			if !pacing.Sleep(ctx, 20*time.Millisecond) {
				return ctx.Err()
			}
			err = store.UpdateConfig(ctx, user, setPassword)
		}
		if err != nil {
			return fmt.Errorf("creating SCRAM user %s: %w", name, err)
		}
		b.auditPassword(name, mechanisms)
	}
	return nil
}

// createTopics creates each topic now if there are enough brokers, and otherwise
// in the background once there are.
func (b *Broker) createTopics(ctx context.Context) error {
	for _, topic := range b.bootstrap.Topics {
		create := func(ctx context.Context) {
			created, err := b.api.Creator.EnsureTopic(ctx, topic)
			if err != nil && ctx.Err() == nil {
				b.log.Error("topic creation at startup failed", "topic", topic.Name, "err", err)
			}
			if created {
				b.auditStartup("CreateTopics", "topic", topic.Name)
			}
		}

		replicas := int(topic.Replicas)
		if replicas < 0 {
			replicas = b.config.Load().Int("default.replication.factor")
		}
		ready := func(ctx context.Context) bool {
			if len(b.metadata.Cluster().Brokers) >= replicas || b.metadata.Topic(topic.Name) != nil {
				return true
			}
			return b.api.Placer.CanPlace(ctx, replicas)
		}

		if ready(ctx) {
			create(ctx)
			continue
		}

		b.log.Warn("topic creation is waiting for more brokers", "topic", topic.Name, "replication_factor", replicas)
		b.running.Go(func() {
			if b.metadata.WaitFor(func() bool { return ready(b.ctx) }, b.ctx.Done()) {
				create(b.ctx)
			}
		})
	}
	return ctx.Err()
}
