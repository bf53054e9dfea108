package barnabastest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper"
)

// session is the ZooKeeper session of a broker that is down.
type session struct {
	id       int64
	password []byte
}

// QuorumLeader returns the id of the voter that leads the quorum, or -1 if none does
// or the cluster has no [WithVoters]. It is not necessarily Kafka's controller.
func (c *Cluster) QuorumLeader() int {
	for id, n := range c.nodes {
		if n.process != nil && n.process.broker.LeadsQuorum() {
			return id
		}
	}
	return -1
}

// reserveVoterPorts binds the ports that the nodes must know before they start, and
// returns each node's properties.
func (c *Cluster) reserveVoterPorts(listeners string) (properties []map[string]string) {
	c.tb.Helper()
	var voters, keepers []string
	for id, n := range c.nodes {
		own := map[string]string{"process.roles": "broker", "controller.listener.names": controllerListener}
		if id < c.voters {
			controller, keeper := c.reservePort(n), c.reservePort(n)
			voters, keepers = append(voters, fmt.Sprintf("%d@%s", id, controller)), append(keepers, keeper)
			own["process.roles"], own["keeper.listen"] = "broker,controller", keeper
			own["listeners"] = listeners + "," + controllerListener + "://" + controller
		}
		own["controller.listener.allow.unauthenticated"] = "true" // on loopback
		properties = append(properties, own)
	}
	for _, own := range properties {
		own["controller.quorum.voters"] = strings.Join(voters, ",")
	}
	c.zookeeper = strings.Join(keepers, ",")
	return properties
}

const controllerListener = "CONTROLLER"

func (c *Cluster) reservePort(n *node) string {
	c.tb.Helper()
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	c.check("binding a port", err)
	p := &port{requested: socket.Addr().String(), socket: socket}
	n.ports.all = append(n.ports.all, p)
	n.accepting.Go(p.serve)
	return p.requested
}

// hasMajority reports whether ZooKeeper can serve.
func (c *Cluster) hasMajority() bool {
	up := 0
	for _, n := range c.nodes[:c.voters] {
		if n.process != nil || n.starting != nil {
			up++
		}
	}
	return c.voters == 0 || up > c.voters/2
}

// orphan records a session that its broker may be unable to close, since a quorum is
// reached through the broker's own voter or connections.
func (c *Cluster) orphan(p *process) {
	if c.voters > 0 {
		id, password := p.broker.Session()
		c.orphans = append(c.orphans, session{id, password})
	}
}

// closeOrphans spares the test the wait for the sessions' timeout.
func (c *Cluster) closeOrphans() {
	c.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for len(c.orphans) > 0 {
		s := c.orphans[0]
		zk, err := zookeeper.New(zookeeper.Options{Connect: c.zookeeper, SessionID: s.id, Password: s.password})
		c.check("connecting to ZooKeeper", err)
		err = zk.Start(ctx)
		zk.Close()
		if errors.Is(err, jute.ErrSessionExpired) || zk.SessionClosed() {
			c.orphans = c.orphans[1:]
		} else {
			c.check("closing a ZooKeeper session", err)
		}
	}
}
