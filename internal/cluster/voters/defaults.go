package voters

import (
	"context"
	"errors"
	"net"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

const (
	// leaderPoll is short, so that the defaults are published before a broker has started.
	leaderPoll   = 10 * time.Millisecond
	publishRetry = time.Second

	deleteTopicEnable = "delete.topic.enable"
)

// publishDefaults makes this voter's defaults for new topics those of the cluster, or withdraws
// the ones that it has published before. It returns when that is done or ctx has ended.
func (s *Service) publishDefaults(ctx context.Context) {
	c := s.o.Config
	own := znode.TopicDefaults{Node: c.ID(), Partitions: c.Int32("num.partitions"), Factor: c.Int32("default.replication.factor")}
	own.NoDeletion = !c.Bool(deleteTopicEnable)
	for {
		delay := leaderPoll
		if s.Waiting() == "" {
			err := s.writeDefaults(ctx, own)
			if err == nil || ctx.Err() != nil {
				return
			}
			if _, ok := s.failures.Allow(znode.TopicDefaultsPath, time.Now()); ok {
				s.log.Warn("publishing the defaults for new topics failed", "err", err)
			}
			delay = publishRetry
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(delay):
		}
	}
}

func (s *Service) writeDefaults(ctx context.Context, own znode.TopicDefaults) error {
	stored, err := znode.DecodeTopicDefaults(s.local.Data(znode.TopicDefaultsPath))
	unset := own.Partitions == 1 && own.Factor == 1 && !own.NoDeletion
	overrules := stored.NoDeletion && s.o.Config.IsSet(deleteTopicEnable) // the voter that forbade it may be gone
	published := err == nil && (stored.Node == own.Node || overrules)
	if unset && !published || published && stored == own {
		return nil
	}
	zk, err := s.localClient()
	if err != nil {
		return err
	}
	defer zk.Close()
	if err := zk.Start(ctx); err != nil {
		return err
	}
	if unset {
		if err = zk.Delete(ctx, znode.TopicDefaultsPath, zookeeper.AnyVersion); errors.Is(err, jute.ErrNoNode) {
			return nil
		}
		return err
	}
	if _, err = zk.Set(ctx, znode.TopicDefaultsPath, own.Encode(), zookeeper.AnyVersion); errors.Is(err, jute.ErrNoNode) {
		// Nodes bypass ACLs, so this one restricts only ZooKeeper's other clients.
		readOnly := jute.ACL{Perms: jute.PermRead, ID: jute.ID{Scheme: "world", ID: "anyone"}}
		_, err = zk.Do(ctx, zookeeper.CreateOp(znode.TopicDefaultsPath, own.Encode(), jute.Persistent, readOnly))
	}
	if errors.Is(err, jute.ErrNodeExists) { // another voter has started at the same time
		return nil
	}
	return err
}

// localClient returns a client of the server in this process. It is not started.
func (s *Service) localClient() (*zookeeper.Client, error) {
	return zookeeper.New(zookeeper.Options{Connect: "embedded:0", Logger: s.log,
		Dial: func(ctx context.Context, _ string) (net.Conn, error) { return s.local.DialAsOwner(ctx, "kafka") }})
}
