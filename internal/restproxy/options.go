package restproxy

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/config"
	"barnabas/internal/sys/admission"
	"barnabas/internal/weblogin"

	"github.com/twmb/franz-go/pkg/kgo"
)

var errNoToken = errors.New("a login or an access token is required when the proxy holds credentials or is reachable from other hosts")

// Options configure a Server.
type Options struct {
	weblogin.Port
	TokenFile string
	// Login makes a sender's Basic credentials its SASL login, over the protocol and mechanism of
	// Properties. The credentials in Properties then serve only the token, if there is one.
	Login bool

	Bootstrap  string
	Properties map[string]string // of a Java client
	JVM        config.JVMOptions

	// These are set only inside a broker.
	Admission   *admission.Controller
	Routes      weblogin.Routes
	BrokerHosts []string // the advertised names, which senders may use too

	watch *clientconn.Watch // of the server, for all accounts
}

// needsToken counts all TLS as credentials, since a key store can come from several places.
func (o *Options) needsToken() bool {
	return !o.Login && (!o.Local() || weblogin.Protocol(o.Properties) != config.Plaintext)
}

// check reports what is wrong with the options, apart from the files that they name.
func (o *Options) check() error {
	if err := o.Port.Check(); err != nil {
		return err
	}

	switch {
	case !clientconn.ValidServers(o.Bootstrap):
		return fmt.Errorf("bootstrap servers %q: expected HOST:PORT,HOST:PORT", o.Bootstrap)
	case o.Unencrypted():
		return fmt.Errorf("passwords and tokens would reach %s unencrypted; set a TLS certificate, or listen on loopback behind an HTTPS proxy", o.Listen)
	case o.TokenFile == "" && o.needsToken():
		return errNoToken
	case !o.Login:
		return nil
	}

	switch clientconn.Mechanism(o.Properties) {
	case "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512":
		_, err := o.loginConnector("anyone", "unused")
		return err
	}
	return errors.New("logging in needs security.protocol=SASL_SSL or SASL_PLAINTEXT, and a PLAIN or SCRAM sasl.mechanism, " +
		"in --command-config or rest.command.config")
}

// loginConnector returns a connector that has a sender's password in place of the proxy's.
func (o *Options) loginConnector(user, password string) (*clientconn.Connector, error) {
	return o.connector(clientconn.WithLogin(o.Properties, clientconn.Mechanism(o.Properties), user, password))
}

// connector reads the key stores that the properties name, and opens no connection.
func (o *Options) connector(properties map[string]string) (*clientconn.Connector, error) {
	cluster := clientconn.Config{Servers: o.Bootstrap, Properties: properties, JVM: o.JVM, Dial: o.Routes.Dial, Watch: o.watch}
	id := cmp.Or(properties["client.id"], "barnabas-rest-proxy")

	// The client puts its own acks into every Produce request. The timeout leaves a request time
	// to find the successor of a frozen leader.
	return clientconn.New(cluster, kgo.ClientID(id), kgo.RequiredAcks(kgo.AllISRAcks()), kgo.RequestTimeoutOverhead(5*time.Second))
}
