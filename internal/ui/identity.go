package ui

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
	"sync/atomic"

	"barnabas/internal/schema"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/tool/cli"
	"barnabas/internal/weblogin"

	"github.com/twmb/franz-go/pkg/kgo"
)

// identity is one set of credentials with all that was obtained through them: the UI's own,
// or those of one session. Requests of different identities share no client and no schema.
type identity struct {
	properties   map[string]string // of a Java client
	kafkaOptions []kgo.Opt
	kafka        weblogin.OnDemand[*kgo.Client]
	registry     *schema.Registry // nil unless the options name one
	found        foundRegistry
	rights       atomic.Pointer[clusterRights] // nil until a page needs them
}

// newIdentity reads the key stores that the options name, and opens no connection.
func newIdentity(o Options) (id *identity, err error) {
	id = &identity{properties: o.Properties}
	id.found.busy = semaphore.New(1)
	if id.registry, err = o.openSchemas(); err != nil {
		return nil, err
	}
	if id.kafkaOptions, err = o.kafkaOptions(); err != nil {
		return nil, err
	}
	id.kafka.Open = func() (*kgo.Client, error) { return kgo.NewClient(id.kafkaOptions...) }
	return id, nil
}

// checkLogin reports why the options do not allow people to log in.
func (o *Options) checkLogin() error {
	switch mechanism := cli.Mechanism(o.Properties); mechanism {
	case "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512":
	default:
		return fmt.Errorf("logging in needs security.protocol=SASL_SSL or SASL_PLAINTEXT, and a PLAIN or SCRAM sasl.mechanism, in %s",
			credentialsOption)
	}
	if o.Unencrypted() {
		return fmt.Errorf("passwords would reach %s unencrypted; set a TLS certificate, or listen on loopback behind an HTTPS proxy", o.Listen)
	}
	_, err := newIdentity(o.asUser("anyone", "unused"))
	return err
}

var urlUserInfo = regexp.MustCompile(`//[^/]*@`)

// asUser returns the options with a person's password in place of the UI's credentials. A registry
// would accept any of those that remained, and lend the person the UI's rights.
func (o Options) asUser(user, password string) Options {
	const registry = "schema.registry."
	props := cli.WithRegistryTLS(cli.WithLogin(o.Properties, cli.Mechanism(o.Properties), user, password))
	maps.DeleteFunc(props, func(name, _ string) bool {
		short := strings.TrimPrefix(name, registry)
		return strings.HasPrefix(short, "basic.auth.") || strings.HasPrefix(short, "bearer.auth.") || strings.HasPrefix(name, registry+"ssl.key")
	})
	// Without any TLS property of its own, the registry would get the key store for the brokers.
	props[registry+"ssl.keystore.location"] = ""
	if o.SchemaRegistry != "" {
		props[schema.URLProperty] = o.SchemaRegistry
	}
	if urls := urlUserInfo.ReplaceAllString(props[schema.URLProperty], "//"); urls != "" {
		props[schema.URLProperty] = urls
		cli.AddRegistryLogin(props, strings.Fields(strings.ReplaceAll(urls, ",", " ")))
	}
	o.Properties = props
	o.SchemaRegistry = ""
	return o
}
