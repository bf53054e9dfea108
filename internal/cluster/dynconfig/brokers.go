package dynconfig

import (
	"context"
	"errors"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// defaults is an immutable view of what topics inherit from the broker.
type defaults struct {
	broker *config.Broker
	// doubtful lists the cleanup settings whose stored default is not in effect.
	doubtful []string
}

// setDefaults runs before the subscribers that resolve topics again, so they see a
// snapshot together with its list of doubtful settings.
func (w *Watcher) setDefaults(b *config.Broker) {
	w.mu.Lock()
	defer w.mu.Unlock()
	d := &defaults{broker: b, doubtful: b.UnappliedCleanupDefaults(w.mu.perBroker.props, w.mu.clusterWide.props)}
	if w.mu.perBroker.err != nil || w.mu.clusterWide.err != nil {
		d.doubtful = config.CleanupKeys()
	}
	w.mu.defaults = d
}

// applyBroker applies the dynamic broker properties. It does so even if they are
// unchanged: rewriting a key store's location is how operators reload the file.
func (w *Watcher) applyBroker(perBroker, clusterWide stored) {
	w.mu.Lock()
	oldPerBroker, oldClusterWide := w.mu.perBroker, w.mu.clusterWide
	perBroker, clusterWide = perBroker.orLast(oldPerBroker), clusterWide.orLast(oldClusterWide)
	w.mu.perBroker, w.mu.clusterWide = perBroker, clusterWide
	w.mu.Unlock()
	failed := perBroker.err != nil || clusterWide.err != nil
	if failed && perBroker.equal(oldPerBroker) && clusterWide.equal(oldClusterWide) {
		return // a retry that failed again
	}
	w.logChange(znode.BrokerConfig(w.o.BrokerID), oldPerBroker.props, perBroker.props)
	w.logChange(znode.BrokerDefaultConfig(), oldClusterWide.props, clusterWide.props)
	for _, warning := range w.o.Config.UpdateStored(perBroker.props, clusterWide.props) {
		w.o.Logger.Warn("ignoring invalid dynamic broker config", "key", warning.Key, "reason", warning.String())
	}
}

// secured reports whether the broker uses TLS, SASL or ACLs.
func secured(c *config.Broker) bool {
	return c.HasAuthorizer() || slices.ContainsFunc(c.Listeners(), func(l config.Listener) bool { return l.Protocol != config.Plaintext })
}

// reencodePasswords rewrites this broker's passwords after a rotation of
// password.encoder.secret.
func (w *Watcher) reencodePasswords(ctx context.Context) error {
	store, path := NewStore(w.o.ZooKeeper), znode.BrokerConfig(w.o.BrokerID).Path()
	for {
		data, stat, err := store.Get(ctx, path)
		if err != nil && !errors.Is(err, jute.ErrNoNode) {
			return err
		}
		props, _ := znode.DecodeConfig(data) // the initial load reports a malformed znode
		encoded, changed, err := w.o.Config.Load().ReencodePasswords(props)
		if err != nil || !changed {
			return err
		}
		w.o.Logger.Info("re-encoding passwords with the new password.encoder.secret", "path", path)
		if _, err = store.Set(ctx, path, znode.EncodeConfig(encoded), stat.Version); !errors.Is(err, jute.ErrBadVersion) {
			return err
		}
	}
}
