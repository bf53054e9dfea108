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
		dirs = t.logDirectory()
		t.setDefault(fromEnv, "log.dirs", dirs)
	}
	if t.embeddedKeeper() && t.value("process.roles") == "" { // package config has the default with roles
		first, _, _ := strings.Cut(strings.TrimLeft(dirs, ", "), ",")
		t.setDefault(fromEnv, "keeper.dir", filepath.Join(strings.TrimSpace(first), config.KeeperSubdirectory))
	}
}

// logDirectory chooses among the images' directories: the first that holds data,
// else the first that is mounted. The order is part of the stored format, since
// changing it would hide a broker's data. The image's own directory always
// exists, so that says nothing about a mount.
func (t *translator) logDirectory() string {
	const own = "/var/lib/kafka/data"
	var mounted []string
	onlyBitnamiConfig := t.find("/bitnami/kafka/config") != "" && t.find("/bitnami/kafka/data") == ""
	if t.find("/bitnami") != "" && !onlyBitnamiConfig {
		mounted = append(mounted, "/bitnami/kafka/data")
	}
	perHost := "/kafka/kafka-logs-" + t.vars["HOSTNAME"]
	if t.find(perHost) != "" || (t.isWurstmeister() && t.find("/kafka") != "") {
		mounted = append(mounted, perHost)
	}
	for _, apache := range []string{"/tmp/kafka-logs", "/tmp/kraft-combined-logs"} {
		if t.find(apache) != "" {
			mounted = append(mounted, apache)
		}
	}
	chosen := cmp.Or(append(mounted, own)...)
	candidates := append([]string{own}, mounted...)
	if i := slices.IndexFunc(candidates, t.holdsData); i >= 0 {
		chosen = candidates[i]
	}
	for _, dir := range mounted {
		if dir != chosen {
			t.Warn(fromEnv, "data is stored in "+chosen+", not in "+dir+"; if that is the volume to keep, "+
				"stop the broker, move the data there and set KAFKA_LOG_DIRS="+dir)
		}
	}
	return filepath.Join(t.root, chosen)
}

// holdsData reports whether a broker or a controller has used a directory.
func (t *translator) holdsData(dir string) bool {
	return t.find(dir+"/meta.properties", dir+"/recovery-point-offset-checkpoint", dir+"/"+config.KeeperSubdirectory) != ""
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
