package provision

import "fmt"

// The steps of a CA change, in their order.
const (
	stepTrust   = "trust"
	stepReissue = "reissue"
	stepDrop    = "drop"
	// stepAbandon undoes stepTrust.
	stepAbandon = "abandon"
)

// The names of the two CAs, in --ca and in file names.
const (
	nodesCA   = "nodes"
	clientsCA = "clients"
)

// generation is one CA certificate.
type generation struct {
	Number int `json:"number"`
	// External marks the operator's own CA, whose certificates are given and not issued.
	External bool `json:"external,omitzero"`
}

// authority is the state of one of the two CAs. At most one of Next and Previous is set.
type authority struct {
	Current  generation  `json:"current"`           // has issued the certificates
	Next     *generation `json:"next,omitzero"`     // trusted, between trust and reissue
	Previous *generation `json:"previous,omitzero"` // trusted, between reissue and drop
	// Abandoned is the number of the last Next that was given up. Its files remain, so no later one may have it.
	Abandoned int `json:"abandoned,omitzero"`
}

func (a authority) changing() bool { return a.Next != nil || a.Previous != nil }

func (a authority) trusted() []generation {
	switch {
	case a.Next != nil:
		return []generation{a.Current, *a.Next}
	case a.Previous != nil:
		return []generation{*a.Previous, a.Current}
	}
	return []generation{a.Current}
}

// advance takes a step, and reports whether that changed anything. Repeating the last step does not.
func (a *authority) advance(name, step string, external bool) (changed bool, err error) {
	switch {
	case step == stepTrust && a.Previous != nil:
		return false, fmt.Errorf("the last change of the %s' CA is not finished: run --rotate-ca drop first", name)
	case step == stepDrop && a.Next != nil:
		return false, fmt.Errorf("the certificates are still those of the %s' old CA: run --rotate-ca reissue first", name)
	case step == stepReissue && !a.changing():
		return false, fmt.Errorf("the %s have no new CA: run --rotate-ca trust first", name)
	case step == stepAbandon && a.Previous != nil:
		return false, fmt.Errorf("the certificates are already those of the %s' new CA, so the change cannot be abandoned: "+
			"finish it with --rotate-ca drop, and then change the CA again", name)
	case step == stepAbandon && a.Next != nil:
		a.abandon()
	case step == stepTrust && a.Next == nil:
		a.Next = &generation{Number: max(a.Current.Number, a.Abandoned) + 1, External: external}
	case step == stepReissue && a.Next != nil:
		*a = authority{Current: *a.Next, Previous: new(a.Current)}
	case step == stepDrop && a.Previous != nil:
		a.Previous = nil
	default:
		return false, nil
	}
	return true, nil
}

func (a *authority) abandon() {
	a.Abandoned = a.Next.Number
	a.Next = nil
}

// rotate takes a step for the CA that only names, or else for those that the step is meant for.
// external says that the clients' next CA is the operator's own.
func (c *cluster) rotate(step, only string, external bool) (changed bool, err error) {
	nodes := only == nodesCA
	clients := only == clientsCA
	switch {
	case only != "":
	case step == stepTrust:
		nodes = !external
		clients = external || !c.ClientCA.Current.External
	case step == stepAbandon && (c.NodeCA.Next != nil || c.ClientCA.Next != nil):
		nodes = c.NodeCA.Next != nil
		clients = c.ClientCA.Next != nil
	default:
		clients = c.ClientCA.changing()
		nodes = c.NodeCA.changing() || !clients
	}
	if nodes {
		changed, err = c.NodeCA.advance(nodesCA, step, false)
	}
	if err != nil || !clients {
		return changed, err
	}
	changedClients, err := c.ClientCA.advance(clientsCA, step, external)
	return changed || changedClients, err
}
