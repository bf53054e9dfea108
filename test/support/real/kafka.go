package real

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// Jars returns the directory with the jars of a Kafka release: 0.8.2.2, 2.8.2,
// 3.9.1 (with ZooKeeper 3.8.4), 4.1.0 or 4.4.0. Only a test under load.EveryVariant
// may ask for 2.6.3, 3.1.2 or 3.5.2.
func Jars(t testing.TB, version string) string {
	t.Helper()
	need(t, "Java", "java")
	dir := filepath.Join(Cache(), "kafka", version)
	need(t, "Apache Kafka "+version, filepath.Join(dir, ".complete"))
	return dir
}

// Java returns a command that runs a class of a Kafka release with a small,
// quickly starting JVM. Extra JVM flags go first in args, up to "--". In place of a
// class it takes a .java file with a class of that name.
func Java(t testing.TB, version, class string, args ...string) *exec.Cmd {
	t.Helper()
	small := QuickJVM(version, "192m")
	for i, a := range args {
		if a == "--" {
			small, args = append(small, args[:i]...), args[i+1:]
			break
		}
	}
	return JavaWith(t, small, version, class, args...)
}

// QuickJava returns a command that runs a JVM that starts with little CPU time.
func QuickJava(heap string, args ...string) *exec.Cmd {
	return exec.Command("java", append(quickFlags(heap), args...)...)
}

// quickFlags make a short-lived JVM compile quickly, and skip the verification of its classes.
func quickFlags(heap string) []string {
	return []string{"-Xmx" + heap, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData",
		"-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote",
		"--enable-native-access=ALL-UNNAMED"} // the compression libraries would draw a warning
}

// QuickJVM is quickFlags, with the class archive of a Kafka release.
func QuickJVM(version, heap string) []string {
	flags := quickFlags(heap)
	archive := filepath.Join(Cache(), "kafka", version, "classes.jsa")
	if _, err := os.Stat(archive); err == nil {
		// A JVM ignores an archive that does not match it, with a warning on standard output.
		flags = append(flags, "-XX:SharedArchiveFile="+archive, "-Xlog:disable")
	}
	return flags
}

// JavaWith is Java with these flags of the JVM, and no others.
func JavaWith(t testing.TB, jvm []string, version, class string, args ...string) *exec.Cmd {
	t.Helper()
	classPath := Jars(t, version) + "/*"
	if strings.HasSuffix(class, ".java") {
		classPath, class = Compiled(t, classPath, class)
	}
	return exec.Command("java", slices.Concat(jvm, []string{Log4j(t), "-cp", classPath, class}, args)...)
}

// OnJava17 moves a command to that JVM. Kafka 2.8 needs it for SASL, whose Subject.getSubject later ones reject.
// Only a test of the release tier may call it.
func OnJava17(t testing.TB, cmd *exec.Cmd) {
	t.Helper()
	cmd.Path = need(t, "Java 17", filepath.Join(Cache(), "java-17", "lib", "jvm", "bin", "java"))
}

const log4jProperties = `log4j.rootLogger=INFO, E
log4j.appender.E=org.apache.log4j.ConsoleAppender
log4j.appender.E.Target=System.err
log4j.appender.E.layout=org.apache.log4j.PatternLayout
log4j.appender.E.layout.ConversionPattern=[%d] %p %m (%c)%n
`

// Log4j returns the flag that has a JVM log to its standard error.
func Log4j(t testing.TB) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "log4j.properties")
	writeFile(t, file, log4jProperties)
	return "-Dlog4j.configuration=file:" + file
}

// KafkaStarted is what a Kafka broker in ZooKeeper mode logs once it is registered.
const KafkaStarted = "started (kafka.server.KafkaServer)"

// KafkaBroker is a running Apache Kafka broker.
type KafkaBroker struct {
	*Process
	Addr string // host:port of its PLAINTEXT listener, or what {addr} stands for in its properties
	Dir  string // log.dirs, unless a property says else

	name, version, file string
	jvm                 []string
	ready               func(addr string) bool
}

// Launch starts the broker again with the same properties and waits for
// nothing.
func (b *KafkaBroker) Launch(t testing.TB) {
	t.Helper()
	b.Process = Start(t, b.name, JavaWith(t, b.jvm, b.version, "kafka.Kafka", b.file))
}

// Restart is Launch, and waits until the broker is registered and responds.
func (b *KafkaBroker) Restart(t testing.TB) {
	t.Helper()
	b.Launch(t)
	b.UntilRunning(5*time.Minute, "started", func() bool {
		// A KRaft node has no logging library here, and responds only once it is registered.
		return (b.version == kraftVersion || strings.Contains(b.Output(), KafkaStarted)) && b.ready(b.Addr)
	})
}

// Kafka starts an Apache Kafka broker (2.8.2 or 3.9.1) with this id on a
// ZooKeeper connect string and waits until it is registered and responds. More
// properties come as name=value and replace the defaults; {addr} in a value
// stands for Addr.
func Kafka(t testing.TB, version string, id int, zookeeper string, properties ...string) *KafkaBroker {
	t.Helper()
	return kafka(t, QuickJVM(version, "512m"), version, id, zookeeper, properties...)
}

// KafkaFullSize is Kafka with the heap and collector of Kafka's own start
// script, and the compiler that a server runs with: for measuring.
func KafkaFullSize(t testing.TB, version string, id int, zookeeper string, properties ...string) *KafkaBroker {
	t.Helper()
	return kafka(t, FullSizeJVM, version, id, zookeeper, properties...)
}

// FullSizeJVM are the flags of Kafka's own start script.
var FullSizeJVM = []string{
	"-Xmx1G", "-Xms1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
	"-XX:+ExplicitGCInvokesConcurrent",
}

// ShortSession are the properties that a Kafka broker with a short session needs on a busy machine. By
// default it exits unless it connects to ZooKeeper within one session timeout, and zeroing the cleaner's
// buffer of 128 MiB can pause its JVM until the session has expired.
var ShortSession = []string{"zookeeper.connection.timeout.ms=120000", "log.cleaner.dedupe.buffer.size=4194304"}

func kafka(t testing.TB, jvm []string, version string, id int, zookeeper string, properties ...string) *KafkaBroker {
	t.Helper()
	dir := t.TempDir()
	port := FreePort(t)
	b := &KafkaBroker{Addr: "127.0.0.1:" + port, Dir: filepath.Join(dir, "data"), jvm: jvm, version: version,
		name: fmt.Sprintf("kafka-%s-%d", version, id), file: filepath.Join(dir, "server.properties")}
	properties, b.ready = WithAddr(b.Addr, properties)
	writeFile(t, b.file, serverProperties(id, b.Addr, b.Dir, zookeeper, properties))
	b.Restart(t)
	return b
}

func serverProperties(id int, addr, dir, zookeeper string, properties []string) string {
	identity := []string{fmt.Sprintf("broker.id=%d", id), "listeners=PLAINTEXT://" + addr, "log.dirs=" + dir,
		"zookeeper.connect=" + zookeeper}
	return strings.Join(append(identity, KafkaProperties(properties...)...), "\n") + "\n"
}

// KafkaProperties returns the defaults of a test's Kafka broker in ZooKeeper mode, followed by properties.
// They set no inter.broker.protocol.version, so the broker uses that of its release.
func KafkaProperties(properties ...string) []string {
	defaults := []string{"offsets.topic.replication.factor=1",
		"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
		"group.initial.rebalance.delay.ms=0"}
	if slices.ContainsFunc(properties, func(p string) bool { return strings.HasPrefix(p, "zookeeper.session.timeout.ms=") }) {
		properties = slices.Concat(ShortSession, properties)
	}
	return append(defaults, properties...)
}

// Kcat returns a kcat command.
func Kcat(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	return exec.Command(need(t, "kcat", "kcat"), args...)
}

// Node returns a command that runs a script of Node.js with kafkajs.
func Node(t testing.TB, script string, args ...string) *exec.Cmd {
	t.Helper()
	need(t, "Node.js", "node")
	modules := filepath.Join(Cache(), "node", "node_modules")
	need(t, "kafkajs", filepath.Join(modules, "kafkajs"))
	cmd := exec.Command("node", append([]string{script}, args...)...)
	cmd.Env = append(os.Environ(), "NODE_PATH="+modules)
	return cmd
}

// Python returns a command that runs a script in the virtual environment with
// kazoo, kafka-python, confluent-kafka, aiokafka and kafka-bridge-client.
func Python(t testing.TB, script string, args ...string) *exec.Cmd {
	t.Helper()
	need(t, "the Python clients", filepath.Join(Cache(), "python", ".complete"))
	return exec.Command(filepath.Join(Cache(), "python", "bin", "python"), append([]string{script}, args...)...)
}

// Pipeline returns a command that runs Python with the libraries of examples/pipeline, ruff and mypy.
func Pipeline(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	need(t, "the libraries of examples/pipeline", filepath.Join(Cache(), "pipeline", ".complete"))
	cmd := exec.Command(filepath.Join(Cache(), "pipeline", "bin", "python"), args...)
	cmd.Env = append(os.Environ(), "PYTHONDONTWRITEBYTECODE=1", "PYTHONUTF8=1")
	return cmd
}

// Psql returns a command that runs PostgreSQL's client.
func Psql(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	return exec.Command(need(t, "PostgreSQL", "psql"), args...)
}

// Streams returns the class path of Kafka Streams and of Kafka Connect with its
// file connectors, of release 3.9.1.
func Streams(t testing.TB) string {
	t.Helper()
	kafka := Jars(t, "3.9.1")
	need(t, "Kafka Streams", filepath.Join(Cache(), "streams", ".complete"))
	return filepath.Join(Cache(), "streams", "*") + ":" + filepath.Join(kafka, "*")
}

// Streams44 returns the class path of Kafka Streams 4.4.0, which has the streams group protocol.
func Streams44(t testing.TB) string {
	t.Helper()
	need(t, "Kafka Streams 4.4", filepath.Join(Cache(), "streams-4.4", ".complete"))
	return filepath.Join(Cache(), "streams-4.4", "*")
}

// Flink returns the class path of Apache Flink with its Kafka connector.
func Flink(t testing.TB) string {
	t.Helper()
	need(t, "Apache Flink", filepath.Join(Cache(), "flink", ".complete"))
	return filepath.Join(Cache(), "flink", "*")
}

// Avro returns the class path of Java Avro.
func Avro(t testing.TB) string {
	t.Helper()
	need(t, "javac", "javac")
	need(t, "Java Avro", filepath.Join(Cache(), "avro", ".complete"))
	return filepath.Join(Cache(), "avro", "*")
}

// Curator returns the class path of Apache Curator's recipes, on the client of
// ZooKeeper 3.8.
func Curator(t testing.TB) string {
	t.Helper()
	need(t, "javac", "javac")
	need(t, "Apache Curator", filepath.Join(Cache(), "curator", ".complete"))
	kafka := Jars(t, "3.9.1")
	var path []string
	for _, jar := range []string{"zookeeper-3.8.4.jar", "zookeeper-jute-3.8.4.jar", "metrics-core-4.1.12.1.jar", "snappy-java-1.1.10.5.jar"} {
		path = append(path, filepath.Join(kafka, jar))
	}
	return strings.Join(append(path, filepath.Join(Cache(), "curator", "*")), ":")
}

// Curator212 returns the class path of the Curator that CMAK has, 2.12, on the
// client of ZooKeeper 3.4.
func Curator212(t testing.TB) string {
	t.Helper()
	need(t, "javac", "javac")
	need(t, "Apache Curator 2.12", filepath.Join(Cache(), "curator-2.12", ".complete"))
	return filepath.Join(Cache(), "curator-2.12", "*")
}
