package cli

import (
	"maps"
	"net"

	"barnabas/internal/config"
	auth "barnabas/internal/security"
	"barnabas/internal/security/mskiam"
	"barnabas/internal/sys/redial"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
)

func securityClient(props map[string]string) auth.Client {
	return auth.Client{Properties: auth.FromMap(props), JVM: config.JVMOptionsFromEnv()}
}

// security turns security.protocol, sasl.*, ssl.* and the connection timeout of Java's clients into options.
func security(props map[string]string, jvm config.JVMOptions) (opts []kgo.Opt, err error) {
	client := auth.Client{Properties: auth.FromMap(props), JVM: jvm}
	asked, err := client.Protection()
	if err != nil {
		return nil, err
	}
	limits, err := readTimeouts(props)
	if err != nil {
		return nil, err
	}

	dial := new(net.Dialer).DialContext
	if asked.TLS {
		dial, err = client.TLSDialer(nil)
		if err != nil {
			return nil, err
		}
	}
	if limits.dial > 0 {
		opts = append(opts, kgo.Dialer(redial.Within(limits.dial, dial)))
	} else if asked.TLS {
		opts = append(opts, kgo.Dialer(dial))
	}

	if asked.SASL {
		m, err := saslMechanism(client, props)
		if err != nil {
			return nil, err
		}
		opts = append(opts, kgo.SASL(m))
	}
	return opts, nil
}

func saslMechanism(client auth.Client, props map[string]string) (sasl.Mechanism, error) {
	if mskiam.Selected(props) {
		return mskiam.ForCommand(props)
	}
	return client.SASL()
}

// TakeSecurity is security for a producer, whose properties it takes out of
// props: they are resolved already, and must not be read twice.
func (c *Call) TakeSecurity(props map[string]string) ([]kgo.Opt, error) {
	c.WarnMisspelled(props)
	secure, err := security(props, config.JVMOptionsFromEnv())
	maps.DeleteFunc(props, func(name, _ string) bool { return auth.IsClientProperty(name) })
	return secure, err
}
