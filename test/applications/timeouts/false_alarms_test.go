//go:build interop && release

package timeouts

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/app"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	requestTimeout = 10 * time.Second // of the settings
	stall          = 14 * time.Second
)

func TestMain(m *testing.M) { real.Main(m) }

// site is a node that fsyncs every record, with the settings of a user.
type site struct {
	*fixture.Secured
	t        *testing.T
	settings string
	apps     []*app.App
}

func newSite(t *testing.T, options ...fixture.Option) *site {
	s := &site{Secured: fixture.NewSecured(t, 1, nil, options...), t: t, settings: t.TempDir()}
	s.Start(s.Nodes...)
	s.Run("users create app --produce * --consume * --group * --transactional-id * --out " + s.settings)
	return s
}

func (s *site) startApps() {
	for _, client := range app.Clients {
		name := client.Name
		o := app.Options{Settings: s.settings, Topic: name, TransactionTopic: name + "-transactions", Group: name, TransactionalID: name}
		s.CreateTopic(o.Topic, app.Partitions)
		s.CreateTopic(o.TransactionTopic, app.Partitions)
		s.apps = append(s.apps, app.Start(s.t, client, o))
	}
	app.WarmUp(s.apps)
}

// finish checks that no application has failed, lost or duplicated anything, although one has felt the delay.
func (s *site) finish(delay time.Duration) {
	for _, a := range s.apps {
		a.AwaitProgress()
	}
	var longest time.Duration
	for _, a := range s.apps {
		result := a.Finish(s.User)
		s.t.Logf("%s: %+v", a.Client.Name, result)
		longest = max(longest, result.LongestRecord)
	}
	if longest < delay {
		s.t.Errorf("no record has waited %v, so the test has shown nothing", delay)
	}
}

func TestAQuotaFailsAndDuplicatesNothing(t *testing.T) {
	s := newSite(t)
	s.CreateTopic("burst", 1)
	s.startApps()
	s.Run("configs alter --user app --add-config producer_byte_rate=20000")
	s.Await("configs describe --user app", "producer_byte_rate")
	// These are 30 seconds of the quota, which all of the user's producers share.
	burst := app.Franz(t, s.apps[0].Options, kgo.ProducerBatchCompression(kgo.NoCompression()))
	s.SendRecords(burst, &kgo.Record{Topic: "burst", Value: make([]byte, 600_000)})
	s.finish(requestTimeout)
}

func TestASlowRebalanceFailsAndDuplicatesNothing(t *testing.T) {
	s := newSite(t)
	s.startApps()
	var rebalances sync.WaitGroup
	for _, a := range s.apps {
		client := s.Client()
		rebalances.Go(func() {
			// The rebalance that the second member begins waits out the session of the first.
			joinAndFallSilent(t, client, a.Options.Group)
			second := joinAndFallSilent(t, client, a.Options.Group)
			leave := kmsg.LeaveGroupRequest{Group: a.Options.Group, Members: []kmsg.LeaveGroupRequestMember{{MemberID: second}}}
			if _, err := leave.RequestWith(t.Context(), client); err != nil {
				t.Error(err)
			}
		})
	}
	rebalances.Wait()
	s.finish(requestTimeout)
}

// joinAndFallSilent adds a member that subscribes to nothing and sends no heartbeat.
func joinAndFallSilent(t *testing.T, client *kgo.Client, group string) (member string) {
	subscription := new(kmsg.ConsumerMemberMetadata).AppendTo(nil)
	request := kmsg.JoinGroupRequest{
		Group: group, ProtocolType: "consumer", SessionTimeoutMillis: 25_000, RebalanceTimeoutMillis: 60_000,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription}, {Name: "cooperative-sticky", Metadata: subscription}},
	}
	for {
		response, err := request.RequestWith(t.Context(), client)
		if err == nil {
			request.MemberID = response.MemberID
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if err == kerr.MemberIDRequired {
			continue
		}
		if err != nil {
			t.Errorf("joining %s: %v", group, err)
		}
		return request.MemberID
	}
}

func TestADistantClientFailsAndDuplicatesNothing(t *testing.T) {
	const roundTrip = 400 * time.Millisecond
	s := newSite(t, behindDelay(roundTrip/2))
	s.startApps()
	s.finish(roundTrip)
}

// stallFsyncs lets no fsync of the node return for the length of a stall.
func (s *site) stallFsyncs() {
	if _, err := exec.LookPath("strace"); err != nil {
		s.t.Skip(err)
	}
	const calls = "fsync,fdatasync,syncfs"
	tracer := real.Start(s.t, "strace", exec.Command("strace", "--follow-forks", "--output="+os.DevNull, "--trace="+calls,
		fmt.Sprintf("--inject=%s:delay_exit=%d", calls, stall.Microseconds()), "--attach", strconv.Itoa(s.Node(1).PID())))
	tracer.UntilRunning(time.Minute, "strace attaches", func() bool { return strings.Contains(tracer.Output(), "attached") })
	end := time.AfterFunc(stall, func() { tracer.Signal(syscall.SIGKILL) })
	s.t.Cleanup(func() { end.Stop() })
}

func TestSlowFsyncsFailAndDuplicateNothing(t *testing.T) {
	s := newSite(t)
	s.startApps()
	s.stallFsyncs()
	s.finish(requestTimeout)
}

func TestALongAdministrativeRequestSucceeds(t *testing.T) {
	s := newSite(t)
	s.Run("acls add --allow-principal User:app --operation All --topic *")
	arguments := func(line string) []string {
		return append(strings.Fields(line), "--bootstrap-server", s.Bootstrap, "--command-config", filepath.Join(s.settings, "java.properties"))
	}
	ours := func(line string) { real.Run(t, time.Minute, exec.Command(real.Binary(t), arguments(line)...)) }
	kafkaConfigs := func(line string) { real.RunTool(t, "3.9.1", "kafka.admin.ConfigCommand", arguments(line)...) }
	slowly := func(run func(string), line string) {
		s.stallFsyncs()
		began := time.Now()
		run(line)
		if took := time.Since(began); took < requestTimeout {
			t.Errorf("%s took only %v, so the test has shown nothing", line, took)
		}
	}
	slowly(ours, "topics create orders")
	kafkaConfigs("--describe --topic orders") // starts the JVM
	slowly(kafkaConfigs, "--alter --topic orders --add-config retention.ms=123456789")
	slowly(ours, "configs alter --topic orders --add-config segment.ms=987654321")
	s.Await("configs describe --topic orders", "retention.ms=123456789", "segment.ms=987654321")
}
