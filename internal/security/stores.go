package security

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"
)

// DescribeStores is the command that returns a broker's [Stores].
const DescribeStores = "tls.describe"

var _ = command.Define[struct{}](command.Spec{
	Name: DescribeStores, Access: command.Describe,
	Summary: "Lists the certificates that each listener of a broker presents and trusts.",
})

var certificateNotLoaded = problem.Define(problem.Definition{
	Code: "certificate-not-loaded", Severity: problem.Warning,
	Meaning: "A listener still uses its previous key store and trust store, because the files are unreadable or would lock out " +
		"other nodes, as when the CA and the certificate are replaced at once. A restart would load the files, and could cut the node off.",
	Remedy: "Restart no node. Put the previous files back, and [change the CA in three steps](../operate/security/tls.md#change-a-ca). " +
		"If the certificate only has other names, and no node or client uses the old ones, silence this warning while you restart the nodes one at a time.",
	Runbook: "docs/operate/security/tls.md#change-a-ca",
})

// Stores are what a node's TLS listeners have loaded, by the name of the listener.
type Stores map[string]LoadedStores

// LoadedStores are the certificates of one listener, in DER.
type LoadedStores struct {
	Chain   [][]byte `json:"chain"` // of the first key pair
	Trusted [][]byte `json:"trusted"`
	// Rejected is why the files on disk are not the ones in use.
	Rejected string `json:"rejected,omitempty"`
}

// Stores returns what the TLS listeners have loaded.
func (m *Manager) Stores() Stores {
	stores := Stores{}
	for name, l := range *m.listeners.Load() {
		t := l.tls.Load()
		if t == nil {
			continue
		}
		loaded := LoadedStores{Chain: t.client.Certificates[0].Certificate}
		for _, c := range t.trusted {
			loaded.Trusted = append(loaded.Trusted, c.Raw)
		}
		if err := l.rejected.Load(); err != nil {
			loaded.Rejected = (*err).Error()
		}
		stores[name] = loaded
	}
	return stores
}

// Problems returns one for each listener that has rejected its files.
func (s Stores) Problems(broker int32) []problem.Problem {
	var problems []problem.Problem
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if s[name].Rejected == "" {
			continue
		}
		reason := strings.ReplaceAll(s[name].Rejected, "\n", "; ")
		cause := fmt.Sprintf("listener %s of broker %d keeps its previous TLS stores: %s", name, broker, reason)
		problems = append(problems, certificateNotLoaded.New(problem.Node(broker), cause, problem.Remedy{
			Text: "Restart no node, and put the previous files back. To change a CA, trust both on every node, " +
				"then replace the certificates, and then drop the old CA. If the certificate only has other names, and no node " +
				"or client uses the old ones, keep the files instead, and silence this warning while you restart the nodes one at a time.",
		}))
	}
	return problems
}

// CheckInterBrokerStores reports why the inter-broker listener would reject the stores that
// are now on disk. Like [Check], it has no side effects.
func (m *Manager) CheckInterBrokerStores(c *config.Broker) error {
	var r report
	for _, endpoint := range c.Listeners() {
		l := m.Listener(endpoint.Name)
		if endpoint.Name != c.InterBrokerListener() || l.TLS() == nil {
			continue
		}
		b := m.builder(c, endpoint, &r)
		if next := b.tls(); next != nil {
			b.checkRenewal(l.tls.Load(), next)
		}
	}
	return r.err()
}
