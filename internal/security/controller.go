package security

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/security/jaas"
)

// ControllerDialer connects to the controller listener of the voters, with the
// TLS and SASL settings that c has for that listener. The principal is that of a
// PLAIN or SCRAM login, and otherwise "".
func (m *Manager) ControllerDialer(c *config.Broker, base peer.Dialer, clientID string) (d peer.Dialer, principal string, err error) {
	q := c.Quorum()
	if d = base; usesTLS(q.Protocol) {
		settings, err := Client{Properties: c.Scoped(q.ListenerName, ""), JVM: c.JVM()}.TLS()
		if err != nil {
			return nil, "", fmt.Errorf("listener %s: %w", q.ListenerName, err)
		}
		d = peer.TLS{Dialer: d, Config: settings}
	}
	if !usesSASL(q.Protocol) {
		return d, "", nil
	}
	l, err := controllerLogin(c)
	if err == nil {
		secured := peer.SASL{Dialer: d, ClientID: clientID}
		client := Client{Properties: c.Scoped(q.ListenerName, q.Mechanism), JVM: c.JVM(), logins: &m.logins, tickets: m.o.Tickets}
		secured.Mechanism, err = client.mechanism(q.Mechanism, l)
		d = secured
	}
	if err != nil {
		return nil, "", fmt.Errorf("listener %s: sasl.mechanism.controller.protocol=%s: %w", q.ListenerName, q.Mechanism, err)
	}
	return d, passwordPrincipal(q.Mechanism, l), nil
}

func controllerLogin(c *config.Broker) (login, error) {
	q := c.Quorum()
	if loginModule(q.Mechanism) == "" {
		return login{}, ErrMechanism
	}
	text, key := c.MechanismProperty(q.ListenerName, q.Mechanism, "sasl.jaas.config")
	return findLogin(text, key, c.JVM(), strings.ToLower(q.ListenerName)+".KafkaServer", "KafkaServer")
}

// UpdateControllerListeners is Update for the controller listeners of c. SCRAM users are
// znodes, which do not exist before the quorum does. So the only SCRAM users here are the one
// that this node logs in with, and those that the further listeners have in JAAS entries of
// their own, which nodes log in with while they move from one listener to another.
func (m *Manager) UpdateControllerListeners(c *config.Broker) error {
	if err := m.Update(c.ForQuorum()); err != nil {
		return err
	}

	q := c.Quorum()
	users := scramUsers{}
	for _, l := range q.Listeners {
		if l.Name == q.ListenerName || !usesSASL(l.Protocol) {
			continue
		}
		for _, scram := range SCRAMs {
			text, key := c.MechanismProperty(l.Name, scram.Name, "sasl.jaas.config")
			// Update has reported a malformed entry, and one without a password names no user.
			if entry, err := jaas.ParseEntry(text); err == nil && hasPassword(entry) && strings.HasPrefix(key, "listener.name.") {
				if err := users.add(scram, entry); err != nil {
					return err
				}
			}
		}
	}
	if err := users.addOwnLogin(c); err != nil {
		return err
	}

	for user, credentials := range users {
		if err := m.Users.Set(user, credentials); err != nil {
			return err
		}
	}
	return nil
}

// CheckControllerPassword returns an error if the controller listener would reject the password with which
// this node logs in to the other voters. Only PLAIN lists its users apart from that login.
func (m *Manager) CheckControllerPassword(c *config.Broker) error {
	q := c.Quorum()
	listener := m.Listener(q.ListenerName)
	if listener == nil || !usesSASL(q.Protocol) || q.Mechanism != plainName {
		return nil
	}

	l, err := controllerLogin(c)
	i := slices.IndexFunc(l.entries, hasPassword)
	if i < 0 {
		return errors.Join(err, l.missing(q.Mechanism))
	}
	user := l.entries[i].Options["username"]
	token := []byte("\x00" + user + "\x00" + l.entries[i].Options["password"])

	for _, mechanism := range listener.mechanisms() {
		exchange, isPlain := mechanism.start().(plainExchange)
		if !isPlain {
			continue
		}
		if _, _, err := exchange.next(token, time.Time{}); err != nil {
			return fmt.Errorf("the listener %s rejects this node's own password: in %s, user_%s must equal password", q.ListenerName, l.source, user)
		}
	}
	return nil
}

// scramUsers are stored credentials, by user and then by mechanism.
type scramUsers map[string]map[string]string

func (u scramUsers) add(scram *SCRAM, entry jaas.Entry) error {
	credential, err := scram.FromPassword(entry.Options["password"], []byte(rand.Text()))
	if err != nil {
		return err
	}
	user := entry.Options["username"]
	if u[user] == nil {
		u[user] = map[string]string{}
	}
	u[user][scram.Name] = credential.String()
	return nil
}

func (u scramUsers) addOwnLogin(c *config.Broker) error {
	q := c.Quorum()
	if !usesSASL(q.Protocol) || len(q.Listeners) == 0 {
		return nil
	}
	if enabled := c.ForListener(q.ListenerName).List("sasl.enabled.mechanisms"); !slices.Contains(enabled, q.Mechanism) {
		return fmt.Errorf("listener %s: sasl.mechanism.controller.protocol=%s is not in sasl.enabled.mechanisms (%s), so no node could connect",
			q.ListenerName, q.Mechanism, strings.Join(enabled, ","))
	}
	scram := slices.IndexFunc(SCRAMs, func(s *SCRAM) bool { return s.Name == q.Mechanism })
	if scram < 0 {
		return nil
	}
	l, err := controllerLogin(c)
	i := slices.IndexFunc(l.entries, hasPassword)
	if i < 0 {
		return errors.Join(err, l.missing(q.Mechanism))
	}
	return u.add(SCRAMs[scram], l.entries[i])
}
