package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/java/properties"
	"barnabas/internal/security"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
)

// brokerSecurity is what security.protocol, ssl.* and sasl.* add to the options of Native.
type brokerSecurity struct {
	protocol string            // empty if the properties name none
	options  []kgo.Opt         // they follow those of Native
	dial     security.DialFunc // nil if kgo's or that of Native is used
	// noLogin is why the properties give no login although the protocol needs one. Native may have it.
	noLogin error
}

// security reads the properties that protect connections to brokers.
func (r *propertyReader) security(native []kgo.Opt, dialTimeout time.Duration) brokerSecurity {
	for name := range r.props {
		if security.IsClientProperty(name) || properties.IsProviderKey(name) {
			r.known[name] = true
		}
	}
	s, err := newBrokerSecurity(r.props, native, dialTimeout)
	if err != nil {
		r.errs = append(r.errs, fmt.Errorf("%w: %w", ErrOption, err))
	}
	return s
}

func newBrokerSecurity(props map[string]string, native []kgo.Opt, dialTimeout time.Duration) (s brokerSecurity, err error) {
	settings, err := securityProperties(props, "security.")
	if err != nil {
		return s, err
	}
	asked, err := settings.Protection()
	if err != nil {
		return s, err
	}
	s.protocol = asked.Protocol

	if asked.TLS && !slices.ContainsFunc(native, setsTLSConfig) {
		dial, err := encryptingDialer(props, native)
		if err != nil {
			return s, err
		}
		s.dial = dial
	}
	if !asked.TLS && dialTimeout > 0 && !slices.ContainsFunc(native, setsDialing) {
		s.dial = new(net.Dialer).DialContext
	}

	if !asked.SASL {
		return s, nil
	}
	mechanism, err := saslMechanism(props)
	switch {
	case err == nil:
		s.options = append(s.options, kgo.SASL(mechanism)) // franz-go prefers the mechanisms that come first
	case len(native) > 0:
		s.noLogin = err
	default:
		return s, err
	}
	return s, nil
}

// newClient creates the franz-go client. Only a client shows whether its options have a login.
func (s brokerSecurity) newClient(options []kgo.Opt) (*kgo.Client, error) {
	kafka, err := kgo.NewClient(options...)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOption, err)
	}
	mechanisms, _ := kafka.OptValue(kgo.SASL).([]sasl.Mechanism)
	if s.noLogin != nil && len(mechanisms) == 0 {
		kafka.Close()
		return nil, fmt.Errorf("%w: %w", ErrOption, s.noLogin)
	}
	return kafka, nil
}

// securityProperties resolves references to config providers only under one prefix, so that a
// property which Native replaces cannot cause an error.
func securityProperties(props map[string]string, prefix string) (security.Client, error) {
	providers := properties.NewProviders(props)
	resolved := map[string]string{}
	for name, value := range props {
		if !strings.HasPrefix(name, prefix) {
			continue
		}
		expanded, err := providers.Expand(value)
		if err != nil {
			return security.Client{}, fmt.Errorf("%s: %w", name, err)
		}
		resolved[name] = expanded
	}
	return security.Client{Properties: security.FromMap(resolved), JVM: config.JVMOptionsFromEnv()}, nil
}

func saslMechanism(props map[string]string) (sasl.Mechanism, error) {
	settings, err := securityProperties(props, "sasl.")
	if err != nil {
		return nil, err
	}
	return settings.SASL()
}

func tlsDialer(props map[string]string, connect security.DialFunc) (security.DialFunc, error) {
	settings, err := securityProperties(props, "ssl.")
	if err != nil {
		return nil, err
	}
	return settings.TLSDialer(connect)
}

// encryptingDialer leaves TLS to a dialer of Native, unless that returns a bare TCP connection.
func encryptingDialer(props map[string]string, native []kgo.Opt) (security.DialFunc, error) {
	own, err := nativeDialer(native)
	if err != nil {
		return nil, err
	}
	if own == nil {
		return tlsDialer(props, nil)
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := own(ctx, network, address)
		if _, bare := conn.(*net.TCPConn); err != nil || !bare {
			return conn, err
		}
		encrypt, err := tlsDialer(props, func(context.Context, string, string) (net.Conn, error) { return conn, nil })
		if err != nil {
			return nil, errors.Join(err, conn.Close())
		}
		return encrypt(ctx, network, address)
	}, nil
}

// nativeDialer returns the function of the last kgo.Dialer, or nil.
func nativeDialer(native []kgo.Opt) (security.DialFunc, error) {
	for _, option := range slices.Backward(native) {
		if !conflicts(option, kgo.DialTLS()) {
			continue
		}
		// A client without requests opens no connection.
		holder, err := kgo.NewClient(option, kgo.DisableClientMetrics())
		if err != nil {
			return nil, err
		}
		dial, _ := holder.OptValue(kgo.Dialer).(security.DialFunc)
		holder.Close()
		return dial, nil
	}
	return nil, nil
}

// setsDialing reports whether an option is a dialer or a TLS config.
func setsDialing(option kgo.Opt) bool {
	return setsTLSConfig(option) || conflicts(option, kgo.DialTLS())
}

func setsTLSConfig(option kgo.Opt) bool {
	return conflicts(option, kgo.Dialer(new(net.Dialer).DialContext))
}

// conflicts identifies an opaque option: franz-go rejects a dialer together with a TLS config.
func conflicts(option, other kgo.Opt) bool {
	return kgo.ValidateOpts(option) == nil && kgo.ValidateOpts(option, other) != nil
}
