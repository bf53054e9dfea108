package simulation

import "github.com/twmb/franz-go/pkg/kmsg"

// growth says how each cost of an operation may grow. "B² T" allows the square of the brokers and the
// number of topics, and keeps the cost constant in every other dimension. The letters are those of dimension.
type growth struct {
	requests  string // of Kafka's protocol
	bytes     string // of all protocols, in both directions
	zookeeper string // requests
	series    string // round trips, each of which waits for the one before
}

type operation struct {
	name    string
	run     step
	growth  growth
	changes bool // the cluster, so it cannot be repeated
	// counts says whether a kind of request belongs to the operation. nil stands for isRequested.
	counts func(requestKind) bool
}

// isRequested leaves out what brokers send on their own. With ApiVersions they compare their clocks.
func isRequested(k requestKind) bool {
	return !k.periodic && (!k.fromBroker || k.protocol != kafkaProtocol || kmsg.Key(k.code) != kmsg.ApiVersions)
}

func changing(name string, run step, g growth) operation {
	return operation{name: name, run: run, growth: g, changes: true}
}

// brokerEvent also counts the comparisons of clocks, which a broker's arrival or departure sets off.
func brokerEvent(name string, run step, g growth) operation {
	return operation{name: name, run: run, growth: g, changes: true, counts: func(k requestKind) bool { return !k.periodic }}
}

func typing(line string, g growth) operation {
	return operation{name: line, run: runCommand(line), growth: g}
}

func browsing(path string, g growth) operation {
	return operation{name: path, run: openPage(path), growth: g}
}

// growthTable runs in order on one cluster. Any change of a partition costs B² bytes, since Kafka's
// UpdateMetadata goes to each broker and lists all of them. So does asking each broker for its schema
// registry or for a topic's state, since those questions travel in DescribeCluster: about 400 kB among 99.
var growthTable = []operation{
	changing("creating the topics", createManyTopics, growth{requests: "B", bytes: "B² T", zookeeper: "B T"}),
	{name: "idling", run: idle, counts: func(requestKind) bool { return true }, growth: growth{requests: "B²", bytes: "B²", zookeeper: "B"}},
	{name: "a scrape", run: scrape, growth: growth{requests: "B", bytes: "B T P"}},

	typing("topics list", growth{bytes: "T P"}),
	typing("topics list --long", growth{requests: "B", bytes: "B T P", zookeeper: "T"}),
	// Topics are named by regular expressions, which the command matches against all.
	typing("topics describe other", growth{bytes: "T P"}),
	typing("topics describe", growth{bytes: "T P", zookeeper: "T"}),
	typing("topics describe --under-replicated-partitions", growth{bytes: "T P", zookeeper: "T"}),
	typing("get-offsets", growth{bytes: "T P"}),
	typing("configs describe orders", growth{}),
	typing("configs describe --entity-type topics", growth{bytes: "T P", zookeeper: "T"}),
	typing("configs describe --entity-type brokers", growth{requests: "B", bytes: "B"}),
	typing("configs describe --entity-type users", growth{bytes: "U", zookeeper: "U"}),
	typing("acls list", growth{bytes: "A"}),
	typing("acls list --topic resource-0000", growth{}),
	typing("users list", growth{bytes: "U A", zookeeper: "U"}),
	typing("users describe user-0000", growth{bytes: "A"}),
	typing("export", growth{requests: "B", bytes: "B² T P U A", zookeeper: "T U"}),

	typing("consumer-groups list --state", growth{requests: "B", bytes: "B G"}),
	typing("consumer-groups describe billing", growth{bytes: "P M"}),
	typing("consumer-groups describe billing --members", growth{bytes: "P M"}),
	typing("consumer-groups describe --all-groups", growth{requests: "B", bytes: "B P G M"}),
	typing("groups list --long", growth{requests: "B", bytes: "B P G"}),
	typing("groups describe billing", growth{bytes: "P M"}),
	typing("groups describe --all-groups", growth{requests: "B", bytes: "B P G M"}),
	typing("share-groups list", growth{requests: "B", bytes: "B G"}),
	typing("share-groups describe workers", growth{requests: "B", bytes: "B G"}),
	typing("streams-groups list", growth{requests: "B", bytes: "B G"}),
	typing("streams-groups describe --all-groups", growth{requests: "B", bytes: "B G"}),
	typing("transactions list", growth{requests: "B", bytes: "B"}),
	typing("transactions describe payments", growth{}),
	typing("transactions describe-producers orders --partition 0", growth{bytes: "P"}),
	typing("transactions find-hanging --broker-id 1", growth{bytes: "T P"}),

	typing("broker-api-versions", growth{requests: "B", bytes: "B"}),
	typing("cluster api-versions", growth{requests: "B", bytes: "B"}),
	typing("cluster cluster-id", growth{bytes: "B"}),
	typing("cluster list-endpoints", growth{bytes: "B"}),
	typing("features describe", growth{}),
	typing("log-dirs describe", growth{requests: "B", bytes: "B T P"}),
	typing("reassign-partitions list", growth{}),
	typing("connectors list", growth{requests: "B", bytes: "B T P G"}),
	typing("mirror status", growth{}),
	typing("status", growth{requests: "B", bytes: "B T P"}),
	typing("why orders", growth{requests: "B", bytes: "B² P"}),
	typing("why --group billing --interval 1s", growth{requests: "B", bytes: "B P M"}),
	// Each broker has each peer as a client.
	typing("clients", growth{requests: "B", bytes: "B² G M"}),
	typing("clients --topic orders", growth{requests: "B", bytes: "B² P"}),
	typing("clients --unused-topics 7d", growth{requests: "B", bytes: "B² T P G M"}),
	typing("teams list", growth{requests: "B", bytes: "B"}),
	typing("rebalance", growth{requests: "B", bytes: "B T P"}),
	typing("decommission 4", growth{requests: "B", bytes: "B T P"}),
	typing("protect", growth{requests: "B", bytes: "B T P", zookeeper: "T"}),

	browsing("/api/session", growth{}),
	browsing("/api/rights", growth{requests: "B", bytes: "B"}),
	browsing("/api/hosts", growth{requests: "B", bytes: "B"}),
	browsing("/api/overview", growth{requests: "B", bytes: "B T P"}),
	browsing("/api/verdict", growth{requests: "B", bytes: "B"}),
	browsing("/api/clients", growth{requests: "B", bytes: "B² G M"}),
	browsing("/api/has-teams", growth{requests: "B", bytes: "B"}),
	browsing("/api/teams", growth{requests: "B", bytes: "B"}),
	browsing("/api/totals", growth{requests: "B", bytes: "B T P"}),
	browsing("/api/log-dirs?broker=1", growth{bytes: "T P"}),
	browsing("/api/balance", growth{requests: "B", bytes: "B T P"}),
	browsing("/api/moves-plan?action=rebalance", growth{requests: "B", bytes: "B T P"}),
	browsing("/api/has-mirrors", growth{requests: "B", bytes: "B"}),
	browsing("/api/mirrors", growth{}),
	browsing("/api/znode?path=/brokers/topics", growth{bytes: "T", zookeeper: "T"}),
	browsing("/api/topics", growth{requests: "B", bytes: "B T P"}),
	browsing("/api/topic?name=orders", growth{requests: "B", bytes: "B² P"}),
	browsing("/api/topic-clients?name=orders", growth{requests: "B", bytes: "B² P"}),
	browsing("/api/topic-schemas?name=orders", growth{requests: "B", bytes: "B² P"}),
	browsing("/api/configs?kind=topic&name=orders", growth{}),
	browsing("/api/records?name=orders", growth{requests: "B", bytes: "B P"}),
	browsing("/api/record?name=orders&partition=0&offset=0", growth{bytes: "P"}),
	browsing("/api/value?name=orders&partition=0&offset=0", growth{bytes: "P"}),
	browsing("/api/export?name=orders", growth{bytes: "P"}),
	browsing("/api/harm?of=deletion&name=orders", growth{requests: "B", bytes: "B P G"}),
	browsing("/api/download-plan?name=orders&format=jsonl", growth{requests: "B", bytes: "B P"}),
	browsing("/api/connect", growth{requests: "B", bytes: "B T P G"}),
	browsing("/api/connectors", growth{requests: "B", bytes: "B T P G"}),
	browsing("/api/groups", growth{requests: "B", bytes: "B P G M"}),
	browsing("/api/groups?sort=lag", growth{requests: "B", bytes: "B P G M"}),
	browsing("/api/groups?topic=orders", growth{requests: "B", bytes: "B P G M"}),
	browsing("/api/groups?topic=other", growth{requests: "B", bytes: "B P G M"}),
	browsing("/api/group?kind=kafka&name=billing", growth{bytes: "P M"}),
	browsing("/api/group-lag?kind=kafka&name=billing", growth{requests: "B", bytes: "B P M", zookeeper: "B"}),
	browsing("/api/share-group?name=workers", growth{requests: "B", bytes: "B G"}),
	browsing("/api/queue-plan?name=planned&topic=other", growth{}),
	browsing("/api/replay-plan?name=workers", growth{}),
	browsing("/api/reset-plan?kind=kafka&name=paused&to=to-earliest", growth{bytes: "P"}),
	browsing("/api/deletion-plan?name=paused", growth{bytes: "P"}),
	browsing("/api/acls", growth{bytes: "A"}),
	browsing("/api/quotas", growth{bytes: "U", zookeeper: "U"}),
	browsing("/api/choices", growth{bytes: "B"}),
	browsing("/api/users", growth{bytes: "U", zookeeper: "U"}),

	// Each broker reads the reports of all others, and asks all for their clocks. One that starts reads all configs and ACLs.
	brokerEvent("a broker's stop", stopBroker(2), growth{requests: "B²", bytes: "B² T P", zookeeper: "B² T P"}),
	brokerEvent("its start", startBroker(2), growth{requests: "B²", bytes: "B² T P U A", zookeeper: "B² T P U A"}),
	brokerEvent("a broker's death", killBroker(3), growth{requests: "B", bytes: "B² T P", zookeeper: "B² T P"}),
	brokerEvent("the end of its session", awaitExpiry(3), growth{requests: "B²", bytes: "B² T P", zookeeper: "B² T P"}),
	brokerEvent("its start after the death", startBroker(3), growth{requests: "B²", bytes: "B² T P U A", zookeeper: "B² T P U A"}),
	brokerEvent("the controller's death", killBroker(1), growth{requests: "B²", bytes: "B² T P", zookeeper: "B² T P"}),
	brokerEvent("the end of the controller's session", awaitExpiry(1), growth{requests: "B²", bytes: "B² T P", zookeeper: "B² T P"}),
	brokerEvent("the former controller's start", startBroker(1), growth{requests: "B²", bytes: "B² T P U A", zookeeper: "B² T P U A"}),

	// A plan needs the whole cluster. Each change of a throttle makes brokers list the recent changes of configs, which include the users.
	changing("a move of one partition", runCommand("topics alter moved --replication-factor 4"), growth{requests: "B", bytes: "B² T P U", zookeeper: "B T"}),
	// A step starts a limited number of replicas, so the steps grow with the partitions. At these sizes they add little time.
	changing("a move of a topic", runCommand("topics alter orders --replication-factor 4"), growth{requests: "B P", bytes: "B² T P U", zookeeper: "B T P"}),
}

// notMeasured has the commands and pages that only read, but are not in growthTable, each with the reason.
var notMeasured = map[string]string{
	"backup list":                    "reads a store",
	"backup status":                  "needs a backup",
	"backup verify":                  "reads a store",
	"connectors describe":            "needs a connector, and reads what the list reads",
	"consumer-offset-checker":        "connects to ZooKeeper outside the simulated network",
	"consumer-groups validate-regex": "asks no cluster",
	"debug-bundle":                   "writes a file, and profiles the process",
	"delegation-tokens describe":     "needs SASL",
	"dump-log":                       "reads files",
	"events":                         "needs the history, which the simulated brokers do not keep",
	"metadata-quorum describe":       "needs a quorum",
	"metadata-quorum inspect":        "reads files",
	"profile list":                   "reads files",
	"reassign-partitions generate":   "reads a file",
	"replica-verification":           "never ends",
	"schemas check":                  "asks the schema registry",
	"schemas describe":               "asks the schema registry",
	"schemas list":                   "asks the schema registry",
	"storage random-uuid":            "asks no cluster",
	"/api/connector":                 "needs a connector, and reads what the list reads",
	"/api/download":                  "needs the topic's id from its plan, and reads a piece of a fixed size",
	"/api/events":                    "needs the history, which the simulated brokers do not keep",
	"/api/last-day":                  "needs the history, which the simulated brokers do not keep",
	"/api/way-back-plan":             "needs the history, which the simulated brokers do not keep",
	"/api/figures":                   "needs the history, which the simulated brokers do not keep",
	"/api/subject":                   "asks the schema registry",
	"/api/subject-plan":              "asks the schema registry",
	"/api/subjects":                  "asks the schema registry",
}
