//go:build bench

package bench

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/java/properties"
	"barnabas/internal/security"
	"barnabas/internal/tool/cli"
	"barnabas/test/support/app"
	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// recordWaitGoal bounds the time from a record's send to its receipt on Barnabas.
const recordWaitGoal = 15 * time.Second

// duties are what the machine that dies does besides leading a partition of each topic.
type duties struct {
	name        string
	coordinator bool // of every group and transactional id
	controller  bool
	killed      bool // only its process ends, so the kernel closes the connections
}

// TestDeadMachine measures what applications with the settings of "users create" see when the
// packets of one machine vanish. It fails if a record is lost or duplicated, or a client reports an error.
func TestDeadMachine(t *testing.T) {
	written := settingsOfUsersCreate(t)
	for _, s := range systems {
		if s.zookeeper {
			continue
		}
		for _, victim := range []duties{
			{name: "leader"},
			{name: "coordinator", coordinator: true},
			{name: "controller", controller: true},
			{name: "everything", coordinator: true, controller: true},
			{name: "killed", coordinator: true, controller: true, killed: true},
		} {
			t.Run(s.name+"/"+victim.name, func(t *testing.T) { measureDeadMachine(t, s, victim, written) })
		}
	}
}

func measureDeadMachine(t *testing.T, s system, role duties, written map[string]map[string]string) {
	d := deploy(t, s, true)
	victim := d.activeController(s)
	if !role.controller {
		victim = victim%3 + 1
	}
	survivor := victim%3 + 1
	coordinator := survivor
	if role.coordinator {
		coordinator = victim
	}
	apps := d.startApps(d.writeSettings(written), coordinator)
	app.WarmUp(apps)

	if role.killed {
		d.inject("kill", victim)
	} else {
		d.loseMachine(victim)
	}
	// A client can stall a second time, as when it next asks the dead machine for metadata.
	pause(time.Duration(setting("BARNABAS_BENCH_SECONDS", 60)) * time.Second)
	for _, a := range apps {
		result := a.Finish(d.Via(d.Node(int(survivor))))
		line := fmt.Sprintf("%-16s %-12s %-11s record %5.1f s", s.name, role.name, a.Client.Name, result.LongestRecord.Seconds())
		if a.Client.Transacts {
			line += fmt.Sprintf("   transaction %5.1f s", result.LongestTransaction.Seconds())
		}
		fmt.Println(line)
		if s.kafka == "" && result.LongestRecord > recordWaitGoal {
			t.Errorf("a record of %s has waited over %v", a.Client.Name, recordWaitGoal)
		}
	}
}

// settingsOfUsersCreate returns the command's files by name. They lose their TLS settings and their
// login, since the clusters of the benchmark have neither.
func settingsOfUsersCreate(t *testing.T) map[string]map[string]string {
	c := fixture.Init(t, 1)
	defer c.Kill(c.Nodes...)
	dir := t.TempDir()
	c.Run("users create app --out " + dir)
	files := map[string]map[string]string{}
	for _, name := range []string{"java.properties", "librdkafka-producer.properties", "librdkafka-consumer.properties"} {
		props, err := properties.Load(filepath.Join(dir, name))
		fixture.Check(t, err)
		maps.DeleteFunc(props, func(key, _ string) bool {
			return security.IsClientProperty(key) || strings.HasPrefix(key, "schema.registry.") || strings.HasPrefix(key, "basic.auth.")
		})
		files[name] = props
	}
	return files
}

func (d *deployment) writeSettings(files map[string]map[string]string) (dir string) {
	dir = d.T().TempDir()
	for name, props := range files {
		text := cli.FormatProperties(props) + "bootstrap.servers=" + d.Bootstrap + "\n" // the last value counts
		fixture.Check(d.T(), os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}

// startApps starts the clients that BARNABAS_BENCH_CLIENTS lists, or all.
func (d *deployment) startApps(settings string, coordinator int32) (apps []*app.App) {
	selected := strings.Fields(os.Getenv("BARNABAS_BENCH_CLIENTS"))
	for _, client := range app.Clients {
		if len(selected) > 0 && !slices.Contains(selected, client.Name) {
			continue
		}
		o := app.Options{
			Settings:         settings,
			Topic:            client.Name,
			TransactionTopic: client.Name + "-transactions",
			Group:            d.nameAt(coordinator, client.Name, d.SharedAdmin().FindGroupCoordinators),
			TransactionalID:  d.nameAt(coordinator, client.Name, d.SharedAdmin().FindTxnCoordinators),
		}
		spread(d.Cluster, o.Topic, app.Partitions)
		spread(d.Cluster, o.TransactionTopic, app.Partitions)
		d.awaitTopics(o.Topic, o.TransactionTopic)
		apps = append(apps, app.Start(d.T(), client, o))
	}
	if len(apps) < len(selected) {
		d.T().Fatalf("one of %q is not the name of a client", selected)
	}
	return apps
}

// awaitTopics waits until every broker knows the topics. Those of Kafka learn of them after the response.
func (d *deployment) awaitTopics(names ...string) {
	for _, n := range d.Nodes {
		d.Eventually(func() error {
			response, err := kmsg.NewPtrMetadataRequest().RequestWith(d.Context(), d.SharedAdmin().Raw.Broker(int(n.ID)))
			if err != nil {
				return err
			}
			for _, name := range names {
				if !slices.ContainsFunc(response.Topics, func(t kmsg.MetadataResponseTopic) bool { return *t.Topic == name }) {
					return fmt.Errorf("broker %d does not know %s", n.ID, name)
				}
			}
			return nil
		})
	}
}

// nameAt returns a group or a transactional id that a broker coordinates.
func (d *deployment) nameAt(broker int32, prefix string, find func(context.Context, ...string) kadm.FindCoordinatorResponses) (name string) {
	attempt := 0
	d.Eventually(func() error {
		attempt++
		name = fmt.Sprint(prefix, "-", attempt)
		found := find(d.Context(), name)[name]
		if found.Err != nil || found.NodeID != broker {
			return fmt.Errorf("the coordinator of %s is %d: %v", name, found.NodeID, found.Err)
		}
		return nil
	})
	return name
}

// activeController asks Kafka for the leader of its quorum, because its metadata names a random broker.
func (d *deployment) activeController(s system) int32 {
	if s.kafka == "" {
		return controllerOf(d.Cluster)
	}
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{
		Topic:      "__cluster_metadata",
		Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: 0}},
	}}
	response, err := request.RequestWith(d.Context(), d.SharedAdmin().Raw)
	fixture.Check(d.T(), err)
	fixture.Check(d.T(), kerr.ErrorForCode(response.ErrorCode))
	return response.Topics[0].Partitions[0].LeaderID
}

// loseMachine is a power loss as seen through a router, where no failure of ARP tells the clients.
func (d *deployment) loseMachine(victim int32) {
	host, _, err := net.SplitHostPort(d.Node(int(victim)).Addr)
	fixture.Check(d.T(), err)
	d.ip("neigh", "change", host, "dev", d.bridge, "nud", "permanent")
	d.inject("stop", victim)
	d.inject("network", victim)
}
