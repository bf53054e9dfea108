package cli

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation/registries"
	auth "barnabas/internal/security"
)

// connectionProperties are the names that a misspelled one is compared with in
// every command.
var connectionProperties = append([]string{
	"bootstrap.servers", "client.id", "security.protocol", "sasl.mechanism", "sasl.jaas.config", "sasl.kerberos.service.name",
	"ssl.keystore.location", "ssl.keystore.password", "ssl.keystore.type", "ssl.keystore.key", "ssl.keystore.certificate.chain",
	"ssl.key.password", "ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.type", "ssl.truststore.certificates",
	"ssl.endpoint.identification.algorithm", "ssl.enabled.protocols", "ssl.cipher.suites",
}, clientconn.TimeoutProperties...)

func isRegistryProperty(name string) bool {
	return strings.HasPrefix(name, registries.Prefix) || strings.HasPrefix(name, "basic.auth.") || strings.HasPrefix(name, "bearer.auth.")
}

// WarnMisspelled warns of names that resemble a connection property. It accepts
// all others, since one file usually serves producers, consumers and commands.
func (c *Call) WarnMisspelled(props map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(props)) {
		if near := Nearest(strings.ToLower(name), connectionProperties); near != "" && near != name {
			fmt.Fprintf(c.Err, "Warning: unknown property %q has no effect; did you mean %s?\n", name, near)
		}
	}
}

// WarnIgnored names the properties that a producer or consumer does not apply,
// except those of the connection.
func (c *Call) WarnIgnored(ignored, applied []string) {
	var others []string
	// A broken line continuation turns a part of a secret into a name.
	printable := regexp.MustCompile(`^[a-z]+(\.[a-z]+)+$`)
	for _, name := range slices.Sorted(slices.Values(ignored)) {
		lower := strings.ToLower(name)
		switch near := Nearest(lower, applied); {
		case isRegistryProperty(name): // they apply when records have a schema
		case strings.HasPrefix(name, "connect."): // a profile serves "barnabas connectors" too
		case name == "group.id": // the file of "users create" serves producers too
		case near == name, auth.IsClientProperty(name), strings.HasPrefix(name, "config.providers"), Nearest(lower, connectionProperties) != "":
		case near != "":
			fmt.Fprintf(c.Err, "Warning: unknown property %q has no effect; did you mean %s?\n", name, near)
		case printable.MatchString(name):
			others = append(others, name)
		}
	}
	if len(others) > 0 {
		fmt.Fprintf(c.Err, "Warning: these properties have no effect in %s: %s\n", c.Command.Name, strings.Join(others, ", "))
	}
}
