package provision

import (
	"fmt"
	"io"
)

// leastVoters is the size of the smallest quorum that survives the loss of a voter.
const leastVoters = 3

// controllerAuthKey makes the controller listener ask for a node's certificate. Before release
// 0.8.0, only the files of voters had it.
const controllerAuthKey = "listener.name.controller.ssl.client.auth"

// promote makes a node a voter. It can be repeated.
func (c *cluster) promote(a address) error {
	i := c.find(a)
	if i < 0 {
		return c.unknown(a)
	}
	c.Nodes[i].Voter = true
	return nil
}

// demote undoes promote. It can be repeated.
func (c *cluster) demote(a address) error {
	i := c.find(a)
	if i < 0 {
		return c.unknown(a)
	}
	if c.Nodes[i].Voter && len(c.voters()) <= leastVoters {
		return fmt.Errorf("node %d is a voter, which the quorum needs: first make another node a voter with --promote", c.Nodes[i].ID)
	}
	c.Nodes[i].Voter = false
	return nil
}

// putControllerAuth adds controllerAuthKey to the properties of a promoted node that lack it.
func (p *plan) putControllerAuth(name string) error {
	var t text
	t.section("Only nodes may connect to CONTROLLER.")
	t.set(controllerAuthKey, "required")
	return p.putMissing(name, controllerAuthKey, "required", "\n"+t.String())
}

// reportPromotions prints the steps that change the running quorum, which no file does.
func (p *plan) reportPromotions(w io.Writer) {
	for _, a := range p.promotions {
		id := p.after.Nodes[p.after.find(a)].ID
		fmt.Fprintf(w, "\nRestart node %d first. It is not in sync until you then add it to the quorum:\n", id)
		fmt.Fprintf(w, "  barnabas metadata-quorum add-controller --controller-id %d %s\n", id, p.connection())
	}
}

// reportDemotions precedes the advice to restart the nodes, since a voter must leave the quorum first.
func (p *plan) reportDemotions(w io.Writer) {
	for _, n := range p.after.Nodes {
		if old, _ := p.previous(n); old.Voter && !n.Voter {
			p.reportVoterRemoval(w, n)
		}
	}
}

// reportVoterRemoval is for a voter that init has forgotten, or made a broker.
func (p *plan) reportVoterRemoval(w io.Writer, n node) {
	fmt.Fprintf(w, "\nNode %d was a voter. Check that the quorum has three others, and remove it if it is still listed:\n", n.ID)
	fmt.Fprintf(w, "  barnabas metadata-quorum describe --status %s\n", p.connection())
	fmt.Fprintf(w, "  barnabas metadata-quorum remove-controller --controller-id %d %s\n", n.ID, p.connection())
	fmt.Fprintf(w, "Give profiles and applications the new bootstrap servers: %s\n", p.after.bootstrapServers())
}
