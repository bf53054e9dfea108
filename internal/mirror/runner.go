package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/logburst"
	"barnabas/internal/sys/tokenbucket"
)

// runner is a broker's work for one link, until its source, secrets or flags change.
type runner struct {
	s        *Service
	link     linkNode // when it started; see current
	log      *slog.Logger
	events   *logburst.Logger // for what may happen to many partitions at once
	cancel   context.CancelFunc
	source   func() (Source, error) // opens it once
	reassign chan struct{}          // wakes copyPartitions

	copies         atomic.Pointer[map[wire.TopicPartition]*partitionCopy]
	findings       atomic.Pointer[findings]
	bytes, expired atomic.Int64

	syncing  lock // guards the following fields
	sample   sample
	upgraded bool // all brokers were seen to record the origins of commits

	mu struct {
		sync.Mutex
		rate tokenbucket.Bucket
	}
}

func (s *Service) startRunner(link linkNode) *runner {
	const eventsPerSecond = 10
	ctx, cancel := context.WithCancel(s.ctx)
	r := &runner{s: s, link: link, log: s.log.With("link", link.Name), cancel: cancel,
		reassign: make(chan struct{}, 1), syncing: make(lock, 1)}
	r.events = logburst.New(r.log, eventsPerSecond)
	r.source = sync.OnceValues(func() (Source, error) { return s.openSource(link) })
	r.copies.Store(new(map[wire.TopicPartition]*partitionCopy))
	r.findings.Store(&findings{})
	s.running.Go(func() {
		var syncing sync.WaitGroup
		syncing.Go(func() { r.keepInSync(ctx) })
		r.copyPartitions(ctx)
		syncing.Wait()
		r.events.Flush()
		if source, err := r.source(); err == nil {
			source.Close()
		}
	})
	return r
}

var errLinkChanged = errors.New("the link was paused, finished or deleted")

// current returns the link, and errLinkChanged unless it is mirroring.
func (r *runner) current(in *state) (linkNode, error) {
	link := in.links[r.link.Name]
	if link.ID != r.link.ID || link.Paused || link.Finished {
		return link, errLinkChanged
	}
	return link, nil
}

// describe is Source.Topics, with a check of the source's identity.
func (r *runner) describe(ctx context.Context, names []string) (Source, map[string]SourceTopic, error) {
	source, err := r.source()
	if err != nil {
		return nil, nil, err
	}
	cluster, topics, err := source.Topics(ctx, names)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read from the source: %w", err)
	}
	return source, topics, r.link.checkCluster(cluster)
}

func (l linkNode) checkCluster(found string) error {
	if found == l.Cluster {
		return nil
	}
	return fmt.Errorf("%s is cluster %s, but the link copies from cluster %s; correct the address with "+
		"`mirror update`, or keep the copy with `mirror failover`", l.Source, found, l.Cluster)
}

func (s *Service) openSource(link linkNode) (Source, error) {
	open := s.o.Sources[link.Kind]
	if open == nil {
		return nil, fmt.Errorf("unknown kind of source %q", link.Kind)
	}
	secrets, err := link.secrets(s.o.Broker.Config.Load())
	if err != nil {
		return nil, err
	}
	return open(link.Link, secrets)
}

// passwordKey is any property that package config encodes.
const passwordKey = "sasl.jaas.config"

func (l *linkNode) setSecrets(c *config.Broker, secrets map[string]string) error {
	if l.Secrets, l.Encrypted = "", false; len(secrets) == 0 {
		return nil
	}
	plain, _ := json.Marshal(secrets) // cannot fail for this type
	encoded, err := c.EncodePasswords(map[string]string{passwordKey: string(plain)})
	if errors.Is(err, config.ErrNoSecret) {
		l.Secrets = string(plain)
		return nil
	}
	l.Secrets, l.Encrypted = encoded[passwordKey], true
	return err
}

// storesPlainSecret reports whether a password or private key is stored without encryption.
func (l linkNode) storesPlainSecret() bool {
	var secrets map[string]string
	if l.Encrypted || json.Unmarshal([]byte(l.Secrets), &secrets) != nil {
		return false
	}
	usesRole := secrets["sasl.mechanism"] == "AWS_MSK_IAM" && secrets["awsSecretAccessKey"] == ""
	hasLogin := secrets["sasl.mechanism"] != "" && !usesRole
	return hasLogin || secrets["ssl.keystore.key"] != ""
}

func (l linkNode) secrets(c *config.Broker) (secrets map[string]string, err error) {
	if l.Secrets == "" {
		return nil, nil
	}
	stored := map[string]string{passwordKey: l.Secrets}
	if l.Encrypted {
		stored, _, _ = c.ReencodePasswords(stored) // for password.encoder.old.secret
		stored, _ = c.DecodePasswords(stored)
	}
	if json.Unmarshal([]byte(stored[passwordKey]), &secrets) != nil {
		return nil, errors.New("cannot decrypt the link's credentials: all brokers need the same " +
			"password.encoder.secret; after changing it, run `mirror update --source-config`")
	}
	return secrets, nil
}
