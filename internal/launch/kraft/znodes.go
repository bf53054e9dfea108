package kraft

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/config"
	"barnabas/internal/security/acl"
	"barnabas/internal/zk/znode"
)

// controllerEpoch stands for all of KRaft's controllers.
const controllerEpoch = 1

// znodes converts an image in which check has found no obstacle.
func (im *image) znodes(c *config.Broker, clusterID string) (map[string][]byte, error) {
	const transactions = dynconfig.TransactionVersion
	nodes := map[string][]byte{
		znode.ClusterIDPath:       znode.EncodeClusterID(clusterID),
		znode.ControllerEpochPath: znode.EncodeControllerEpoch(controllerEpoch),
		znode.FeatureLevelsPath:   znode.EncodeFeatureLevels(map[string]int16{transactions: im.features[transactions]}),
	}
	if next := im.nextProducerID; next > 0 {
		block := znode.ProducerIDs{Start: max(0, next-znode.ProducerIDBlockSize), End: next - 1}
		nodes[znode.ProducerIDBlock] = block.Encode()
	}

	im.addTopics(nodes)
	for e, props := range im.configs {
		switch e.Type {
		case znode.TopicEntity, clientMetrics:
		case znode.BrokerEntity:
			encoded, err := c.EncodePasswords(props)
			if err != nil {
				return nil, fmt.Errorf("the dynamic passwords of broker %s: %w", e.Name, err)
			}
			nodes[e.Path()] = znode.EncodeConfig(encoded)
		default:
			nodes[e.Path()] = znode.EncodeConfig(props)
		}
	}

	entries := map[acl.Pattern][]acl.Entry{}
	for _, b := range im.acls {
		entries[b.Pattern] = append(entries[b.Pattern], b.Entry)
	}
	for pattern, list := range entries {
		nodes[pattern.Node().Path()] = acl.Encode(acl.Unique(list))
	}

	for id, token := range im.tokens {
		nodes[znode.DelegationTokenPath(id)] = token.Encode()
	}
	return nodes, nil
}

func (im *image) addTopics(nodes map[string][]byte) {
	// With eligible leader replicas, KRaft always has a cluster-wide default.
	const minISRKey = "min.insync.replicas"
	defaultMinISR := im.configs[znode.BrokerDefaultConfig()][minISRKey]
	eligibility := znode.Eligibility{FirstEpoch: controllerEpoch, LastEpoch: controllerEpoch}.Encode()
	for id, t := range im.topics {
		entity := znode.TopicConfig(t.name)
		nodes[entity.Path()] = znode.EncodeConfig(im.configs[entity])
		setting := strings.TrimSpace(cmp.Or(im.configs[entity][minISRKey], defaultMinISR))
		minISR, _ := strconv.ParseInt(setting, 10, 32) // with 0, the controller ends the eligibility
		assigned := znode.Topic{ID: id, Partitions: map[int32]znode.Assignment{}}
		for index, p := range t.partitions {
			s := p.state(int32(minISR))
			assigned.Partitions[index], nodes[znode.StatePath(t.name, index)] = p.Assignment, s.Encode()
			if len(s.Eligible) > 0 {
				nodes[znode.EligibilityPath] = eligibility
			}
		}
		nodes[znode.TopicPath(t.name)] = assigned.Encode()
	}
}
