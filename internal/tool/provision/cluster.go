package provision

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
)

// cluster is the content of cluster.json.
type cluster struct {
	Version int    `json:"version"`
	Nodes   []node `json:"nodes"`
	// LastID is the highest node id that was ever given out.
	LastID int `json:"last_id"`
	// MinISR stays 1 in a cluster that has grown from one node, whose topics have one replica.
	MinISR   int       `json:"min_insync_replicas"`
	NodeCA   authority `json:"node_ca"`
	ClientCA authority `json:"client_ca"`
	// EncoderSecret is password.encoder.secret, which a node that is added needs too.
	EncoderSecret string `json:"password_encoder_secret"`
	// Fsync and NoFsync record the last of the options with these names, for a node that is added.
	// With neither, nodes have the default, which is to fsync every record.
	Fsync   bool `json:"fsync,omitempty"`
	NoFsync bool `json:"no_fsync,omitempty"`
	// RollByRetention is unset in a cluster from a release before 0.10.0, so that a node that is added
	// keeps records for as long as the others do.
	RollByRetention bool `json:"roll_by_retention,omitempty"`
	// ExplicitTopics turns auto.create.topics.enable off. It is unset in a cluster from a release before
	// 0.13.0, whose clients may rely on that, and must get the same from every node.
	ExplicitTopics bool `json:"explicit_topics,omitempty"`
}

const (
	stateVersion = 1
	// externalStateVersion is only for a cluster with outside addresses. Releases before 0.10.0
	// reject it, as they must: they would issue certificates without those names.
	externalStateVersion = 2

	replicas = 3
)

func newCluster(addresses []address) (cluster, error) {
	c := cluster{Version: stateVersion, MinISR: 1, EncoderSecret: rand.Text(), RollByRetention: true, ExplicitTopics: true}
	c.NodeCA.Current.Number = 1
	c.ClientCA.Current.Number = 1
	if len(addresses) >= replicas {
		c.MinISR = 2
	}
	err := c.add(addresses)
	return c, err
}

func (c *cluster) find(a address) int {
	return slices.IndexFunc(c.Nodes, func(n node) bool { return n.address == a })
}

func (c *cluster) voters() []node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n node) bool { return !n.Voter })
}

// add takes the addresses of all nodes, and adds those that are new. A quorum of several voters
// keeps its members, so further nodes are only brokers.
func (c *cluster) add(addresses []address) error {
	for _, n := range c.Nodes {
		if !slices.Contains(addresses, n.address) {
			return fmt.Errorf("--nodes lacks %s, which is node %d: list all nodes, or use --replace or --remove", n.address, n.ID)
		}
	}
	voters := len(c.voters())
	if voters <= 1 {
		voters = votersOf(len(addresses))
	}
	for i, a := range addresses {
		if slices.Contains(addresses[:i], a) {
			return fmt.Errorf("--nodes lists %s twice; nodes on one machine need different addresses or ports", a)
		}
		if c.find(a) < 0 {
			c.LastID++
			c.Nodes = append(c.Nodes, node{ID: c.LastID, address: a, Voter: len(c.voters()) < voters})
		}
	}
	return c.checkNodes()
}

// votersOf returns an odd number, because one more voter would tolerate no more failures.
func votersOf(nodes int) int {
	switch {
	case nodes >= 5:
		return 5
	case nodes >= 3:
		return 3
	}
	return 1
}

// replace gives a node another address. It keeps its id, and so its replicas and its vote.
func (c *cluster) replace(old, next address) error {
	i := c.find(old)
	if i < 0 {
		return c.unknown(old)
	}
	if old == next {
		return fmt.Errorf("a machine at the same address needs no new files: copy %s to it again", c.Nodes[i].directory())
	}
	c.Nodes[i].address = next
	return c.checkNodes()
}

func (c *cluster) remove(a address) error {
	i := c.find(a)
	if i < 0 {
		return c.unknown(a)
	}
	if c.Nodes[i].Voter && len(c.voters()) <= leastVoters {
		return fmt.Errorf("node %d is a voter, which the quorum needs: first make another node a voter with --promote, "+
			"or move this one to another machine with --replace", c.Nodes[i].ID)
	}
	c.Nodes = slices.Delete(c.Nodes, i, i+1)
	return nil
}

func (c *cluster) unknown(a address) error {
	return fmt.Errorf("%s is not a node of this cluster, which has %s", a, joinAddresses(c.addresses()))
}

func (c *cluster) addresses() (all []address) {
	for _, n := range c.Nodes {
		all = append(all, n.address)
	}
	return all
}

func joinAddresses(addresses []address) string {
	var texts []string
	for _, a := range addresses {
		texts = append(texts, a.String())
	}
	return strings.Join(texts, ", ")
}

func (c *cluster) checkNodes() error {
	if len(c.Nodes) == 2 {
		return fmt.Errorf("two nodes cannot hold %d replicas, and stop if either fails: use one node, or three or more", replicas)
	}
	owners := map[string]node{}
	for _, n := range c.Nodes {
		if first := c.Nodes[0]; n.isLoopback() != first.isLoopback() {
			return fmt.Errorf("%s and %s cannot reach each other, because only one is a loopback address", first.address, n.address)
		}
		for _, port := range n.ports() {
			socket := strings.Replace(n.at(port), "localhost:", "127.0.0.1:", 1)
			if other, taken := owners[socket]; taken {
				return fmt.Errorf("%s and %s would both listen on %s", other.address, n.address, socket)
			}
			owners[socket] = n
		}
	}
	return nil
}

// bootstrapServers returns the client addresses of the voters.
func (c *cluster) bootstrapServers() string {
	var servers []string
	for _, n := range c.voters() {
		servers = append(servers, n.at(clientPort))
	}
	return strings.Join(servers, ",")
}
