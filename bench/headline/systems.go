//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	barnabas      = "Barnabas"
	previous      = "previous release"
	kafka3        = "Kafka 3.9.1"
	kafka4        = "Kafka 4.4.0"
	floor         = "floor"
	jetStream     = "NATS JetStream"
	rabbitClassic = "RabbitMQ classic"
	rabbitLog     = "RabbitMQ stream/quorum"
	activeMQ      = "ActiveMQ"
)

// system is a broker under measurement.
type system struct {
	name     string
	jvm      bool
	helpers  []*process // started first and not measured
	brokers  []*process
	open     func(context.Context, *system, queueOptions) (queue, error)
	failed   error // why it takes no further part
	timeouts int
}

func (s *system) addr() string { return s.brokers[0].addr }

func (s *system) start(ctx context.Context) error {
	for _, p := range slices.Concat(s.helpers, s.brokers) {
		if err := p.install(ctx); err != nil {
			return err
		}
		if err := p.start(ctx); err != nil {
			return err
		}
	}
	return nil
}

// stop kills the system and deletes its data.
func (s *system) stop() {
	for _, p := range slices.Concat(s.brokers, s.helpers) {
		p.stop(syscall.SIGKILL)
		os.RemoveAll(p.dir)
	}
}

// measure runs a load that returns its number of records.
func (s *system) measure(load func() (int, error)) (sample, error) {
	usage := func() (cpu time.Duration) {
		for _, p := range s.brokers {
			cpu += p.cpu()
		}
		return cpu
	}
	cpuBefore := usage()
	began := time.Now()
	records, err := load()
	seconds := time.Since(began).Seconds()
	cpu := usage()
	if slices.ContainsFunc(s.brokers, func(p *process) bool { return p.exited.Err() != nil }) {
		err = errors.Join(err, errors.New("a broker has exited"))
	}
	got := sample{cpuPerRecord: (cpu - cpuBefore).Seconds() * 1e6 / float64(records), rate: float64(records) / seconds}
	return got, err
}

// installed returns a path in the directory that bench/setup fills.
func installed(path ...string) string {
	cache := cmp.Or(os.Getenv("BARNABAS_CACHE"), filepath.Join(os.Getenv("HOME"), ".cache", "barnabas"))
	return filepath.Join(cache, "bench", filepath.Join(path...))
}

func (r *runner) newAddr() string {
	r.port++
	return fmt.Sprint("127.0.0.1:", r.port)
}

func port(addr string) string { return addr[strings.IndexByte(addr, ':')+1:] }

func (r *runner) newProcess() *process {
	addr := r.newAddr()
	return &process{addr: addr, dir: filepath.Join(r.dir, port(addr)), ready: accepts}
}

func accepts(_ context.Context, addr string) error {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	return c.Close()
}

// java has the heap and collector of kafka-server-start.sh.
func java(classPath string, args ...string) []string {
	return append([]string{"java", "-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
		"-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15", "-XX:+PerfDisableSharedMem",
		"-Djava.io.tmpdir=.", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", classPath}, args...)
}

func (r *runner) zooKeeper() *process {
	p := r.newProcess()
	p.files = map[string]string{"zoo.cfg": "dataDir=./data\nadmin.enableServer=false\nclientPortAddress=127.0.0.1\nclientPort=" + port(p.addr)}
	p.args = []string{"java", "-Xmx512M", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-cp", installed("kafka-3.9.1", "*"), "org.apache.zookeeper.server.ZooKeeperServerMain", "./zoo.cfg"}
	return p
}

// commonProperties give Barnabas and Kafka the same socket buffers, and keep a round
// from waiting for deletion, compaction or a leader election.
var commonProperties = []string{
	"socket.send.buffer.bytes=-1", "socket.receive.buffer.bytes=-1", "replica.socket.receive.buffer.bytes=-1", "socket.listen.backlog.size=4096",
	"log.initial.task.delay.ms=0", "log.segment.delete.delay.ms=100", "log.cleaner.backoff.ms=200",
	"auto.leader.rebalance.enable=false", "auto.create.topics.enable=false",
}

type brokerOptions struct {
	properties []string
}

func (p *process) runKafka4() {
	jars := installed("kafka-4.4.0", "*")
	p.format = java(jars, "kafka.tools.StorageTool", "format", "-t", "YmFybmFiYXMtYmVuY2gtMQ", "-c", "server.properties")
	p.args = java(jars, "kafka.Kafka", "server.properties")
}

// previousRelease returns the system of -previous, if that is set.
func (r *runner) previousRelease(o brokerOptions) []*system {
	if r.previous == "" {
		return nil
	}
	return []*system{r.release(previous, r.previous, o)}
}

// release configures another binary of Barnabas.
func (r *runner) release(name, binary string, o brokerOptions) *system {
	s := r.kafkaSystem(barnabas, o)
	s.name = name
	for _, p := range s.brokers {
		p.args[0] = binary
	}
	return s
}

// kafkaSystem configures one broker of barnabas, kafka3 or kafka4.
func (r *runner) kafkaSystem(name string, o brokerOptions) *system {
	p := r.newProcess()
	p.ready = listsItself
	s := &system{name: name, jvm: name != barnabas, open: openKafka, brokers: []*process{p}}

	listeners := "listeners=PLAINTEXT://" + p.addr
	lines := slices.Concat(commonProperties, o.properties, []string{"broker.id=0", "log.dirs=" + p.data(), "advertised." + listeners})

	switch name {
	case barnabas:
		p.args = []string{r.binary, "start", "server.properties"}
		lines = append(lines, "keeper.listen="+r.newAddr())
	case kafka3:
		p.args = java(installed("kafka-3.9.1", "*"), "kafka.Kafka", "server.properties")
		s.helpers = []*process{r.zooKeeper()}
		lines = append(lines, "zookeeper.connect="+s.helpers[0].addr, "inter.broker.protocol.version=3.9")
	case kafka4:
		p.runKafka4()
		controller := r.newAddr()
		listeners += ",CONTROLLER://" + controller
		lines = append(lines, "node.id=0", "process.roles=broker,controller", "controller.quorum.voters=0@"+controller,
			"controller.listener.names=CONTROLLER", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT")
	}

	p.files = map[string]string{"server.properties": strings.Join(append(lines, listeners), "\n")}
	return s
}
