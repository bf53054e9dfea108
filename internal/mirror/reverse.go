package mirror

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"barnabas/internal/protocol/command"
	"barnabas/internal/zk/znode"
)

// originsCommand asks any broker which of its cluster's topics were mirrored, and from where.
const originsCommand = "mirror.origins"

type topicOrigin struct {
	Origin
	ID       topicID
	Finished bool
}

func (s *Service) origins(_ context.Context, _ struct{}) (map[string]topicOrigin, error) {
	origins := map[string]topicOrigin{}
	for name, t := range s.state().topics {
		origins[name] = topicOrigin{t.Origin, t.ID, t.State == Finished}
	}
	return origins, nil
}

// findReversed returns the topics that the source has mirrored from this cluster, with their ids there.
func (s *Service) findReversed(ctx context.Context, link linkNode, source Source,
	topics map[string]SourceTopic) (map[string]topicID, error) {
	var origins map[string]topicOrigin
	if cluster, live := source.(Cluster); live {
		if err := command.Call(ctx, cluster.Request, originsCommand, struct{}{}, &origins); err != nil {
			return nil, fmt.Errorf("--reverse: asking the source what it has mirrored: %w", err)
		}
	}
	matches, _ := matcher(link.Topics) // it was validated
	reversed := map[string]topicID{}
	for name, o := range origins {
		switch local := s.o.Broker.Metadata.Topic(name); {
		case local == nil || !matches(name) || o.ID != topicID(topics[name].ID):
		case o.Origin != Origin{s.o.Broker.ClusterID, topicID(local.ID)}:
		case !o.Finished:
			return nil, fmt.Errorf("the source still mirrors %s from this cluster; promote or fail it over there first", name)
		case len(topics[name].Partitions) < len(local.Partitions):
			return nil, fmt.Errorf("topic %s has %d partitions here; add the missing ones at the source first",
				name, len(local.Partitions))
		default:
			if err := s.checkNotTiered(ctx, name); err != nil {
				return nil, err
			}
			reversed[name] = o.ID
		}
	}
	if len(reversed) == 0 {
		return nil, errors.New("--reverse: the source has mirrored none of these topics from this cluster")
	}
	return reversed, nil
}

// checkNotTiered rejects a topic with remote segments, which cannot be truncated.
func (s *Service) checkNotTiered(ctx context.Context, topic string) error {
	c, err := s.o.Broker.ZooKeeper.Config(ctx, znode.TopicConfig(topic))
	if strings.EqualFold(strings.TrimSpace(c.Props["remote.storage.enable"]), "true") {
		return fmt.Errorf("topic %s is tiered here, and cannot become a mirror; leave it out of --topics", topic)
	}
	return err
}
