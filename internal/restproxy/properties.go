package restproxy

import (
	"errors"
	"fmt"
	"net"

	"barnabas/internal/clientconn"
	"barnabas/internal/config"
	"barnabas/internal/weblogin"
)

var embedded = weblogin.Embedded{Prefix: "rest", Name: "the proxy"}

// FromBroker returns the options that a broker's rest.* properties describe, or nil if rest.listen
// is unset. They have none of the broker's credentials.
func FromBroker(c *config.Broker, advertised []config.Listener) (*Options, error) {
	if c.String("rest.listen") == "" {
		return nil, nil
	}
	o := &Options{
		Listen: c.String("rest.listen"), AllowedHosts: c.List("rest.allowed.hosts"),
		TLSCertFile: c.String("rest.tls.cert.file"), TLSKeyFile: c.String("rest.tls.key.file"),
		TokenFile: c.String("rest.token.file"), Login: c.Bool("rest.login"), Bootstrap: c.String("rest.bootstrap.servers"),
	}
	for _, l := range advertised {
		o.BrokerHosts = append(o.BrokerHosts, l.Host)
	}

	var err error
	if o.Properties, err = clientconn.ReadProperties(c.String("rest.command.config")); err != nil {
		return nil, fmt.Errorf("rest.command.config: %w", err)
	}
	if o.Bootstrap == "" {
		if o.Bootstrap, err = embedded.ClientListener(c, advertised, o.Properties); err != nil {
			return nil, err
		}
	}
	return o, nil
}

// CheckBroker reports why the proxy of a broker would not start. It opens no connection.
func CheckBroker(c *config.Broker) (warning string, err error) {
	o, err := FromBroker(c, c.AdvertisedListeners())
	if err != nil {
		return "", err
	}
	if o == nil {
		return embedded.UnusedProperties(c), nil
	}

	if _, err := newServer(*o); errors.Is(err, errNoToken) {
		return "", fmt.Errorf("neither rest.login nor rest.token.file is set: %w", err)
	} else if err != nil {
		return "", fmt.Errorf("rest.listen: %w", err)
	}

	// UDP, because the TCP port may still belong to the running broker.
	probe, err := net.ListenPacket("udp", net.JoinHostPort(o.Host(), "0"))
	if err != nil {
		return "", fmt.Errorf("rest.listen: cannot bind %s on this machine: %w", o.Listen, errors.Unwrap(err))
	}
	return "", probe.Close()
}
