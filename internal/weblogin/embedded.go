package weblogin

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/config"
)

// Protocol returns the security.protocol of a client's properties.
func Protocol(properties map[string]string) config.Protocol {
	if p, ok := config.ParseProtocol(strings.ToUpper(properties["security.protocol"])); ok {
		return p
	}
	return config.Plaintext
}

// Embedded names a server that runs inside a broker, for errors.
type Embedded struct {
	Prefix string // of its properties, such as "ui"
	Name   string // such as "the UI"
}

// UnusedProperties returns a warning about the server's properties that are set, or "". It is for a
// broker in which the server is off.
func (e Embedded) UnusedProperties(c *config.Broker) string {
	var set []string
	for _, d := range config.BrokerDefinitions() {
		switch {
		case !strings.HasPrefix(d.Name, e.Prefix+"."):
		case d.Type == config.TypeBoolean && c.Bool(d.Name),
			d.Type == config.TypeList && len(c.List(d.Name)) > 0,
			d.Type == config.TypeString && c.String(d.Name) != "":
			set = append(set, d.Name)
		}
	}

	if len(set) == 0 {
		return ""
	}
	return strings.Join(set, ", ") + ": no effect without " + e.Prefix + ".listen"
}

// ClientListener picks the listener for the server's client, the inter-broker one last. On a secured
// broker it rejects one where the server would be User:ANONYMOUS, if the brokers are that too:
// whoever reached the server would have the brokers' own rights.
func (e Embedded) ClientListener(c *config.Broker, advertised []config.Listener, properties map[string]string) (address string, err error) {
	protocol := Protocol(properties)
	var chosen config.Listener
	for _, l := range advertised {
		if l.Protocol == protocol && l.Name != c.ControlPlaneListener() && (chosen.Name == "" || chosen.Name == c.InterBrokerListener()) {
			chosen = l
		}
	}
	if chosen.Name == "" {
		return "", fmt.Errorf("%[1]s.listen: the broker has no %[3]s listener; set security.protocol and %[2]s's own credentials in the file %[1]s.command.config",
			e.Prefix, e.Name, protocol)
	}

	anonymous := func(listener string, certificate bool) bool {
		protocol, ok := c.ListenerProtocol(listener)
		return ok && (protocol == config.Plaintext ||
			protocol == config.SSL && (!certificate || strings.EqualFold(c.ForListener(listener).String("ssl.client.auth"), "none")))
	}
	secured := c.HasAuthorizer() || slices.ContainsFunc(advertised, func(l config.Listener) bool { return l.Protocol != config.Plaintext })
	certificate := properties["ssl.keystore.location"] != "" || properties["ssl.keystore.key"] != ""
	if secured && anonymous(chosen.Name, certificate) && (anonymous(c.InterBrokerListener(), true) || anonymous(c.ControlPlaneListener(), true)) {
		return "", fmt.Errorf("%[1]s.listen: on listener %[3]s %[2]s would be User:ANONYMOUS, the brokers' own principal; "+
			"give it credentials with %[1]s.command.config, or accept that by setting %[1]s.bootstrap.servers", e.Prefix, e.Name, chosen.Name)
	}
	return Dialable(chosen.Address()), nil
}
