package rebuild

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/creation"
	"barnabas/internal/zk/znode"
)

// maxMissingPartitions keeps a directory such as backup-20240101 from becoming a huge topic.
const maxMissingPartitions = 10_000

// Options are what the operator has decided.
type Options struct {
	// Config is that of the node on which the command runs.
	Config *config.Broker
	// AllowMissing accepts that nodes, and with them whole partitions, are gone.
	AllowMissing bool
	// Existing, if not nil, has the topics of metadata that is kept. The plan adds the others.
	Existing map[string]StoredTopic
}

// Plan is the metadata that the logs imply.
type Plan struct {
	ClusterID string
	Nodes     []int32
	Topics    []Topic // by name
	Warnings  []string
	// Obstacles are the reasons why the plan must not be saved.
	Obstacles []string
	// updates are those of existing topics, by name.
	updates []*update
	// addsOnly says that the cluster's own znodes exist.
	addsOnly bool
	// skipsFirstUsers keeps the brokers from creating the cluster's first users again.
	skipsFirstUsers bool
	// usesTiering says that a node has a remote store.
	usesTiering bool
	// producerID is the highest that a node has recorded.
	producerID int64
	// moves are the ids that the nodes have recorded, with repetitions.
	moves []string
}

// Topic is a rebuilt topic.
type Topic struct {
	Name       string
	ID         wire.UUID // zero if the logs have none
	Partitions []Partition
	Configs    map[string]string
	// Internal topics have the settings with which a broker creates them.
	Internal bool
	// WasCompacted says that the cleaner has worked on one of the logs.
	WasCompacted bool
	// Tiered is nil unless the remote store has objects of the topic.
	Tiered *znode.TieredTopic
}

// Partition is a rebuilt partition.
type Partition struct {
	Replicas    []int32
	LeaderEpoch int32 // the latest in any replica, or -1
}

// replica is a log and the node that has it.
type replica struct {
	Log
	node int32
}

// NewPlan combines the inventories of all nodes.
func NewPlan(inventories []Inventory, o Options) *Plan {
	p := &Plan{addsOnly: o.Existing != nil, skipsFirstUsers: nodeIsAWayIn(o.Config)}
	byTopic := map[string][]replica{}
	for _, in := range inventories {
		p.addNode(in)
		for _, log := range in.Logs {
			byTopic[log.Topic] = append(byTopic[log.Topic], replica{log, in.Node})
		}
	}
	slices.Sort(p.Nodes)
	p.Nodes = slices.Compact(p.Nodes)

	if p.ClusterID == "" {
		p.reject("no log directory names a cluster: pass the inventories of the brokers with --with")
	}
	p.checkVoters(o)

	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		if _, exists := o.Existing[name]; exists {
			p.compareTopic(name, byTopic[name], o)
		} else {
			p.addTopic(name, byTopic[name], o)
		}
	}

	hasGroups := len(byTopic[topicname.Offsets]) > 0
	if hasGroups && o.Config.IBP() >= config.V2_8IV0 {
		p.warnOfNewIDs()
	}
	return p
}

// warnOfNewIDs names the topics to which the controller will give a new id. A committed offset
// may have the former one, and a coordinator then takes it for the offset of a deleted topic.
func (p *Plan) warnOfNewIDs() {
	var names []string
	for _, t := range p.Topics {
		if t.ID.IsZero() && !t.Internal {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return
	}

	p.warn("these topics get a new id, because none of their logs has one in partition.metadata: %s. "+
		"Their groups may lose their offsets; see docs/recover/topic-id.md#set-the-offsets-again", strings.Join(names, ", "))
}

// nodeIsAWayIn reports whether a node's certificate can create a user, as in a cluster from
// barnabas init. The first passwords, which may have been changed for a reason, then stay invalid.
func nodeIsAWayIn(c *config.Broker) bool {
	protocol, _ := c.ListenerProtocol(c.InterBrokerListener())
	return protocol == config.SSL && c.String("bootstrap.credentials.file") != ""
}

func (p *Plan) reject(format string, args ...any) {
	p.Obstacles = append(p.Obstacles, fmt.Sprintf(format, args...))
}

func (p *Plan) warn(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

func (p *Plan) addNode(in Inventory) {
	p.Nodes = append(p.Nodes, in.Node)
	p.usesTiering = p.usesTiering || in.Tiering
	p.producerID = max(p.producerID, in.ProducerID)
	p.moves = append(p.moves, in.Moves...)
	switch {
	case p.ClusterID == "":
		p.ClusterID = in.ClusterID
	case in.ClusterID != "" && in.ClusterID != p.ClusterID:
		p.reject("node %d belongs to cluster %s, and others to cluster %s", in.Node, in.ClusterID, p.ClusterID)
	}
	if p.addsOnly {
		return
	}
	if in.Metadata != "" {
		p.reject("node %d still has metadata in %s. Recover the cluster from that if you can, since it has the users, "+
			"ACLs and configs. If it is unusable, move the directory away, and take that node's inventory again", in.Node, in.Metadata)
	}
	if in.OpenWithoutACLs {
		p.reject("node %d has allow.everyone.if.no.acl.found=true, so it would admit everybody now that the ACLs are lost. "+
			"Set it to false until they are back, and take that node's inventory again", in.Node)
	}
}

func (p *Plan) checkVoters(o Options) {
	if o.Config.Quorum() == nil {
		return
	}
	for _, voter := range o.Config.Quorum().Voters {
		switch {
		case slices.Contains(p.Nodes, voter.ID):
		case o.AllowMissing:
			p.warn("node %d is missing, and so are the topics and records that only it had. Start it with empty directories", voter.ID)
		default:
			p.reject("node %d is missing: pass its inventory with --with, or --allow-missing if its disks are gone", voter.ID)
		}
	}
}

func (p *Plan) addTopic(name string, replicas []replica, o Options) {
	if t, ok := p.topicOf(name, replicas, o); ok {
		p.Topics = append(p.Topics, t)
	}
}

// topicOf rebuilds a topic from its logs, or adds an obstacle.
func (p *Plan) topicOf(name string, replicas []replica, o Options) (t Topic, ok bool) {
	id, agreed := p.topicID(name, replicas)
	if !agreed {
		return Topic{}, false
	}

	found, count := partitionsOf(replicas)
	configured, configs := creation.InternalTopic(o.Config, name)
	internal := configs != nil
	if internal && int(configured) != count {
		p.warn("the logs of %s end with partition %d, but this node is configured to create %d partitions. "+
			"If it had more, groups or transactions will not find their state", name, count-1, configured)
	}
	if !p.acceptsMissing(name, count, found, o) {
		return Topic{}, false
	}

	t = Topic{Name: name, ID: id, Internal: internal, Partitions: assign(count, found)}
	t.Configs = topicConfigs(configs, t.Partitions)
	t.WasCompacted = slices.ContainsFunc(replicas, func(r replica) bool { return r.Compacted })
	return t, true
}

// partitionsOf returns the partitions that have a log, and the partition count that the last one implies.
func partitionsOf(replicas []replica) (found map[int32]Partition, count int) {
	found = map[int32]Partition{}
	for _, r := range replicas {
		partition, seen := found[r.Partition]
		if !seen || r.LeaderEpoch > partition.LeaderEpoch {
			partition.LeaderEpoch = r.LeaderEpoch
		}
		if !slices.Contains(partition.Replicas, r.node) {
			partition.Replicas = append(partition.Replicas, r.node)
		}

		found[r.Partition] = partition
		count = max(count, int(r.Partition)+1)
	}
	return found, count
}

// topicID returns the id of a topic's logs, unless they have several (invariant 5).
func (p *Plan) topicID(name string, replicas []replica) (id wire.UUID, agreed bool) {
	places := map[string][]string{}
	for _, r := range replicas {
		if r.TopicID != "" {
			places[r.TopicID] = append(places[r.TopicID], fmt.Sprintf("%s-%d on node %d", name, r.Partition, r.node))
		}
	}
	var groups []string
	for _, text := range slices.Sorted(maps.Keys(places)) {
		id, _ = wire.ParseUUID(text) // checked when the inventory was read
		groups = append(groups, fmt.Sprintf("%s in %s", text, strings.Join(places[text], ", ")))
	}
	if len(groups) > 1 {
		p.reject("the logs of %s have different topic ids: %s. Some are left from a deleted topic of that name. "+
			"Move those out of the log directories, and take the inventories again", name, strings.Join(groups, "; "))
	}
	return id, len(groups) <= 1
}

// acceptsMissing reports whether a topic can be rebuilt although no node has some of its partitions.
func (p *Plan) acceptsMissing(name string, count int, found map[int32]Partition, o Options) bool {
	if count-len(found) > maxMissingPartitions {
		p.reject("%s-%d is not the directory of a partition: move it out of the log directory", name, count-1)
		return false
	}
	var missing []string
	for index := range int32(count) {
		if _, ok := found[index]; !ok {
			missing = append(missing, fmt.Sprint(index))
		}
	}
	list := strings.Join(missing, ", ")
	switch {
	case len(missing) == 0:
	case o.AllowMissing:
		p.warn("the records of these partitions of %s are lost, and they start empty: %s", name, list)
	default:
		p.reject("no node has these partitions of %s: %s. Pass the inventory of every broker, or --allow-missing to "+
			"start them empty", name, list)
	}
	return len(missing) == 0 || o.AllowMissing
}

// assign gives a missing partition the replicas of the last one, which was found. It rotates
// each list, since the former preferred leaders are unknown and should be spread.
func assign(count int, found map[int32]Partition) []Partition {
	partitions := make([]Partition, count)
	for index := range partitions {
		partition, ok := found[int32(index)]
		if !ok {
			partition = Partition{Replicas: found[int32(count-1)].Replicas, LeaderEpoch: -1}
		}
		sorted := slices.Sorted(slices.Values(partition.Replicas))
		first := index % len(sorted)
		partition.Replicas = slices.Concat(sorted[first:], sorted[:first])
		partitions[index] = partition
	}
	return partitions
}

// topicConfigs overrides every default of the brokers that could delete records (invariant 2).
func topicConfigs(internal map[string]string, partitions []Partition) map[string]string {
	if internal == nil {
		return map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
	}
	const minISRKey = "min.insync.replicas"
	if minISR, err := strconv.Atoi(internal[minISRKey]); err == nil {
		for _, partition := range partitions {
			minISR = min(minISR, len(partition.Replicas))
		}
		internal[minISRKey] = strconv.Itoa(minISR)
	}
	return internal
}
