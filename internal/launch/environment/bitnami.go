package environment

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/internal/security/zkauth"
)

const jaasFileProperty = "java.security.auth.login.config"

// isBitnami looks for variables that only that image has.
func (t *translator) isBitnami() bool {
	for name := range t.vars {
		if strings.HasPrefix(name, "KAFKA_CFG_") || strings.HasPrefix(name, "KAFKA_TLS_") {
			return true
		}
	}
	return t.anySet("ALLOW_PLAINTEXT_LISTENER", "KAFKA_ENABLE_KRAFT", "KAFKA_KRAFT_CLUSTER_ID", "KAFKA_CLIENT_USERS",
		"KAFKA_CLIENT_PASSWORDS", "KAFKA_CERTIFICATE_PASSWORD", "KAFKA_ZOOKEEPER_PROTOCOL")
}

func (t *translator) applyBitnami() {
	names := t.listenerNames()
	if slices.Contains(names, "INTERNAL") && !slices.Contains(names, "PLAINTEXT") && t.value("security.inter.broker.protocol") == "" {
		t.setDefault(fromEnv, "inter.broker.listener.name", "INTERNAL")
	}
	if file := t.mounted("kafka_jaas.conf"); file != "" && t.result.JVM.Property(jaasFileProperty) == "" {
		t.result.JVM = t.result.JVM.WithProperty(jaasFileProperty, file)
	}
	if listeners := t.listenersWith("SSL"); len(listeners) > 0 {
		t.applyBitnamiTLS(listeners)
	}
	if listeners := t.listenersWith("SASL"); len(listeners) > 0 {
		t.applyBitnamiSASL(listeners)
	} else if t.anySet("KAFKA_CLIENT_USERS") {
		t.Warn("KAFKA_CLIENT_USERS", "has no effect: no listener uses SASL")
	}
	if !t.embeddedKeeper() {
		t.applyBitnamiZooKeeper()
	} else if t.severalNodes() {
		t.applyBitnamiController()
	}
}

// applyBitnamiController creates the login that the nodes share on the controller listener.
func (t *translator) applyBitnamiController() {
	const source = "KAFKA_CONTROLLER_PASSWORD"
	user, password := cmp.Or(t.secret("KAFKA_CONTROLLER_USER"), "controller_user"), t.secret(source)
	names, mechanism := list(strings.ToLower(t.value("controller.listener.names"))), t.value("sasl.mechanism.controller.protocol")
	if password == "" || len(names) == 0 || mechanism == "" {
		return
	}
	module := "scram.ScramLoginModule required"
	if mechanism == "PLAIN" {
		module = "plain.PlainLoginModule required" + jaasOption("user_"+user, password)
	}
	prefix := listenerPrefix + names[0] + "."
	t.setDefault(source, prefix+"sasl.enabled.mechanisms", mechanism)
	t.setDefault(source, prefix+strings.ToLower(mechanism)+".sasl.jaas.config",
		"org.apache.kafka.common.security."+module+jaasOption("username", user)+jaasOption("password", password)+";")
}

// mounted finds a file in the image's configuration directories.
func (t *translator) mounted(name string) string {
	return t.find(filepath.Join("/bitnami/kafka/config", name), filepath.Join("/opt/bitnami/kafka/config", name))
}

// secret returns a variable, or the content of the file that NAME_FILE names.
func (t *translator) secret(name string) string {
	if path := t.vars[name+"_FILE"]; path != "" {
		return t.readSecret(name+"_FILE", path)
	}
	return t.vars[name]
}

func (t *translator) applyBitnamiTLS(listeners []string) {
	const source = "KAFKA_TLS_TYPE"
	t.setDefault("KAFKA_TLS_CLIENT_AUTH", "ssl.client.auth", t.vars["KAFKA_TLS_CLIENT_AUTH"])
	if len(listeners) > len(t.listenersWith("SASL_SSL")) { // the image's default applies to no listener with SASL
		t.setDefault("KAFKA_TLS_CLIENT_AUTH", "ssl.client.auth", "required")
	}
	for _, name := range listeners {
		variable := "KAFKA_TLS_" + name + "_CLIENT_AUTH"
		if name == t.interBrokerListener() && t.vars[variable] == "" {
			variable = "KAFKA_TLS_INTER_BROKER_AUTH"
		}
		t.setDefault(variable, listenerPrefix+strings.ToLower(name)+".ssl.client.auth", t.vars[variable])
	}
	kind, password := strings.ToUpper(cmp.Or(t.vars[source], "JKS")), t.secret("KAFKA_CERTIFICATE_PASSWORD")
	t.setDefault(source, "ssl.keystore.type", kind)
	t.setDefault(source, "ssl.truststore.type", kind)
	t.setDefault(source, "ssl.key.password", password)
	t.setDefault(source, "ssl.truststore.location", cmp.Or(t.vars["KAFKA_TLS_TRUSTSTORE_FILE"], t.mounted("certs/kafka.truststore."+strings.ToLower(kind))))
	if kind != "PEM" {
		t.setDefault(source, "ssl.keystore.location", t.mounted("certs/kafka.keystore.jks"))
		t.setDefault(source, "ssl.keystore.password", password)
		t.setDefault(source, "ssl.truststore.password", password)
		return
	}
	for key, name := range map[string]string{"ssl.keystore.key": "certs/kafka.keystore.key", "ssl.keystore.certificate.chain": "certs/kafka.keystore.pem"} {
		if path := t.mounted(name); path != "" {
			t.setDefault(source, key, t.readSecret(source, path))
		}
	}
}

// applyBitnamiSASL creates users from the variables. The image's well-known
// default password is never used.
func (t *translator) applyBitnamiSASL(listeners []string) {
	const source = "KAFKA_CLIENT_USERS"
	t.setDefault(fromEnv, "sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")

	names, passwords := list(cmp.Or(t.secret(source), "user")), list(t.secret("KAFKA_CLIENT_PASSWORDS"))
	brokerName, brokerPassword := cmp.Or(t.secret("KAFKA_INTER_BROKER_USER"), "user"), t.secret("KAFKA_INTER_BROKER_PASSWORD")
	switch {
	case len(passwords) == 0 && !t.anySet(source):
		if brokerPassword == "" {
			return
		}
	case len(passwords) == 0 || len(names) != len(passwords):
		t.Reject(source, fmt.Sprintf("names %d users, but KAFKA_CLIENT_PASSWORDS has %d passwords", len(names), len(passwords)))
		return
	case brokerPassword == "":
		brokerName, brokerPassword = names[0], passwords[0]
	}

	clients := map[string]string{}
	for i, password := range passwords {
		clients[names[i]] = password
	}

	t.result.Users = map[string]string{}
	for _, listener := range listeners {
		prefix, users, login := listenerPrefix+strings.ToLower(listener)+".", maps.Clone(clients), ""
		if listener == t.interBrokerListener() {
			users[brokerName], login = brokerPassword, jaasOption("username", brokerName)+jaasOption("password", brokerPassword)
		}

		for _, mechanism := range list(strings.ToLower(cmp.Or(t.value(prefix+"sasl.enabled.mechanisms"), t.value("sasl.enabled.mechanisms")))) {
			module, options := "scram.ScramLoginModule", login
			switch {
			case mechanism == "plain":
				module = "plain.PlainLoginModule"
				for _, name := range slices.Sorted(maps.Keys(users)) {
					options += jaasOption("user_"+name, users[name])
				}
			case !strings.HasPrefix(mechanism, "scram-"):
				continue
			case strings.HasPrefix(t.value("sasl.mechanism.inter.broker.protocol"), "SCRAM-"):
				maps.Copy(t.result.Users, users)
			default:
				maps.Copy(t.result.Users, clients)
			}
			t.setDefault(source, prefix+mechanism+".sasl.jaas.config", "org.apache.kafka.common.security."+module+" required"+options+";")
		}
	}
}

func jaasOption(name, value string) string {
	return " " + name + `="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace(value) + `"`
}

func (t *translator) applyBitnamiZooKeeper() {
	const source, prefix = "KAFKA_ZOOKEEPER_PROTOCOL", "KAFKA_ZOOKEEPER_TLS_"
	switch sasl := strings.Contains(t.vars[source], "SASL"); {
	case sasl && t.anySet("KAFKA_ZOOKEEPER_USER", "KAFKA_ZOOKEEPER_USER_FILE"):
		user, password := t.secret("KAFKA_ZOOKEEPER_USER"), t.secret("KAFKA_ZOOKEEPER_PASSWORD")
		if password != "" {
			entry := "DigestLoginModule required" + jaasOption("username", user) + jaasOption("password", password) + ";"
			t.result.JVM = t.result.JVM.WithProperty(zkauth.ClientEntryProperty, entry)
		} else if t.result.JVM.Property(jaasFileProperty) == "" {
			t.Reject("KAFKA_ZOOKEEPER_USER", "needs KAFKA_ZOOKEEPER_PASSWORD")
		}
	case t.result.JVM.Property(jaasFileProperty) != "":
	case sasl:
		t.Reject(source, "SASL to ZooKeeper needs KAFKA_ZOOKEEPER_USER and KAFKA_ZOOKEEPER_PASSWORD, "+
			"or a JAAS file with a Client section mounted as /opt/bitnami/kafka/config/kafka_jaas.conf")
	case t.anySet("KAFKA_ZOOKEEPER_USER"):
		t.Warn("KAFKA_ZOOKEEPER_USER", "has no effect unless KAFKA_ZOOKEEPER_PROTOCOL is SASL or SASL_SSL")
	}
	if !strings.Contains(t.vars[source], "SSL") {
		return
	}
	kind := strings.ToLower(cmp.Or(t.vars[prefix+"TYPE"], "JKS"))
	t.setDefault(source, "zookeeper.ssl.client.enable", "true")
	t.setDefault(source, "zookeeper.ssl.keystore.location", t.mounted("certs/zookeeper.keystore."+kind))
	t.setDefault(source, "zookeeper.ssl.keystore.password", t.secret(prefix+"KEYSTORE_PASSWORD"))
	t.setDefault(source, "zookeeper.ssl.truststore.location", cmp.Or(t.vars[prefix+"TRUSTSTORE_FILE"], t.mounted("certs/zookeeper.truststore."+kind)))
	t.setDefault(source, "zookeeper.ssl.truststore.password", t.secret(prefix+"TRUSTSTORE_PASSWORD"))
}
