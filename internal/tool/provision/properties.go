package provision

import (
	"fmt"
	"strings"

	"barnabas/internal/java/properties"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/security"
)

const (
	adminUser = "admin"
	mechanism = "SCRAM-SHA-512"
)

// text is a properties file that is being written.
type text struct{ strings.Builder }

// section starts a paragraph with a comment.
func (t *text) section(comment ...string) {
	if t.Len() > 0 {
		t.WriteString("\n")
	}
	for _, line := range comment {
		t.WriteString("# " + line + "\n")
	}
}

func (t *text) set(name string, value any) { t.WriteString(properties.Format(name, fmt.Sprint(value))) }

func (c *cluster) serverProperties(n node) string {
	var t text
	roles := "broker"
	listeners := "CLIENT://" + n.bind(clientPort) + ",INTERNAL://" + n.bind(internalPort)
	if n.Voter {
		roles += ",controller"
		listeners += ",CONTROLLER://" + n.bind(controllerPort)
	}

	// EXTERNAL comes last, because the registry and the web UI take the first listener for clients.
	advertised := "CLIENT://" + n.at(clientPort) + ",INTERNAL://" + n.at(internalPort)
	protocols := "CLIENT:SASL_SSL,INTERNAL:SSL,CONTROLLER:SSL"
	if n.hasExternal() {
		listeners += ",EXTERNAL://" + n.bind(externalPort)
		advertised += ",EXTERNAL://" + n.External.hostPort()
		protocols += ",EXTERNAL:SASL_SSL"
	}

	var voters []string
	for _, v := range c.voters() {
		voters = append(voters, fmt.Sprintf("%d@%s", v.ID, v.at(controllerPort)))
	}

	t.section("Written by barnabas init. Paths start at the working directory, so run",
		"\"barnabas start server.properties\" where the node's files are.")
	t.set("node.id", n.ID)
	t.set("process.roles", roles)
	t.set("controller.quorum.voters", strings.Join(voters, ","))
	t.set("log.dirs", "data")

	t.section("Applications use CLIENT. Only nodes use INTERNAL and CONTROLLER.")
	t.set("listeners", listeners)
	t.set("advertised.listeners", advertised)
	t.set("listener.security.protocol.map", protocols)
	t.set("inter.broker.listener.name", "INTERNAL")
	t.set("controller.listener.names", "CONTROLLER")

	t.section("Nodes know each other by the certificates of their own CA. Replaced files are loaded without a restart.")
	t.set("ssl.keystore.type", "PEM")
	t.set("ssl.keystore.location", nodeKeyFile)
	t.set("ssl.truststore.type", "PEM")
	t.set("ssl.truststore.location", nodeTrustFile)
	t.set("listener.name.internal.ssl.client.auth", "required")
	t.set(controllerAuthKey, "required") // on brokers too, which may become voters
	t.set("certificate.reload.interval.ms", 5000)

	t.section("Clients see another certificate, which may be replaced by your own, and log in with a password.")
	t.setClientStores(clientPrefix)
	t.set("sasl.enabled.mechanisms", mechanism)
	t.set("bootstrap.credentials.file", credentialsFile)

	t.section("What no ACL allows is denied. Keep the nodes among the super users.")
	t.set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	t.set("super.users", security.NodePrincipal+";User:"+adminUser)

	t.section("Encrypts the passwords that are stored in ZooKeeper, such as a mirror's. It is the same on all nodes.")
	t.set("password.encoder.secret", c.EncoderSecret)

	t.section("Replicas of new topics, and how many must have a record that is written with acks=all.")
	t.set("default.replication.factor", min(replicas, len(c.Nodes)))
	t.set("min.insync.replicas", c.MinISR)
	t.set("balance.auto.enable", true)

	t.section("After a power loss on all nodes, wait 10 minutes for the last one, and then go on with a majority.",
		"Without fsync, records that only the absent node had on disk are then missing. Remove the line to wait indefinitely.")
	t.set("majority.leader.election.wait.ms", 600000)

	if c.RollByRetention {
		t.section("Roll segments early where a topic's retention is smaller than they are, so that it does not fill the disk.")
		t.set("log.roll.by.retention.enable", true)
	}

	if c.ExplicitTopics {
		t.section("Otherwise a producer would bring a deleted or mistyped topic into being, with one partition and the default retention.")
		t.set("auto.create.topics.enable", false)
	}

	t.section("Let topics reject records that do not fit their schema. No topic does until its configs ask for that.")
	t.set("schema.validation.enable", true)

	t.section("The schema registry and the web UI have the certificate and the users of CLIENT.")
	t.set("schema.registry.listen", n.bind(registryPort))
	t.set("ui.listen", n.bind(uiPort))
	t.set("ui.allowed.hosts", n.Host)
	t.set("ui.tls.cert.file", clientKeyFile)
	t.set("ui.command.config", uiFile)
	t.set("ui.login", true)
	t.set("ui.allow.writes", true)

	t.section("Metrics name topics and groups, and need no login, so only this machine gets them.")
	t.set("http.listen", n.local(metricsPort))
	return t.String()
}

// setClientStores gives the listener with that prefix the certificate that clients see.
func (t *text) setClientStores(prefix string) {
	t.set(prefix+keyStoreKey, clientKeyFile)
	t.set(prefix+"ssl.truststore.location", clientTrustFile)
	t.set(prefix+"ssl.allow.dn.changes", true)
	t.set(prefix+"ssl.allow.san.changes", true)
}

func (t *text) setClient(trustFile string) {
	t.set("security.protocol", "SASL_SSL")
	t.set("ssl.truststore.type", "PEM")
	t.set("ssl.truststore.location", trustFile)
	t.set("sasl.mechanism", mechanism)
}

func uiProperties() string {
	var t text
	t.section("How the web UI connects. It has no credentials: people log in with their own.")
	t.setClient(clientTrustFile)
	return t.String()
}

func nodeClientProperties(n node) string {
	var t text
	t.section("Connects as the node, which may do everything. It is for a lost admin password:",
		fmt.Sprintf("  barnabas users set-password %s --bootstrap-server %s --command-config %s", adminUser, problem.Quote(n.at(internalPort)), nodeClientFile))
	t.set("bootstrap.servers", n.at(internalPort))
	t.set("security.protocol", "SSL")
	t.set("ssl.keystore.type", "PEM")
	t.set("ssl.keystore.location", nodeKeyFile)
	t.set("ssl.truststore.type", "PEM")
	t.set("ssl.truststore.location", nodeTrustFile)
	return t.String()
}

func (c *cluster) adminProperties(trustFile, password string) string {
	var t text
	t.section("The first user, who may do everything. For --command-config, and for Java clients.")
	t.set("bootstrap.servers", c.bootstrapServers())
	t.setClient(trustFile)
	const module = "org.apache.kafka.common.security.scram.ScramLoginModule"
	t.set("sasl.jaas.config", fmt.Sprintf("%s required username=%q password=%q;", module, adminUser, password))
	return t.String()
}

// carryOver applies the difference between two generated texts, which have the same number of
// lines, to a file that the operator may have edited. It returns the lines that found no place.
func carryOver(file, before, after string) (updated string, unplaced []string) {
	lines := strings.Split(file, "\n")
	oldLines := strings.Split(before, "\n")
	for i, wanted := range strings.Split(after, "\n") {
		placed := wanted == oldLines[i]
		for j, line := range lines {
			if line == oldLines[i] || line == wanted {
				lines[j] = wanted
				placed = true
			}
		}
		if !placed && !strings.HasPrefix(wanted, "#") {
			unplaced = append(unplaced, wanted)
		}
	}
	return strings.Join(lines, "\n"), unplaced
}
