// Package kafkasource is the mirror.Source for a cluster that speaks Kafka's protocol. It is an
// ordinary client that changes nothing at the source, and does without topic ids and the
// administrative APIs where they are missing.
//
// Metadata, configs and groups are read with franz-go. Records are fetched on connections of
// package peer, which reuse their buffers. A reader belongs to one goroutine. The lock of the
// seeds is held while franz-go closes its connections to the former ones.
package kafkasource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/mirror"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const (
	dialTimeout  = 5 * time.Second
	retryTimeout = 3 * time.Second // the link retries too, and reports the error meanwhile
)

var _ mirror.Cluster = (*source)(nil)

type source struct {
	*kgo.Client
	clientID   string
	dialer     peer.Dialer
	seeds      *seeds
	silent     *silentBrokers
	cluster    atomic.Pointer[string] // the id in the last metadata
	controller atomic.Pointer[int32]  // likewise; nil once it has failed
	addresses  sync.Map               // by broker id
	apis       atomic.Pointer[servedAPIs]

	seesCoordinators atomic.Bool // the last listing of groups could describe the offsets topic
}

// Opener returns the mirror.Opener. A link's secrets are the result of [Secrets].
func Opener(dial func(ctx context.Context, network, address string) (net.Conn, error), broker *config.Broker) mirror.Opener {
	return func(link mirror.Link, secrets map[string]string) (mirror.Source, error) {
		inlined := secrets
		if usesIAM(secrets) {
			inlined = withoutSASL(secrets)
		}
		transport, mechanism, err := security.FromInline(inlined, dial)
		if err == nil && usesIAM(secrets) {
			mechanism, err = iamMechanism(secrets, broker)
		}
		if err != nil {
			return nil, fmt.Errorf("--source-config: %w", err)
		}

		s := &source{clientID: cmp.Or(secrets["client.id"], "barnabas-mirror-"+link.Name)}
		s.silent = newSilentBrokers(transport, func(node int32) kmsg.Requestor { return s.Broker(int(node)) })
		s.dialer = s.silent

		versions := kversion.Stable()
		versions.SetMaxKeyVersion(int16(kmsg.OffsetFetch), offsetsByName)
		bootstrap := strings.Split(link.Source, ",")
		options := []kgo.Opt{
			kgo.MaxVersions(versions),
			kgo.SeedBrokers(bootstrap...), kgo.ClientID(s.clientID), kgo.DisableClientMetrics(),
			kgo.RetryTimeout(retryTimeout), kgo.RequestRetries(3), kgo.MetadataMinAge(100 * time.Millisecond),
			kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
			kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
				ctx, cancel := context.WithTimeout(ctx, dialTimeout)
				defer cancel()
				return s.silent.Dial(ctx, address)
			}),
		}
		if mechanism != nil {
			options = append(options, kgo.SASL(mechanism))
			s.dialer = peer.SASL{Dialer: s.silent, Mechanism: mechanism, ClientID: s.clientID, Negotiate: true}
		}

		if s.Client, err = kgo.NewClient(options...); err != nil {
			return nil, fmt.Errorf("--source: %w", err)
		}
		s.seeds = newSeeds(bootstrap, s.UpdateSeedBrokers)
		return s, nil
	}
}

// Topics returns the source's cluster id and those of the named topics that may exist, or all topics if names
// is empty. It also notes the controller and the brokers' addresses, which RequestController and the readers
// use, and updates the seeds and the avoided brokers.
func (s *source) Topics(ctx context.Context, names []string) (string, map[string]mirror.SourceTopic, error) {
	const oldest = 5 // with Kafka 1.0; before version 4, asking for a topic could create it
	request := kmsg.MetadataRequest{}
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}

	response, err := request.RequestWith(ctx, s)
	switch {
	case err != nil:
		s.seeds.follow(nil)
		return "", nil, err
	case response.Version < oldest:
		return "", nil, fmt.Errorf("it serves only version %d of Metadata; a link needs version %d", response.Version, oldest)
	case len(response.Brokers) == 0:
		s.seeds.follow(nil)
		return "", nil, errors.New("it has no metadata yet")
	}

	cluster := cmp.Or(response.ClusterID, new(""))
	s.cluster.Store(cluster)
	s.controller.Store(new(response.ControllerID))
	var live []string
	for _, b := range response.Brokers {
		address := addressOf(b)
		s.addresses.Store(b.NodeID, address)
		live = append(live, address)
	}
	s.seeds.follow(live)
	s.silent.follow(response)

	topics := map[string]mirror.SourceTopic{}
	for _, t := range response.Topics {
		if t.Topic == nil || wire.Code(t.ErrorCode) == wire.UnknownTopicOrPartition {
			continue
		}
		topic := mirror.SourceTopic{ID: t.TopicID, Err: sourceError(t.ErrorCode),
			Partitions: slices.Repeat([]mirror.Location{{Node: -1}}, len(t.Partitions))}
		for _, p := range t.Partitions {
			if p.Partition >= 0 && int(p.Partition) < len(t.Partitions) {
				topic.Partitions[p.Partition] = mirror.Location{Node: p.Leader, Epoch: p.LeaderEpoch}
			}
			topic.Replicas = min(cmp.Or(topic.Replicas, len(p.Replicas)), len(p.Replicas)) // others may be moving
		}
		topics[*t.Topic] = topic
	}
	return *cluster, topics, nil
}

// RequestController sends a request to the controller that Topics last saw. If none is known, the request
// fails, or a command gets NotController, it looks the controller up and sends the request there. A request
// may therefore be sent twice.
func (s *source) RequestController(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	if err := s.require(ctx, kmsg.Key(request.Key())); err != nil {
		return nil, err
	}
	if known := s.controller.Load(); known != nil && *known >= 0 {
		response, err := s.Broker(int(*known)).Request(ctx, request)
		described, isCommand := response.(*kmsg.DescribeClusterResponse)
		deposed := isCommand && wire.Code(described.ErrorCode) == wire.NotController
		if err == nil && !deposed {
			return response, nil
		}
		s.controller.CompareAndSwap(known, nil)
	}
	noTopics := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	cluster, err := noTopics.RequestWith(ctx, s)
	if err != nil {
		return nil, err
	}
	if cluster.ControllerID < 0 {
		return nil, wire.NotController
	}
	return s.Broker(int(cluster.ControllerID)).Request(ctx, request)
}

func sourceError(code int16) error {
	if code == 0 {
		return nil
	}
	return fmt.Errorf("the source responded with %w", wire.Code(code))
}

// Configs returns each topic's values of plan.EffectiveKeys, and its overrides of plan.OverrideKeys and of
// configs that Kafka lacks. If some topics cannot be described, it returns the others with an error. If the
// source does not serve DescribeConfigs, all topics get empty configs.
func (s *source) Configs(ctx context.Context, topics []string) (map[string]mirror.SourceConfigs, error) {
	all := map[string]mirror.SourceConfigs{}
	served, err := s.serves(ctx, kmsg.DescribeConfigs)
	if err != nil {
		return nil, err
	}
	if !served {
		for _, name := range topics {
			all[name] = mirror.SourceConfigs{}
		}
		return all, nil
	}
	request := kmsg.DescribeConfigsRequest{}
	for _, name := range topics {
		request.Resources = append(request.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
	}
	response, err := request.RequestWith(ctx, s)
	if err != nil {
		return nil, err
	}
	for _, r := range response.Resources {
		if r.ErrorCode != 0 {
			err = fmt.Errorf("DescribeConfigs: %w", sourceError(r.ErrorCode))
			if wire.Code(r.ErrorCode) == wire.InvalidConfig && r.ErrorMessage != nil { // it names a value that is too long
				err = fmt.Errorf("%w: %s", err, *r.ErrorMessage)
			}
			continue
		}

		configs := mirror.SourceConfigs{Values: map[string]string{}}
		for _, c := range r.Configs {
			override := c.Source == kmsg.ConfigSourceDynamicTopicConfig || (response.Version == 0 && !c.IsDefault)
			wanted := slices.Contains(plan.OverrideKeys, c.Name) || plan.IsForeignConfig(c.Name) // the link lists those
			effective := slices.Contains(plan.EffectiveKeys, c.Name)
			switch {
			case c.Value == nil:
			case override && (wanted || effective):
				configs.Values[c.Name] = *c.Value
				configs.FromBarnabas = configs.FromBarnabas || config.IsSchemaKey(c.Name) && s.apis.Load().barnabas
			case effective:
				configs.Values[c.Name] = *c.Value
				configs.Inherited = append(configs.Inherited, c.Name)
			}
		}
		all[r.ResourceName] = configs
	}
	return all, err
}

// The timestamps of ListOffsets.
const (
	latest   = -1
	earliest = -2
)

func (s *source) Ends(ctx context.Context, partitions []wire.TopicPartition) (map[wire.TopicPartition]int64, error) {
	return listOffsets(ctx, s, inAnyEpoch(partitions), latest)
}

func (s *source) Starts(ctx context.Context, partitions []wire.TopicPartition) (map[wire.TopicPartition]int64, error) {
	return listOffsets(ctx, s, inAnyEpoch(partitions), earliest)
}

func inAnyEpoch(partitions []wire.TopicPartition) []mirror.Position {
	from := make([]mirror.Position, len(partitions))
	for i, tp := range partitions {
		from[i] = mirror.Position{TopicPartition: tp, Epoch: -1}
	}
	return from
}

// listOffsets returns the partitions' offsets for a timestamp, which is earliest or latest. If any is
// missing, it returns an error along with those that it has found.
func listOffsets(ctx context.Context, to kmsg.Requestor, from []mirror.Position,
	timestamp int64) (map[wire.TopicPartition]int64, error) {
	offsets := map[wire.TopicPartition]int64{}
	if len(from) == 0 {
		return offsets, nil
	}

	request, topics := kmsg.NewPtrListOffsetsRequest(), map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	request.Version = 5
	for _, p := range from {
		topics[p.Topic] = append(topics[p.Topic],
			kmsg.ListOffsetsRequestTopicPartition{Partition: p.Partition, CurrentLeaderEpoch: p.Epoch, Timestamp: timestamp})
	}
	for name, partitions := range topics {
		request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: name, Partitions: partitions})
	}

	response, err := request.RequestWith(ctx, to)
	if response == nil { // with an error, it may have the partitions of some brokers
		return nil, err
	}

	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if err = cmp.Or(err, sourceError(p.ErrorCode)); p.ErrorCode == 0 && p.Offset >= 0 {
				offsets[wire.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.Offset
			}
		}
	}

	if err == nil && len(offsets) < len(from) {
		err = errors.New("the source did not list all offsets")
	}
	return offsets, err
}
