package environment

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"barnabas/internal/config"
)

// fromEnv is the source of the defaults in findings.
const fromEnv = "--from-env"

func (t *translator) embeddedKeeper() bool {
	return t.value("zookeeper.connect") == "" || t.value("process.roles") != ""
}

// isWurstmeister looks for settings that only that image accepts.
func (t *translator) isWurstmeister() bool {
	return !t.isBitnami() && !t.embeddedKeeper() &&
		(t.value("advertised.listeners") == "" || t.value("port") != "" || t.anySet("KAFKA_CREATE_TOPICS", "KAFKA_ADVERTISED_PORT", "HOSTNAME_COMMAND"))
}

func (t *translator) applyDefaults() {
	t.defaultRoles()
	t.defaultListeners()
	t.defaultDirectories()
	if !t.hasFile && !t.embeddedKeeper() {
		t.defaultInternalTopics()
	}
}

// defaultRoles completes a KRaft configuration that relies on the image's
// defaults.
func (t *translator) defaultRoles() {
	if !t.embeddedKeeper() {
		return
	}
	quorum := t.value("controller.quorum.voters") + t.value("controller.quorum.bootstrap.servers")
	if quorum == "" && !slices.Contains(t.listenerNames(), "CONTROLLER") {
		return
	}
	t.setDefault(fromEnv, "process.roles", "broker,controller")
	t.setDefault(fromEnv, "controller.listener.names", "CONTROLLER")
	// Each entry ends with a directory id, which the quorum chooses by itself.
	initial := regexp.MustCompile(`(:\d+):[\w-]{22}(,|$)`).ReplaceAllString(t.vars["KAFKA_INITIAL_CONTROLLERS"], "$1$2")
	t.setDefault("KAFKA_INITIAL_CONTROLLERS", "controller.quorum.voters", initial)
	id := cmp.Or(t.value("node.id"), t.value("broker.id"), "1")
	if !t.severalNodes() {
		t.setDefault(fromEnv, "node.id", id)
	}
	// Bitnami's chart computes the quorum in a script, so only its first pod can be a whole cluster.
	if quorum == "" && t.isBitnami() && strings.HasSuffix(cmp.Or(t.vars["MY_POD_NAME"], "-0"), "-0") {
		t.setDefault(fromEnv, "controller.quorum.voters", id+"@localhost:9093")
	}
}

// severalNodes reports whether a KRaft configuration describes more than this node.
func (t *translator) severalNodes() bool {
	voters := list(cmp.Or(t.value("controller.quorum.voters"), t.value("controller.quorum.bootstrap.servers")))
	return len(voters) > 1 || len(list(t.value("process.roles"))) == 1
}

// defaultListeners binds every interface, since a container's loopback is
// unreachable from outside.
func (t *translator) defaultListeners() {
	advertised := t.value("advertised.listeners")
	plain := advertised == "" || slices.Equal(t.listenerNames(), []string{"PLAINTEXT"})
	switch {
	case t.value("listeners") != "", plain && t.value("host.name") != "":
	case t.severalNodes() && t.isBitnami() && plain:
		t.setDefault(fromEnv, "listeners", "PLAINTEXT://:9092,CONTROLLER://:9093")
	case plain && t.value("port") != "":
		if t.embeddedKeeper() {
			t.setDefault(fromEnv, "host.name", "0.0.0.0")
			t.setDefault(fromEnv, "advertised.host.name", "localhost")
		}
	case advertised == "", plain && t.isBitnami():
		t.setDefault(fromEnv, "listeners", "PLAINTEXT://:9092")
		if t.embeddedKeeper() && t.value("advertised.host.name")+t.value("advertised.port") == "" {
			t.setDefault(fromEnv, "advertised.listeners", "PLAINTEXT://localhost:9092")
		}
	default:
		t.setDefault(fromEnv, "listeners", regexp.MustCompile(`://[^,]*:`).ReplaceAllString(advertised, "://0.0.0.0:"))
	}
}

// defaultDirectories keeps the data on a volume that is mounted where the
// previous image had it.
func (t *translator) defaultDirectories() {
	dirs := cmp.Or(t.value("log.dirs"), t.value("log.dir"))
	if dirs == "" {
		dir, perHost := "/var/lib/kafka/data", "/kafka/kafka-logs-"+t.vars["HOSTNAME"]
		switch {
		case t.find(dir+"/meta.properties") != "":
		case t.find("/bitnami/kafka/data") != "", t.find("/bitnami") != "" && t.find("/bitnami/kafka/config") == "":
			dir = "/bitnami/kafka/data" // unless only configuration is mounted there
		case t.find(perHost) != "", t.isWurstmeister() && t.find("/kafka") != "":
			dir = perHost
		}
		dirs = filepath.Join(t.root, dir)
		t.setDefault(fromEnv, "log.dirs", dirs)
	}
	if t.embeddedKeeper() && t.value("process.roles") == "" { // package config has the default with roles
		first, _, _ := strings.Cut(strings.TrimLeft(dirs, ", "), ",")
		t.setDefault(fromEnv, "keeper.dir", filepath.Join(strings.TrimSpace(first), config.KeeperSubdirectory))
	}
}

// defaultInternalTopics chooses between Kafka's stock file, which Bitnami and
// wurstmeister start from and which has one replica, and Kafka's built-in three,
// which Confluent uses. The variables do not always identify the image.
func (t *translator) defaultInternalTopics() {
	const offsets, transactions = "offsets.topic.replication.factor", "transaction.state.log.replication.factor"
	replicated := slices.ContainsFunc([]string{offsets, transactions, "default.replication.factor", "min.insync.replicas"},
		func(key string) bool { return cmp.Or(t.value(key), "1") != "1" })
	onLoopback := regexp.MustCompile(`(?i)\b` + regexp.QuoteMeta(t.interBrokerListener()) + `://(localhost:|127\.)`).MatchString(t.value("advertised.listeners"))
	alone := !replicated && (t.value(offsets) == "1" || t.value("broker.id") == "" || onLoopback)
	stock := t.isBitnami() || t.isWurstmeister()
	if !stock && !alone {
		if !replicated {
			t.Warn(fromEnv, "consumer groups need three brokers by default; with fewer, set KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR")
		}
		return
	}
	var unset []string
	for _, key := range []string{offsets, transactions} {
		if t.value(key) == "" {
			unset = append(unset, "KAFKA_"+strings.ToUpper(strings.ReplaceAll(key, ".", "_")))
		}
	}
	if len(unset) > 0 {
		t.Warn(fromEnv, "new internal topics default to one replica, as in Kafka's stock server.properties; "+
			"in a cluster, set "+strings.Join(unset, " and "))
	}
	for _, key := range []string{offsets, transactions, "transaction.state.log.min.isr"} {
		t.setDefault(fromEnv, key, "1")
	}
	if stock {
		t.setDefault(fromEnv, "group.initial.rebalance.delay.ms", "0")
	}
}

// applySecretFiles reads the variables by which the Confluent and Apache images
// name stores and password files in /etc/kafka/secrets.
func (t *translator) applySecretFiles() {
	apply := func(prefix string) {
		for _, part := range []string{"KEYSTORE", "TRUSTSTORE", "KEY"} {
			name, key := prefix+part, propertyName(prefix+part)
			if file := t.vars[name+"_FILENAME"]; file != "" {
				t.setDefault(name+"_FILENAME", key+".location", filepath.Join(t.root, "/etc/kafka/secrets", file))
			}
			if file := t.vars[name+"_CREDENTIALS"]; file != "" && t.value(key+".password") == "" {
				password := t.readSecret(name+"_CREDENTIALS", filepath.Join(t.root, "/etc/kafka/secrets", file))
				t.setDefault(name+"_CREDENTIALS", key+".password", password)
			}
		}
	}
	if len(t.listenersWith("SSL")) > 0 {
		apply("KAFKA_SSL_")
	}
	if strings.EqualFold(t.value("zookeeper.ssl.client.enable"), "true") {
		apply("KAFKA_ZOOKEEPER_SSL_")
	}
}
