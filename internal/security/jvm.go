package security

import (
	"slices"
	"strings"

	"barnabas/internal/java/properties"
)

// System properties by which an operator restricts Kafka's SASL settings,
// including those that AlterConfigs can change.
const (
	allowedURLsProperty       = "org.apache.kafka.sasl.oauthbearer.allowed.urls"
	disallowedModulesProperty = "org.apache.kafka.disallowed.login.modules"
)

func commaList(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

// checkJavaTLS reports settings that only Java's TLS implementation can apply.
// Those that may decide who is admitted are errors.
func (b *builder) checkJavaTLS() {
	property := b.all.JVM().Property
	if strings.EqualFold(property("com.sun.net.ssl.checkRevocation"), "true") {
		b.fail("-Dcom.sun.net.ssl.checkRevocation: certificate revocation checks are not supported")
	}
	standard := []string{"", "PKIX", "SUNPKIX", "IBMPKIX", "X509", "X.509", "SUNX509", "IBMX509"}
	if name := b.own.String("ssl.trustmanager.algorithm"); !slices.Contains(standard, strings.ToUpper(name)) {
		b.fail("ssl.trustmanager.algorithm: a custom trust manager cannot be loaded; remove the property to admit every certificate that the trust store accepts")
	}
	for _, name := range []string{"jdk.tls.namedGroups", "jdk.tls.server.SignatureSchemes"} {
		if property(name) != "" {
			b.warn("-D" + name + " has no effect; Go's defaults apply")
		}
	}
	location := property("java.security.properties")
	if location == "" {
		return
	}
	path := strings.TrimPrefix(strings.TrimPrefix(location, "="), "file:")
	file, err := properties.ReadFile(path)
	if err != nil { // Java ignores it too
		b.warn("-Djava.security.properties has no effect: " + err.Error())
	}
	for _, name := range []string{"jdk.certpath.disabledAlgorithms", "jdk.tls.disabledAlgorithms"} {
		if strings.TrimSpace(file[name]) != "" {
			b.fail("-Djava.security.properties: %s in %s cannot be enforced; remove it, and restrict TLS with ssl.enabled.protocols and ssl.cipher.suites", name, path)
		}
	}
}
