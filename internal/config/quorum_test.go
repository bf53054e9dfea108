package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const kraftNode = "process.roles=controller,broker node.id=2000 log.dirs=/a,/b controller.listener.names=C listeners=PLAINTEXT://:1,C://:2 advertised.listeners=PLAINTEXT://me:1,C://me:2 "

func TestKRaftRolesDecideListenersAndDefaults(t *testing.T) {
	const three = "controller.quorum.voters=1@a:2,2@[::1]:2,2000@me:2 "
	for settings, want := range map[string]string{
		"controller.quorum.voters=2000@any:2":                      "true [PLAINTEXT://:1] [C://:2] 2000@any:2 1 1",
		"controller.quorum.voters=2000@any:2 zookeeper.connect=zk": "true [PLAINTEXT://:1] [C://:2] 2000@any:2 1 1",
		"controller.quorum.voters=2000@malformed":                  "true [PLAINTEXT://:1] []  1 1",
		"controller.quorum.bootstrap.servers=localhost:2":          "true [PLAINTEXT://:1] [C://:2] localhost:2 1 1",
		"controller.quorum.bootstrap.servers=me:2":                 "true [PLAINTEXT://:1] [C://:2] me:2 1 1",
		"controller.quorum.bootstrap.servers=C://me:2,other:2":     "false [PLAINTEXT://:1] [C://:2] me:2,other:2 2 2",
		three: "false [PLAINTEXT://:1] [C://:2] 1@a:2,2@[::1]:2,2000@me:2 3 2",
		three + "node.id=4 advertised.listeners=PLAINTEXT://me:1": "false [PLAINTEXT://:1] [] 1@a:2,2@[::1]:2,2000@me:2 3 2",
		three + "process.roles=controller":                        "false [] [C://:2] 1@a:2,2@[::1]:2,2000@me:2 3 2",
		three + "process.roles=broker node.id=4":                  "false [PLAINTEXT://:1] [] 1@a:2,2@[::1]:2,2000@me:2 3 2",
	} {
		r := check(kraftNode + settings)
		if len(r.Errors) > 0 {
			t.Errorf("%s: config errors = %v, want none", settings, r.Errors)
			continue
		}
		b := r.Config
		got := words(b.OwnsKeeper(), b.Listeners(), b.Quorum().Listeners, b.Quorum(), b.Int("offsets.topic.replication.factor"), b.Int("transaction.state.log.min.isr"))
		if got != want || !b.Consumers() || !b.EmbeddedKeeper() || b.String("keeper.dir") != "/a/barnabas.keeper" {
			t.Errorf("%s: derived settings = %s, want %s, the consumer protocol and the embedded ZooKeeper in /a/barnabas.keeper", settings, got, want)
		}
	}
}

func TestInconsistentQuorumsAreRejected(t *testing.T) {
	const voters = "controller.quorum.voters="
	for settings, want := range map[string]string{
		"": "controller.quorum.voters is not set",
		voters + "1@me:2 advertised.listeners=PLAINTEXT://me:1":                       "does not list node.id 2000",
		voters + "2000@me:2,2000@b:2":                                                 "the id 2000 twice",
		voters + "2000@me:2, 1@b=2":                                                   "1@b is on a line of its own",
		voters + "2000@me:2,1@me:2":                                                   "the address me:2 twice",
		voters + "2000@me:2,b:2":                                                      `"b:2" is not id@host:port`,
		voters + "2000@me:2,1@b:0":                                                    `"1@b:0" is not id@host:port`,
		voters + "2000@a:2 process.roles=broker":                                      "choose another node.id",
		"controller.quorum.bootstrap.servers=other:2":                                 "list every voter",
		"controller.quorum.bootstrap.servers=a":                                       `"a" is not host:port`,
		voters + "2000@me:2,1@b:2 listeners=PLAINTEXT://:1":                           "must have the controller listener",
		voters + "2000@me:2,1@b:2 listeners=PLAINTEXT://:1,C://:1":                    "different port",
		voters + "2000@me:2,1@b:2 listener.security.protocol.map=PLAINTEXT:PLAINTEXT": "not found in listener.security.protocol.map",
	} {
		if r := check(kraftNode + settings); len(r.Errors) != 1 || !strings.Contains(r.Errors[0].Text, want) {
			t.Errorf("%s: config errors = %v, want only %q", settings, r.Errors, want)
		}
	}
}

func TestSoleVoterExposesNoMoreThanItsClientListeners(t *testing.T) {
	const (
		authorizer = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer "
		protocols  = "listener.security.protocol.map="
	)
	for settings, open := range map[string]bool{
		"":         true,
		authorizer: false,
		authorizer + AllowUnauthenticated + "=true":                                   true,
		authorizer + protocols + "C:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT":               true,
		authorizer + protocols + "C:SSL,PLAINTEXT:PLAINTEXT":                          false,
		authorizer + protocols + "C:SSL,PLAINTEXT:PLAINTEXT ssl.client.auth=required": true,
		protocols + "C:PLAINTEXT,PLAINTEXT:SASL_SSL":                                  false,
		protocols + "PLAINTEXT:PLAINTEXT":                                             false,
		"listeners=PLAINTEXT://localhost:1,C://:2":                                    false,
		"listeners=PLAINTEXT://localhost:1,C://localhost:2":                           true,
	} {
		r := check(kraftNode + "controller.quorum.voters=2000@me:2 " + settings)
		if len(r.Errors) > 0 {
			t.Errorf("%s: config errors = %v, want none", settings, r.Errors)
		} else if q := r.Config.Quorum(); open != (len(q.Listeners) > 0) || open != (q.Closed == "") {
			t.Errorf("%s: listeners %v, closed because %q", settings, q.Listeners, q.Closed)
		}
	}
}

func TestMetadataLogDirYieldsToAnExistingStore(t *testing.T) {
	logs, metadata := t.TempDir(), t.TempDir()
	settings := kraftNode + "controller.quorum.voters=2000@me:2 log.dirs=" + logs + " metadata.log.dir=" + metadata
	if got := check(settings).Config.String("keeper.dir"); got != filepath.Join(metadata, KeeperSubdirectory) {
		t.Errorf("without a store: %s", got)
	}
	existing := filepath.Join(logs, KeeperSubdirectory)
	if err := os.Mkdir(existing, 0o755); err != nil {
		t.Fatal(err)
	}
	if r := check(settings); r.Config.String("keeper.dir") != existing || keysOf(r.NoEffect) != "metadata.log.dir" {
		t.Errorf("with a store: %s, no effect: %v", r.Config.String("keeper.dir"), r.NoEffect)
	}
}

func TestBrokerSessionTimeoutIsTheDefaultOfZooKeepers(t *testing.T) {
	const set = kraftNode + "controller.quorum.voters=1@a:2,2000@me:2 broker.session.timeout.ms=6000 "
	for more, want := range map[string]string{"": "6000 0", "zookeeper.session.timeout.ms=7000": "7000 1"} {
		r := check(set + more)
		if got := words(r.Config.Int("zookeeper.session.timeout.ms"), len(r.NoEffect)); got != want {
			t.Errorf("%q: timeout and warnings are %s, want %s: %v", more, got, want, r.NoEffect)
		}
	}
}

func TestOnlyAKRaftFileToleratesNoLeaderImbalanceByDefault(t *testing.T) {
	const key, kraft = "leader.imbalance.per.broker.percentage", kraftNode + "controller.quorum.voters=2000@me:2 "
	for settings, want := range map[string]int{kraft: 0, kraft + key + "=10": 10, "broker.id=1": 10, "zookeeper.connect=zk": 10} {
		if got := check(settings).Config.Int(key); got != want {
			t.Errorf("%s: %s = %d, want %d", settings, key, got, want)
		}
	}
}
