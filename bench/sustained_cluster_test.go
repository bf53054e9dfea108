//go:build bench

package bench

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
)

const (
	secureNodes  = 3
	kafkaRelease = "4.4.0"
	scramModule  = "org.apache.kafka.common.security.scram.ScramLoginModule"
	// application is the clients' user. It is no super user, so its requests are checked against ACLs.
	application = "application"
	// topicPrefix begins the names that the application may use.
	topicPrefix = "bench-"
)

// promptDeletion keeps the files of one slice out of the next.
var promptDeletion = []string{"log.initial.task.delay.ms=0", "log.segment.delete.delay.ms=100", "log.retention.check.interval.ms=1000"}

// kafkaOnInit has the JAAS entry that Kafka requires, and then what Barnabas does by default.
var kafkaOnInit = []string{
	"listener.name.client.scram-sha-512.sasl.jaas.config=" + scramModule + " required;",
	"ssl.cipher.suites=TLS_AES_128_GCM_SHA256",
	"socket.send.buffer.bytes=-1",
	"socket.receive.buffer.bytes=-1",
	"replica.socket.receive.buffer.bytes=-1",
	"group.initial.rebalance.delay.ms=0",
}

// secureCluster is three nodes of a program that run the files of barnabas init.
type secureCluster struct {
	*fixture.Secured
	program
	disk  blockDevice
	limit writeLimit // that the nodes share; the zero value unless a row needs it
	login []string   // the properties with which a Java client connects as the application
}

func startSecureCluster(t testing.TB, p program, disk blockDevice, limited bool) *secureCluster {
	c := &secureCluster{program: p, disk: disk}
	if limited {
		c.limit = disk.newWriteLimit() // first, because it can be removed only after the nodes have ended
	}

	c.Secured = fixture.NewSecured(t, secureNodes, nil, func(_ testing.TB, n *fixture.Node) {
		home, err := os.MkdirTemp(disk.dir, "node-")
		fixture.Check(t, err)
		n.Dir = filepath.Join(home, "data")
		n.Binary = p.binary
		n.Properties = slices.Concat(promptDeletion, p.properties)
		if profileDir() != "" {
			n.Properties = append(n.Properties, "http.pprof.enable=true")
		}
	})
	if p.isKafka() {
		c.startKafka(t)
	} else {
		c.Start(c.Nodes...)
	}

	if limited {
		for _, n := range c.Nodes {
			c.limit.add(n.PID())
		}
	}
	c.createApplication(t)
	return c
}

func (c *secureCluster) startKafka(t testing.TB) {
	for _, n := range c.Nodes {
		format := real.Java(t, kafkaRelease, "kafka.tools.StorageTool", "format", "--cluster-id", "barnabasTestClusterIdA",
			"--config", "server.properties", "--add-scram", "SCRAM-SHA-512=[name=admin,password="+c.Password+"]")
		format.Dir = n.Home()
		real.Run(t, roundLimit, format)

		n.In = func(*exec.Cmd) *exec.Cmd {
			args := []string{"server.properties"}
			for _, property := range slices.Concat(kafkaOnInit, n.Properties) {
				args = append(args, "--override", property)
			}
			start := real.JavaWith(t, real.FullSizeJVM, kafkaRelease, "kafka.Kafka", args...)
			start.Dir = n.Home()
			return start
		}
	}

	c.Launch(c.Nodes...)
	c.Nodes[0].UntilRunning(5*time.Minute, "all brokers are registered", func() bool {
		all, err := brokerMetadata(c.Cluster)
		return err == nil && len(all.Brokers) == secureNodes
	})
}

// createApplication returns once every node knows the user and its ACLs.
func (c *secureCluster) createApplication(t testing.TB) {
	password := rand.Text()
	admin := c.Admin()
	c.Eventually(func() error {
		user := kadm.UpsertSCRAM{User: application, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}
		altered, err := admin.AlterUserSCRAMs(c.Context(), nil, []kadm.UpsertSCRAM{user})
		if err != nil {
			return err
		}
		return altered.Error()
	})

	acls := kadm.NewACLs().Allow("User:" + application).Topics(topicPrefix).Groups(topicPrefix).
		ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpAll)
	created, err := admin.CreateACLs(c.Context(), acls)
	fixture.Check(t, err)
	for _, result := range created {
		fixture.Check(t, result.Err)
	}

	c.CreateTopic(topicPrefix+"login", secureNodes)
	user := kadm.NewClient(c.Login(application, password).Client())
	defer user.Close()
	endOffsets(t, user, topicPrefix+"login")

	c.login = []string{
		"bootstrap.servers=" + c.Bootstrap,
		"security.protocol=SASL_SSL",
		"ssl.truststore.type=PEM",
		"ssl.truststore.location=" + c.Out + "/ca.pem",
		"sasl.mechanism=SCRAM-SHA-512",
		fmt.Sprintf("sasl.jaas.config=%s required username=%q password=%q;", scramModule, application, password),
	}
}

// endOffsets returns the sum of a topic's high watermarks, once every partition tells its own.
func endOffsets(t testing.TB, admin *kadm.Client, topic string) (records int) {
	real.Until(t, roundLimit, "the end offsets of "+topic, func() (complete bool) {
		records, complete = visibleRecords(t, admin, topic)
		return complete
	})
	return records
}

func (c *secureCluster) cpuSeconds(t testing.TB) (sum float64) {
	for _, n := range c.Nodes {
		sum += cpuTime(t, n.PID()).Seconds()
	}
	return sum
}

// peakMB returns the most memory that a node has had since its start.
func (c *secureCluster) peakMB() (peak float64) {
	for _, n := range c.Nodes {
		peak = max(peak, peakResidentMB(n.PID())*(1<<20)/1e6)
	}
	return peak
}

// profiled returns a slice that also saves a CPU profile of each Barnabas node, if profiles are wanted.
func (c *secureCluster) profiled(t testing.TB, name string, run slice) slice {
	if profileDir() == "" || c.isKafka() {
		return run
	}

	pair := 0
	return func(d time.Duration) sample {
		pair++
		var taking sync.WaitGroup
		defer taking.Wait()
		for _, n := range c.Nodes {
			taking.Go(func() {
				url := fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%.0f", n.HTTP, d.Seconds())
				if err := saveResponse(url, filepath.Join(profileDir(), fmt.Sprintf("%s-node%d-pair%d.pprof", name, n.ID, pair))); err != nil {
					t.Errorf("no profile of node %d: %v", n.ID, err)
				}
			})
		}
		return run(d)
	}
}

// requireReno fails a run in which Kafka would have another congestion control than Barnabas selects on loopback.
func requireReno(t testing.TB) {
	name, err := os.ReadFile("/proc/sys/net/ipv4/tcp_congestion_control")
	fixture.Check(t, err)
	if got := strings.TrimSpace(string(name)); got != "reno" {
		t.Fatalf("congestion control = %s, want reno; start the benchmark through bench/isolate", got)
	}
}
