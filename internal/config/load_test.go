package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/java/textfile"
)

// write makes a server.properties and returns its path.
func write(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLoadReadsTheFileAndLetsOverridesWin(t *testing.T) {
	path := write(t, `# A comment
broker.id=3
num.partitions : 4
log.dirs=/a, \
         /b
max.connections=10
max.connections=11
`)
	b, warnings, err := Load(path, []string{"num.partitions=5", "zookeeper.connect=zk:2181/kafka=x", "num.partitions=6"})
	if err != nil {
		t.Fatal(err)
	}
	if b.ID() != 3 || b.Int32("num.partitions") != 6 || !slices.Equal(b.LogDirs(), []string{"/a", "/b"}) || b.Int("max.connections") != 11 {
		t.Errorf("broker id = %d, num.partitions = %d, log.dirs = %v, max.connections = %d; want 3, 6, [/a /b] and 11",
			b.ID(), b.Int("num.partitions"), b.LogDirs(), b.Int("max.connections"))
	}
	if b.ZooKeeper().Chroot != "/kafka=x" || b.EmbeddedKeeper() {
		t.Errorf("ZooKeeper = %v, embedded = %t; want an external one with the chroot /kafka=x", b.ZooKeeper(), b.EmbeddedKeeper())
	}
	if len(warnings) != 1 || warnings[0].String() != path+":7: max.connections is already set on line 6; the last value applies" {
		t.Errorf("warnings = %v, want only that line 7 repeats max.connections of line 6", warnings)
	}
}

func TestEveryBadValueIsAnErrorWithFileAndLine(t *testing.T) {
	path := write(t, "num.partitions=x\n\nlog.retention.hours=0\nauto.create.topics.enable=yes\nlisteners=FOO://a:1\n"+
		"ssl.key.password=\\u12\nlog.segment.bytes=5\nprocess.roles=voter\ncreate.topic.policy.class.name=a.B\nauthorizer.class.name=com.example.Authorizer\n")
	_, _, err := Load(path, []string{"min.insync.replicas=0"})
	if err == nil {
		t.Fatal("Load succeeded, want an error for each bad value")
	}
	got := strings.Split(strings.ReplaceAll(err.Error(), path, "F"), "\n")
	want := []string{
		"--override: Invalid value 0 for configuration min.insync.replicas: Value must be at least 1",
		"F:1: Invalid value x for configuration num.partitions: Not a number of type INT",
		"F:3: log.retention.ms must be unlimited (-1) or, greater than or equal to 1",
		"F:4: Invalid value yes for configuration auto.create.topics.enable: Expected value to be either true or false",
		"F:5: Error creating broker listeners from 'FOO://a:1': No security protocol defined for listener FOO; add FOO:PLAINTEXT or another protocol to listener.security.protocol.map",
		`F:6: malformed \uxxxx encoding: \u must be followed by four hexadecimal digits`,
		"F:7: Invalid value 5 for configuration log.segment.bytes: Value must be at least 14",
		"F:8: Invalid value voter for configuration process.roles: String must be one of: broker, controller",
		"F:9: create.topic.policy.class.name: the Java class a.B restricts clients and cannot be loaded; remove it only if the restriction is not needed",
		"F:10: authorizer.class.name: the Java class com.example.Authorizer restricts clients and cannot be loaded; remove it only if the restriction is not needed",
	}
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			t.Fatalf("the errors differ at line %d:\n%s\nwant:\n%s", i+1, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
}

func TestLoadWarnsOfProbableMistakes(t *testing.T) {
	tests := []struct{ line, want string }{
		{"num.partition=3", "unknown property num.partition has no effect; did you mean num.partitions?"},
		{"super.users=User:a; User:CN=b,O=c", ""},
		{"super.users=User:a,User:b", `super.users: principals begin with "User:" (case-sensitive) and are separated by semicolons; anything else matches no client`},
		{"super.users=user:a", `super.users: principals begin with "User:" (case-sensitive) and are separated by semicolons; anything else matches no client`},
		{"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users is not set, so brokers and administrators are denied unless stored ACLs allow them"},
		{"completely.else=3", "unknown property completely.else has no effect"},
		{"retention.ms=5", "retention.ms is a topic property and has no effect here; the broker default is log.retention.ms"},
		{"leader.replication.throttled.rate=5", "leader.replication.throttled.rate has no effect as a static property: set it with configs --alter"},
		{"listener.name.plaintext.max.connections=5", ""},
		{"listener.name.plaintext.foo=5", "unknown property listener.name.plaintext.foo has no effect"},
		{"listener.name.plaintext.num.partitions=5", "listener.name.plaintext.num.partitions has no effect: num.partitions cannot be set per listener"},
		{"listener.name.PLAINTEXT.max.connections=5", "listener.name.PLAINTEXT.max.connections has no effect: the prefix must name a listener in lower case (plaintext)"},
		{"log.dirs=/data # SSD", `log.dirs: "#" starts a comment only at the beginning of a line; here it is part of the value`},
		{`log.dirs="/data"`, "log.dirs: the quotes are part of the value"},
		{"broker.rack=\xc3\xa9", `the file is read as ISO 8859-1, as Kafka reads it; write other characters as \uXXXX`},
		{"# caf\xc3\xa9\nbroker.id=1", ""},
		{"keeper.listen=", ""},
		{"zookeeper.connect=", "zookeeper.connect is empty, so the broker runs a cluster of its own on the embedded ZooKeeper"},
		{"super.users=User:a;\\\nnum.partitions=3", "num.partitions has no effect because it is part of the value of super.users; check for a stray backslash or a missing line break"},
		{"ssl.key.password=hidden\\\nssl.client.auth = required", "ssl.client.auth has no effect because it is part of the value of ssl.key.password; check for a stray backslash or a missing line break"},
		{"broker.rack=alistener.name.ssl.ssl.client.auth=required", "listener.name.ssl.ssl.client.auth has no effect because it is part of the value of broker.rack; check for a stray backslash or a missing line break"},
		{"ssl.key.password=transport=", ""},
		{"KAFKA_BROKER_ID=1", "KAFKA_BROKER_ID is an environment variable and has no effect as a property; export it and use --from-env"},
		{"clientPort=2181", "clientPort is a ZooKeeper setting and has no effect here; zookeeper-server-start reads zookeeper.properties"},
	}
	for _, test := range tests {
		_, warnings, err := Load(write(t, "\n"+test.line+"\n"), nil)
		if err != nil {
			t.Errorf("loading %q failed: %v", test.line, err)
		}
		var got []string
		for _, w := range warnings {
			if w.Line != 2 {
				t.Errorf("%s: line of the warning = %d, want 2", test.line, w.Line)
			}
			got = append(got, w.Text)
		}
		if text := strings.Join(got, "\n"); text != test.want {
			t.Errorf("%s: warnings = %q, want %q", test.line, text, test.want)
		}
	}
}

func TestALostZooKeeperConnectStopsStartup(t *testing.T) {
	for text, rejected := range map[string]bool{
		"log.dirs=C:\\kafka\\\nzookeeper.connect=zk:2181":                   true,
		"metric.reporters=a.B,\\\nzookeeper.connect=zk:2181":                true,
		"broker.rack=azookeeper.connect=zk:2181":                            true,
		"KAFKA_ZOOKEEPER_CONNECT=zk:2181":                                   true,
		"broker.rack=azookeeper.connect=zk:2181\nzookeeper.connect=zk:2181": false,
		"broker.rack=a # zookeeper.connect=zk:2181":                         false,
		"// zookeeper.connect=zk:2181":                                      false,
	} {
		_, _, err := Load(write(t, text), nil)
		if (err != nil) != rejected || rejected && !strings.Contains(err.Error(), "cluster of its own") {
			t.Errorf("loading %q: error = %v, want rejected as a cluster of its own: %t", text, err, rejected)
		}
	}
}

func TestLoadErrors(t *testing.T) {
	if _, _, err := Load(filepath.Join(t.TempDir(), "nothing"), nil); !os.IsNotExist(err) {
		t.Errorf("loading a missing file: error = %v, want ErrNotExist", err)
	}
	for _, arg := range []string{"a", "=b", ""} {
		if _, _, err := Load("", []string{arg}); err == nil || !strings.Contains(err.Error(), "name=value") {
			t.Errorf("override %q: error = %v, want one that asks for name=value", arg, err)
		}
	}
	big := write(t, strings.Repeat("#\n", 16<<20))
	if _, _, err := Load(big, nil); !errors.Is(err, textfile.ErrTooLarge) {
		t.Errorf("loading a file of 32 MiB: error = %v, want ErrTooLarge", err)
	}
}

func TestDefaultsWhileTheBrokerRunsItsOwnZooKeeper(t *testing.T) {
	b, _, err := Load("", nil)
	if err != nil {
		t.Fatal(err)
	}
	got := words(b.ID(), b.Listeners(), b.LogDirs(), b.String("keeper.dir"), b.String("keeper.listen"), b.EmbeddedKeeper(),
		b.Int16("offsets.topic.replication.factor"), b.Int16("transaction.state.log.replication.factor"),
		b.Int("transaction.state.log.min.isr"), b.Duration("group.initial.rebalance.delay.ms"))
	want := "0 [PLAINTEXT://localhost:9092] [barnabas-data/logs] barnabas-data/keeper 127.0.0.1:2181 true 1 1 1 0s"
	if got != want {
		t.Errorf("defaults with the embedded ZooKeeper = %s, want %s", got, want)
	}
	b, _, err = Load("", []string{"zookeeper.connect=localhost:2181"})
	if err != nil {
		t.Fatal(err)
	}
	got = words(b.ID(), b.Listeners(), b.LogDirs(), b.EmbeddedKeeper(), b.Int16("offsets.topic.replication.factor"),
		b.Int("transaction.state.log.min.isr"), b.Duration("group.initial.rebalance.delay.ms"))
	if want = "-1 [PLAINTEXT://:9092] [/tmp/kafka-logs] false 3 2 3s"; got != want {
		t.Errorf("defaults with an external ZooKeeper = %s, want %s", got, want)
	}
	b, _, err = Load("", []string{"log.dir=/x", "node.id=7", "offsets.topic.replication.factor=3"})
	if err != nil {
		t.Fatal(err)
	}
	if words(b.LogDirs(), b.ID(), b.Int("offsets.topic.replication.factor")) != "[/x] 7 3" {
		t.Errorf("log.dirs = %v, id = %d, offsets replication factor = %d; want [/x], 7 and 3", b.LogDirs(), b.ID(), b.Int("offsets.topic.replication.factor"))
	}
}

func TestQueuedRequestBytesAreBoundedUnlessSet(t *testing.T) {
	tests := []struct {
		overrides []string
		want      int64
	}{
		{nil, 256 << 20},
		{[]string{"queued.max.request.bytes=-1"}, -1},
		{[]string{"socket.request.max.bytes=500000000"}, 500000000},
		{[]string{"queued.max.request.bytes=200000000"}, 200000000},
	}
	for _, test := range tests {
		b, _, err := Load("", test.overrides)
		if err != nil {
			t.Fatalf("loading %v failed: %v", test.overrides, err)
		}
		if b.Int64("queued.max.request.bytes") != test.want {
			t.Errorf("%v: queued.max.request.bytes = %d, want %d", test.overrides, b.Int64("queued.max.request.bytes"), test.want)
		}
	}
}

func TestGetters(t *testing.T) {
	b := mustBroker(t, map[string]string{"broker.rack": "r1", "sasl.enabled.mechanisms": "PLAIN, SCRAM-SHA-256", "log.roll.ms": "9223372036854775807"})
	got := words(b.Bool("auto.create.topics.enable"), b.Int("num.partitions"), b.Int16("offsets.topic.replication.factor"),
		b.Int64("log.segment.bytes"), b.Float64("log.cleaner.min.cleanable.ratio"), b.String("broker.rack"),
		b.List("sasl.enabled.mechanisms"), b.Has("broker.rack"), b.Has("advertised.listeners"), b.String("advertised.listeners"),
		b.Int("log.retention.minutes"))
	if want := "true 1 1 1073741824 0.5 r1 [PLAIN SCRAM-SHA-256] true false  0"; got != want {
		t.Errorf("values of the getters = %q, want %q", got, want)
	}
	durations := map[string]time.Duration{
		"log.roll.ms": 1<<63 - 1, "leader.imbalance.check.interval.seconds": 300 * time.Second, "offsets.retention.minutes": 168 * time.Hour,
		"log.retention.hours": 168 * time.Hour, "connections.max.idle.ms": 10 * time.Minute, "log.retention.ms": 0,
	}
	for key, want := range durations {
		if got := b.Duration(key); got != want {
			t.Errorf("Duration(%q) = %v, want %v", key, got, want)
		}
	}
	for name, use := range map[string]func(){
		"an undefined key": func() { b.Int("no.such.key") },
		"the wrong type":   func() { b.Bool("num.partitions") },
		"null, undefined":  func() { b.Has("no.such.key") },
		"no unit":          func() { b.Duration("num.partitions") },
	} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s: no panic", name)
				}
			}()
			use()
		}()
	}
}

// words prints its arguments with a blank between any two.
func words(args ...any) string { return strings.TrimSuffix(fmt.Sprintln(args...), "\n") }
