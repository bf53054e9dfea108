//go:build interop

package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/tool"
	"barnabas/internal/tool/cli"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// asking has the command lines that ask on a terminal. A script may have one, as under "ssh -t", and
// would hang at a new question. So a line that a release runs unasked must not move to this list.
//
// @Z is the cluster's ZooKeeper, and @S a second cluster of three nodes.
var asking = []string{
	"acls remove --topic payroll",
	"configs alter a --add-config retention.ms=7",
	"console-consumer payrol",
	"console-consumer a --group old --delete-consumer-offsets --zookeeper @Z",
	"console-producer a --property parse.keys=true",
	"console-share-consumer payrol --group queue",
	"consumer-groups delete one",
	"consumer-groups delete-offsets one --topic a",
	"consumer-groups reset-offsets missing --topic a --to-earliest --execute",
	"consumer-groups reset-offsets one --topic a --by-duration PT0S --execute",
	"consumer-perf-test payrol --messages 1",
	"delete-records --offset-json-file offsets.json",
	"groups delete one",
	"groups reset-offsets one --by-duration PT0S --execute",
	"leader-election --election-type unclean --topic a --partition 0",
	"mirror delete --name link",
	"mirror failover --name link",
	"mirror follow --name link --truncate",
	"mirror resume --name link --follow-deletions",
	"produce payrol",
	"schemas delete s --permanent",
	"share-groups delete queue",
	"share-groups delete-offsets queue --topic a",
	"share-groups reset-offsets missing --topic a --to-earliest --execute",
	"streams-groups delete app",
	"streams-groups delete-offsets app --input-topic a",
	"topics alter a --config retention.ms=7",
	"topics create brief --config retention.ms=7",
	"topics delete a",
	"topics delete a --zookeeper @Z",
	"topics empty a",
	"transactions abort --topic a --partition 0 --producer-id 1 --producer-epoch 0 --coordinator-epoch 0",
	"users delete alice",
	"users set-password alice",
	"zookeeper-shell @Z deleteall /consumers/old",

	// Since 0.10.0.
	"consume b --group running",
	"groups reset-offsets two --to-earliest --execute",
	"restore --topic payroll --as open",
}

// preparing has the lines that run unasked, in order, and leave what those of asking need.
var preparing = []string{
	"acls add --deny-principal User:eve --operation Read --topic payroll",
	"users create alice",
	"schemas register s --file s.avsc",
	"share-groups create queue --topic a",
	"share-groups reset-offsets queue --topic a --to-earliest --execute --yes",
	"console-consumer a --group old --from-beginning --max-messages 1 --zookeeper @Z",
	"backup now",
	"mirror create --name link --topics copied --source @S",
}

// unasked has the other lines that run without a question, in order.
var unasked = []string{
	"consumer-groups reset-offsets one --topic a --to-latest --execute",
	"consumer-groups reset-offsets one --topic a --by-duration PT1H --execute",
	"consumer-groups reset-offsets two --all-topics --to-earliest --execute",
	"consumer-groups --reset-offsets --group one --group two --all-topics --shift-by 1 --execute",
	"consumer-groups reset-offsets two --from-file offsets.csv --execute",
	"consumer-groups reset-offsets missing --topic a --to-earliest",
	"groups reset-offsets one --rewind 1h --execute",
	"groups reset-offsets two --to-earliest",
	"groups reset-offsets two --to-earliest --execute --yes",
	"groups reset-offsets two --topic a --topic b --to-latest --execute",
	"groups reset-offsets two --all-topics --to-earliest --execute",
	"groups reset-offsets two --from-file offsets.csv --execute",
	"groups reset-offsets queue --to-latest --execute",
	"groups reset-offsets app --to-latest --execute",
	"share-groups reset-offsets queue --topic a --to-earliest --execute",
	"streams-groups reset-offsets app --all-input-topics --to-earliest --execute",

	"acknowledge-loss --topic a",
	"apply cluster.yaml",
	"configs alter a --add-config retention.ms=30d",
	"configs alter --user alice --add-config producer_byte_rate=1048576",
	"consume a --group one --max-messages 1",
	"features downgrade --feature transaction.version=1",
	"features disable --feature transaction.version",
	"features upgrade --feature transaction.version=2",
	"leader-election --election-type preferred --topic a --partition 0",
	"preferred-replica-election --zookeeper @Z",
	"producer-perf-test --topic a --num-records 1 --record-size 1 --throughput -1",
	"restore --topic a --as restored",
	"restore resume-retention",
	"schemas set-compatibility s --level FULL",
	"schemas delete s",
	"share-groups replay queue",
	"topics create new",
	"topics alter b --partitions 2",
	"topics delete payroll --yes",
	"users grant alice --produce a",
	"zookeeper-shell @Z create /new",

	"mirror update --name link --rate-limit 50000000",
	"mirror pause --name link",
	"mirror resume --name link",
	"mirror promote --name link",

	"reassign-partitions execute --reassignment-json-file plan.json",
	"reassign-partitions verify --reassignment-json-file plan.json",
	"reassign-partitions cancel --reassignment-json-file plan.json",
	"rebalance --execute --bootstrap-server @S",
	"rebalance --cancel --bootstrap-server @S",
	"protect --execute --bootstrap-server @S",
	"decommission cancel 3 --bootstrap-server @S",
	"metadata-quorum remove-controller --controller-id 3 --bootstrap-server @S",
}

// notRun has the changes that these clusters cannot make: they need lost data, a stopped or a spare
// node, a second registry, or SASL.
var notRun = []string{
	"accept-loss", "cluster unregister", "decommission execute", "metadata-quorum add-controller", "metadata-quorum recover", "restore-records",
	"schemas accept-loss", "schemas copy", "delegation-tokens create", "delegation-tokens renew", "delegation-tokens expire",
}

func TestEveryChangeOfAClusterIsTriedOnATerminal(t *testing.T) {
	lines := slices.Concat(asking, preparing, unasked, notRun)
	for _, command := range tool.Commands() {
		_, isClient := command.Option("profile")
		for _, action := range command.Actions {
			path := strings.TrimSpace(command.Name + " " + action.Word)
			isListed := slices.ContainsFunc(lines, func(line string) bool {
				return strings.HasPrefix(strings.ReplaceAll(line, "--", "")+" ", path+" ")
			})
			if isClient && action.Effect != cli.Reads && !isListed {
				t.Errorf("%s is in no list, want it in unasked or asking", path)
			}
		}
	}
}

func TestOnlyTheListedCommandLinesAskOnATerminal(t *testing.T) {
	t.Parallel()
	s := newUnattendedScript(t)
	s.expectNoQuestion(preparing)
	s.cluster.Await("get-offsets --topic copied", "copied:0:1")

	for _, line := range asking {
		for _, isRedirected := range []bool{false, true} {
			if screen, _ := s.run(line, isRedirected); !strings.Contains(screen, question) {
				t.Errorf("%s, with redirected output = %t, shows %q, want a question", line, isRedirected, screen)
			}
		}
	}
	screen, _ := s.run("consumer-groups reset-offsets missing --topic a --to-earliest --execute", true)
	fixture.Contains(t, screen, `group "missing" does not exist`)

	s.expectNoQuestion(unasked)
}

// question is part of every question. One in other words ends as a timeout.
const question = "Are you sure"

// unattendedScript runs command lines on a terminal at which nobody types.
type unattendedScript struct {
	t       *testing.T
	cluster *fixture.Cluster
	dir     string
	places  *strings.Replacer
}

func newUnattendedScript(t *testing.T) unattendedScript {
	source := fixture.Start(t, 3, fixture.With(real.PatientPeers, "balance.auto.enable=false", "balance.disk.limit.percent=100"))
	source.CreateTopicOn("copied", []int32{1})
	source.Run("topics create uneven --replica-assignment 1,1,1")
	source.Produce("copied", "k=1")

	c := fixture.Start(t, 1, fixture.WithRegistry(), fixture.With(
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
		"backup.encryption.secret=0123456789abcdef", "backup.storage.root="+t.TempDir(),
	))
	for _, topic := range []string{"a", "b", "payroll"} {
		c.CreateTopic(topic, 1)
		c.Produce(topic, "k=1", "k=2")
	}

	c.Commit("one", "a", 0, 1)
	c.Commit("two", "a", 0, 1)
	c.Commit("two", "b", 0, 1)
	c.CreateStreamsGroup("app", "a")
	member := c.Client(kgo.ConsumerGroup("running"), kgo.ConsumeTopics("b"))
	fixture.Check(t, member.PollRecords(c.Context(), 1).Err())

	dir := t.TempDir()
	for name, text := range map[string]string{
		"cluster.yaml": "topics: [{name: declared}]",
		"offsets.csv":  "a,0,1\nb,0,1\n",
		"offsets.json": `{"partitions":[{"topic":"a","partition":0,"offset":1}]}`,
		"plan.json":    `{"partitions":[{"topic":"a","partition":0,"replicas":[1]}]}`,
		"s.avsc":       `"string"`,
	} {
		fixture.Check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return unattendedScript{t, c, dir, strings.NewReplacer("@Z", c.Node(1).Keeper, "@S", source.Bootstrap)}
}

func (s unattendedScript) expectNoQuestion(lines []string) {
	for _, line := range lines {
		if screen, err := s.run(line, false); err != nil || strings.Contains(screen, question) {
			s.t.Errorf("%s ends with %v and shows %q, want success without a question", line, err, screen)
		}
	}
}

// run returns the screen once the command has ended. It kills a command that asks.
func (s unattendedScript) run(line string, isRedirected bool) (screen string, err error) {
	if !strings.Contains(line, "@Z") && !strings.Contains(line, "--bootstrap-server") {
		line += " --bootstrap-server " + s.cluster.Bootstrap
	}
	user, program := fixture.OpenTerminal(s.t)
	defer user.Close()

	cmd := exec.Command(real.Binary(s.t), strings.Fields(s.places.Replace(line))...)
	cmd.Dir = s.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	cmd.Stdin = program
	if !isRedirected {
		cmd.Stdout, cmd.Stderr = program, program
	}
	fixture.Check(s.t, cmd.Start())
	program.Close() // so that reading fails when the command ends

	const patience = 2 * time.Minute
	kill := func() { _ = cmd.Process.Kill() } // it may have ended
	timeout := time.AfterFunc(patience, kill)

	buffer := make([]byte, 4096)
	for err == nil {
		var n int
		n, err = user.Read(buffer)
		screen += string(buffer[:n])
		if strings.Contains(screen, question) {
			kill()
		}
	}

	err = cmd.Wait()
	if !timeout.Stop() {
		err = fmt.Errorf("a timeout after %v", patience)
	}
	return screen, err
}
