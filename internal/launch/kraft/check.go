package kraft

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/security"
	"barnabas/internal/security/acl"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// Report is what an import or undo has found.
type Report struct {
	Facts     []string
	Warnings  []string
	Obstacles []string // if there are any, nothing was changed
	// Done means that the node was in the requested state already.
	Done bool
}

func (r *Report) fact(format string, args ...any) {
	r.Facts = append(r.Facts, fmt.Sprintf(format, args...))
}

func (r *Report) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

func (r *Report) reject(format string, args ...any) {
	r.Obstacles = append(r.Obstacles, fmt.Sprintf(format, args...))
}

// featureLevels are the highest levels that Kafka 4.4 has.
var featureLevels = map[string]int16{
	metadataVersion: newestVersion, "kraft.version": 1, "transaction.version": 2, "group.version": 1,
	"eligible.leader.replicas.version": 1, "share.version": 2, "streams.version": 1,
}

// hasReplicasBesides reports whether the cluster needs another broker than this one.
func (im *image) hasReplicasBesides(id int32) bool {
	for _, t := range im.topics {
		for _, p := range t.partitions {
			if slices.ContainsFunc(p.Replicas, func(replica int32) bool { return replica != id }) {
				return true
			}
		}
	}
	return false
}

// controllerKeys take effect on a KRaft controller, but on a broker here.
var controllerKeys = []string{"unclean.leader.election.enable", "auto.leader.rebalance.enable"}

// check reports what a node with this configuration cannot serve, or serves differently.
func (im *image) check(c *config.Broker, r *Report) {
	for name, level := range im.features {
		if level > featureLevels[name] {
			r.reject("feature %s=%d is unknown; %v", name, level, errUnknown)
		}
	}
	if im.migrating {
		r.reject("the cluster is migrating from ZooKeeper: finalize the migration, or roll it back")
	}

	for e, props := range im.configs {
		checkConfig(c, e, props, r)
	}

	for _, b := range im.acls {
		im.checkACL(c, b, r)
	}
	switch { // KRaft's controllers authorize administrative requests; here the brokers do
	case len(im.acls) > 0 && !c.ControllerOnly() && !c.HasAuthorizer():
		r.reject("the cluster has ACLs, which this broker would not enforce: " +
			"set authorizer.class.name and super.users on every broker, or delete the ACLs in Kafka")
	case len(im.acls) == 0 && c.ControllerOnly() && c.HasAuthorizer():
		r.warn("only brokers authorize clients' requests: make sure that they set authorizer.class.name too")
	}

	for _, key := range controllerKeys {
		if c.ControllerOnly() && c.IsSet(key) {
			r.warn("%s has no effect on a node that is only a controller: set it on the brokers", key)
		}
	}

	im.checkTimestampLimit(c, r)
	if im.features["streams.version"] > 0 && !c.Streams() && !c.ControllerOnly() {
		r.warn("streams groups will keep only their offsets: add streams to group.coordinator.rebalance.protocols, or remove that key")
	}

	for _, t := range im.topics {
		switch {
		case t.name != topicname.ShareState:
		case im.features[metadataVersion] < version41:
			r.warn("the share groups of Kafka 4.0's early access are not kept")
		case !c.Shares() && !c.ControllerOnly():
			r.reject("the cluster has share groups: add share to group.coordinator.rebalance.protocols, or remove that key")
		}
	}
}

// checkTimestampLimit names a default that Kafka 4.0 has changed (KIP-1030). Ours is that of 3.9.
func (im *image) checkTimestampLimit(c *config.Broker, r *Report) {
	const key = "log.message.timestamp.after.max.ms"
	dynamic := im.configs[znode.BrokerDefaultConfig()][key] != "" || im.configs[znode.BrokerConfig(c.ID())][key] != ""
	if im.features[metadataVersion] < version40 || c.ControllerOnly() || c.IsSet(key) || dynamic {
		return
	}
	r.warn("Kafka 4 rejects records whose timestamp is more than an hour ahead, and Barnabas by default does not: "+
		"to keep that limit, set %s=3600000 on every broker", key)
}

func checkConfig(c *config.Broker, e znode.ConfigEntity, props map[string]string, r *Report) {
	var invalid error
	switch {
	case e.Type == clientMetrics:
		r.warn("client metrics subscription %s is not kept: client telemetry is not supported", e.Name)
	case zookeeper.ValidatePath(e.Path()) != nil:
		r.reject("the config of %q cannot be stored under that name: delete it in Kafka", e.EntityPath())
	case e.Type == znode.TopicEntity && strings.EqualFold(strings.TrimSpace(props["remote.storage.enable"]), "true"):
		r.reject("topic %s uses Kafka's tiered storage, which cannot be read: turn that off, or mirror the cluster", e.Name)
	case e.Type == znode.BrokerEntity:
		checkBrokerConfig(c, e, props, r)
	case c.ControllerOnly(): // the bounds are the brokers'
	case e.Type == znode.TopicEntity:
		invalid = c.ValidateTopic(props)
	case e.Type == znode.GroupEntity:
		_, invalid = c.Group(props)
	}
	problems, _ := invalid.(config.Errors)
	for _, p := range problems {
		r.warn("%s: %s will not apply: %s", e.EntityPath(), p.Key, p.Text)
	}
}

func checkBrokerConfig(c *config.Broker, e znode.ConfigEntity, props map[string]string, r *Report) {
	stored, err := c.EncodePasswords(props)
	var warnings []config.Warning
	switch {
	case err != nil:
		r.reject("broker %s has dynamic passwords: set the same password.encoder.secret on every node (%v)", e.Name, err)
	case c.ControllerOnly():
	case e.Default:
		_, warnings = c.WithStored(nil, stored)
	case e == znode.BrokerConfig(c.ID()):
		c, warnings = c.WithStored(stored, nil)
		for _, w := range c.UnappliedAccess() {
			r.reject("%s: %s restricts access and cannot be applied", e.EntityPath(), w.Key)
		}
	}
	for _, w := range warnings {
		r.warn("%s: %s: %s", e.EntityPath(), w.Key, w.Text)
	}
}

func (im *image) checkACL(c *config.Broker, b acl.Binding, r *Report) {
	p, e := b.Pattern, b.Entry
	_, notRange := netip.ParsePrefix(e.Host)
	forNodes := e.Operation == acl.ClusterAction && e.Permission == acl.Allow
	switch {
	case !p.Concrete() || !e.Concrete():
		r.reject("an ACL of %s on %s has an unknown type or operation; %v", e.Principal, p, errUnknown)
	case strings.Contains(p.Name, znode.ACLSlash):
		r.reject("the ACLs on %s cannot be stored, because U+2AFD is reserved for storing a slash: replace them in Kafka", p)
	case zookeeper.ValidatePath(p.Node().Path()) != nil:
		r.reject("the ACLs on %s cannot be stored, because that is no valid znode name: replace them in Kafka", p)
	case notRange == nil && im.features[metadataVersion] >= versionCIDR:
		r.reject("an ACL of %s on %s has the host range %s, which would never match: replace it in Kafka",
			e.Principal, p, e.Host)
	case forNodes && !c.BrokerOnly() && !slices.Contains(c.SuperUsers(), e.Principal):
		r.warn("if nodes connect to the controller listener as %s, add that to super.users: an ACL is not enough",
			e.Principal)
	}
}

// checkVoters makes sure that the first start compares all of KRaft's voters that are left.
func (log *replay) checkVoters(c *config.Broker, excluded []int32, r *Report) {
	q := c.Quorum()
	listed := func(id int32) bool {
		return slices.ContainsFunc(q.Voters, func(v config.Voter) bool { return v.ID == id })
	}

	for _, id := range excluded {
		// A static list that was shortened may have been the only record of a voter.
		if _, ok := log.voters[id]; !ok && !listed(id) && len(log.voters) > 0 {
			r.reject("--exclude-voter %d: the voters are %v", id, log.voterIDs(c))
			return
		}
	}

	var remaining []string
	complete := true
	for _, id := range log.voterIDs(c) {
		if slices.Contains(excluded, id) {
			continue
		}
		address := log.voters[id]
		if address == "" {
			address = "HOST:PORT"
		}
		remaining = append(remaining, fmt.Sprintf("%d@%s", id, address))
		complete = complete && (listed(id) || len(remaining) <= len(q.Bootstrap))
	}

	setting := "controller.quorum.voters=" + strings.Join(remaining, ",")
	switch {
	case c.BrokerOnly():
	case !complete:
		r.reject("the configuration does not list every voter: set %s on every node, or exclude a lost one", setting)
	case len(excluded) > 0 && 2*len(remaining) <= len(q.Addresses()):
		r.reject("the remaining voters are no majority of those listed: set %s on every node", setting)
	case len(excluded) >= len(remaining) && len(excluded) > 0:
		r.warn("a majority of the voters is excluded, so the latest changes of the metadata may be missing")
	}
}

// voterIDs falls back to the configuration, since a static quorum's snapshot lists no voters.
func (log *replay) voterIDs(c *config.Broker) []int32 {
	ids := slices.Sorted(maps.Keys(log.voters))
	if len(ids) == 0 {
		for _, v := range c.Quorum().Voters {
			ids = append(ids, v.ID)
		}
	}
	return ids
}

func (log *replay) summarize(r *Report) {
	partitions, users := 0, 0
	for _, t := range log.topics {
		partitions += len(t.partitions)
	}
	for _, props := range log.configs {
		if slices.ContainsFunc(security.SCRAMs, func(m *security.SCRAM) bool { return props[m.Name] != "" }) {
			users++
		}
	}
	r.fact("metadata: epoch %d, end offset %d, %s %d", log.epoch, log.end, metadataVersion, log.features[metadataVersion])
	r.fact("topics (internal ones too): %d, partitions: %d, ACLs: %d, SCRAM users: %d, delegation tokens: %d",
		len(log.topics), partitions, len(log.acls), users, len(log.tokens))
	if log.torn != nil {
		r.warn("the metadata log's last batch is left out, as after a crash: %v", log.torn)
	}
}
