package voters

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/security"
)

// reloadInterval is the age at which the next connection rereads key stores and
// JAAS files, unless certificate.reload.interval.ms is shorter. A voter without a broker
// has no dynamic config that could trigger it.
const reloadInterval = time.Minute

// credentials are the TLS and SASL settings of both ends of the controller listener.
type credentials struct {
	config  *config.Broker
	log     *slog.Logger
	base    peer.Dialer
	servers *security.Manager
	// checkStores is Options.CheckStores, or nil.
	checkStores func() error

	mu struct {
		sync.Mutex
		loaded    time.Time
		dialer    peer.Dialer
		principal string // of this node's login; "" if unknown
		rejected  error  // why the last reload kept the previous settings
	}
}

func loadCredentials(c *config.Broker, base peer.Dialer, o security.Options) (*credentials, error) {
	k := &credentials{config: c, log: o.Logger, base: base, servers: security.NewManager(o)}
	return k, k.loadLocked()
}

func (k *credentials) loadLocked() error {
	k.mu.loaded = time.Now()
	dialer, principal, err := k.servers.ControllerDialer(k.config, k.base, clientID(k.config))
	serverErr := k.servers.UpdateControllerListeners(k.config)
	// A certificate that this node's listener rejects, as for its subject, would be rejected by its peers too.
	if err == nil && (serverErr == nil || k.mu.dialer == nil) {
		k.mu.dialer = dialer
		k.mu.principal = principal
	}
	if err != nil && serverErr != nil { // usually the same cause
		return serverErr
	}
	return errors.Join(err, serverErr)
}

func clientID(c *config.Broker) string { return "node-" + strconv.Itoa(int(c.ID())) }

// current returns the dialer, and keeps the settings of both ends up to date.
func (k *credentials) current() peer.Dialer {
	k.mu.Lock()
	defer k.mu.Unlock()
	interval := reloadInterval
	if configured := k.config.Duration("certificate.reload.interval.ms"); configured > 0 {
		interval = min(interval, configured)
	}
	if time.Since(k.mu.loaded) <= interval {
		return k.mu.dialer
	}
	err := k.reloadLocked()
	if err != nil && fmt.Sprint(k.mu.rejected) != err.Error() {
		k.log.Error("controller listener's security settings reload failed; keeping the previous settings", "err", err)
	}
	k.mu.rejected = err
	return k.mu.dialer
}

// reloadLocked keeps the previous stores while the inter-broker listener does, or the
// node would be left with one port on each side of a change of CA.
func (k *credentials) reloadLocked() error {
	protocol := k.config.Quorum().Protocol
	usesTLS := protocol == config.SSL || protocol == config.SASLSSL
	if usesTLS && k.checkStores != nil {
		if err := k.checkStores(); err != nil {
			k.mu.loaded = time.Now()
			return err
		}
	}
	return k.loadLocked()
}

// ownPrincipal returns what a voter with the same settings calls this node, or "" if that
// depends on a KDC, an identity provider or the choice among several certificates.
func (k *credentials) ownPrincipal() string {
	q := k.config.Quorum()
	l := k.servers.Listener(q.ListenerName)
	if l != nil && (q.Protocol == config.Plaintext || q.Protocol == config.SSL) {
		return l.OwnPrincipal()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.mu.principal
}

func (k *credentials) listener(name string) *security.Listener {
	k.current()
	return k.servers.Listener(name)
}

// authorize implements invariant 1.
func (k *credentials) authorize(principal string) error {
	if c := k.config; c.HasAuthorizer() && !slices.Contains(c.SuperUsers(), principal) {
		return fmt.Errorf("%s is not in super.users of node %d, which the controller listener requires when there is an authorizer", principal, c.ID())
	}
	return nil
}

// Check reports the problems of a node's controller listener. It reads the files
// that the configuration names, and has no side effects.
func Check(c *config.Broker) (warnings []string, err error) {
	q := c.Quorum()
	if q == nil || q.Closed != "" {
		return nil, nil
	}
	k, err := loadCredentials(c, peer.Plaintext{}, security.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil && c.OwnsKeeper() {
		return []string{"the controller listener is not opened: " + err.Error()}, nil
	} else if err != nil {
		return nil, err
	}
	return k.warnings(), nil
}

func (k *credentials) warnings() (warnings []string) {
	c := k.config
	q := c.Quorum()
	if c.OwnsKeeper() {
		return soleVoterWarnings(c)
	}

	if c.BrokerOnly() && slices.Contains(c.List("process.roles"), "controller") {
		warnings = append(warnings, fmt.Sprintf("controller.quorum.voters does not list node.id %d, so this node is only a broker; "+
			"to add it as a voter, give its controller listener in advertised.listeners", c.ID()))
	}

	if err := k.admitsPeers(); err != nil {
		warnings = append(warnings, err.Error())
	}
	if n := len(q.Voters); n > 0 && n%2 == 0 {
		warnings = append(warnings, fmt.Sprintf("%d voters tolerate no more failures than %d; use one, three or five", n, n-1))
	}
	return warnings
}

// admitsPeers reports why this voter would reject nodes that have its own credentials.
func (k *credentials) admitsPeers() error {
	c := k.config
	if c.BrokerOnly() || !c.HasAuthorizer() {
		return nil
	}
	principal := k.ownPrincipal()
	if principal == "" && len(c.SuperUsers()) > 0 {
		return nil // it may be one of them
	}
	if err := k.authorize(cmp.Or(principal, "their principal")); err != nil {
		return fmt.Errorf("nodes with the same credentials will be rejected: %w", err)
	}
	return nil
}

// soleVoterWarnings names the listeners that expose the metadata of a single node, whose
// operator may not expect a second port.
func soleVoterWarnings(c *config.Broker) (warnings []string) {
	for _, l := range c.Quorum().Listeners {
		if c.Exposes(l) && !c.Bool(config.AllowUnauthenticated) {
			warnings = append(warnings, fmt.Sprintf("the controller listener %s has no authentication: "+
				"whoever reaches its port can read and change all metadata; bind it to localhost, give it SASL or client certificates, "+
				"or accept that with %s=true", l, config.AllowUnauthenticated))
		}
	}
	return warnings
}
