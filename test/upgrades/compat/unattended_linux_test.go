//go:build interop

package compat

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	workers "barnabas/test/support/connect"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// question is part of every question. One in other words ends as a timeout.
const question = "Are you sure"

// setAsideFile is named as a follower names the records that it truncates.
const setAsideFile = "set-aside.damaged-0.1700000000000.0-1.records"

// unattendedScript runs command lines on a terminal at which nobody types.
type unattendedScript struct {
	t       *testing.T
	cluster *fixture.Cluster // for the lines that name no other
	source  *fixture.Cluster
	dir     string
	places  *strings.Replacer
}

// newUnattendedScript starts three clusters, and replaces these words in a line:
//
//	@Z  the ZooKeeper of the first cluster
//	@R  its schema registry
//	@W  a worker of Kafka Connect on it
//	@S  the source of its mirror, which has three nodes
//	@D  the SASL listener of a cluster with a corrupt record, which could hinder a backup or a move in the others
//	@H  the HMAC of a delegation token there
func newUnattendedScript(t *testing.T) unattendedScript {
	dir := t.TempDir()
	source := fixture.Start(t, 3, fixture.With(real.PatientPeers, "balance.auto.enable=false", "balance.disk.limit.percent=100"))
	stageStoppedVoter(t, source, dir)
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
	c.CreateTopic("keyed", 1, "cleanup.policy=compact")
	c.Produce("keyed", "k=1")

	c.Commit("one", "a", 0, 1)
	c.Commit("two", "a", 0, 1)
	c.Commit("two", "b", 0, 1)
	c.CreateStreamsGroup("app", "a")
	member := c.Client(kgo.ConsumerGroup("running"), kgo.ConsumeTopics("b"))
	fixture.Check(t, member.PollRecords(c.Context(), 1).Err())
	_, _, err := c.Client(kgo.TransactionalID("payments")).ProducerID(c.Context())
	fixture.Check(t, err)

	for name, text := range map[string]string{
		"cluster.yaml": "topics: [{name: declared}]",
		"offsets.csv":  "a,0,1\nb,0,1\n",
		"offsets.json": `{"partitions":[{"topic":"a","partition":0,"offset":1}]}`,
		"plan.json":    `{"partitions":[{"topic":"a","partition":0,"replicas":[1]}]}`,
		"s.avsc":       `"string"`,
	} {
		fixture.Check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}

	login := "127.0.0.1:" + real.FreePort(t)
	damaged := fixture.Start(t, 1, fixture.WithRegistry(), withTokensAt(login))
	stageDamage(t, damaged, dir)
	hmac := stageToken(t, damaged.At(login), dir)

	places := strings.NewReplacer("@Z", c.Node(1).Keeper, "@R", "http://"+c.Node(1).Registry, "@S", source.Bootstrap, "@D", login, "@H", hmac,
		"@W", stageWorker(c.User))
	return unattendedScript{t, c, source, dir, places}
}

// stageWorker returns the URL of a worker of Kafka Connect whose failed connector "archive" obeys each change.
func stageWorker(u fixture.User) string {
	replay := workers.Play(u, "failed")
	states := map[string]string{"restart": "RUNNING", "pause": "PAUSED", "stop": "STOPPED", "resume": "RUNNING"}
	replay.OnChange(func(w http.ResponseWriter, r *http.Request) {
		replay.Report("archive", states[path.Base(r.URL.Path)], "")
		w.WriteHeader(http.StatusAccepted)
	})
	return replay.URL
}

// stageStoppedVoter copies a node's data to stopped-voter in dir. A recovery of the copy leaves the cluster as it is.
func stageStoppedVoter(t *testing.T, c *fixture.Cluster, dir string) {
	n := c.Node(3)
	n.Stop()
	fixture.Check(t, os.CopyFS(filepath.Join(dir, "stopped-voter"), os.DirFS(n.Dir)))
	c.Start(n)
}

// stageDamage corrupts offset 1 of the topic "damaged", and keeps the intact records as setAsideFile in dir.
func stageDamage(t *testing.T, c *fixture.Cluster, dir string) {
	c.CreateTopic("damaged", 1)
	c.Produce("damaged", "k=intact")
	c.Produce("damaged", "k=victim")
	n := c.Node(1)
	n.Stop()

	segment := filepath.Join(n.Dir, "damaged-0", "00000000000000000000.log")
	records, err := os.ReadFile(segment)
	fixture.Check(t, err)
	fixture.Check(t, os.WriteFile(filepath.Join(dir, setAsideFile), records, 0o600))
	fixture.Check(t, os.WriteFile(segment, bytes.Replace(records, []byte("victim"), []byte("VICTIM"), 1), 0o600))
	c.Start(n)

	// Only a read finds the damage.
	reader := c.Client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"damaged": {0: kgo.NewOffset().At(1)}}))
	defer reader.Close()
	c.Await("why damaged", "--offsets 1-1")
}

const plainLogin = `org.apache.kafka.common.security.plain.PlainLoginModule required username="owner" password="secret"`

// withTokensAt adds a SASL listener, because an anonymous user gets no delegation token.
func withTokensAt(address string) fixture.Option {
	return func(_ testing.TB, n *fixture.Node) {
		n.Properties = append(n.Properties,
			"listeners=PLAINTEXT://"+n.Addr+",SASL_PLAINTEXT://"+address+",CONTROLLER://"+n.Controller,
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
			"sasl.enabled.mechanisms=PLAIN",
			"listener.name.sasl_plaintext.plain.sasl.jaas.config="+plainLogin+` user_owner="secret";`,
			"delegation.token.secret.key=0123456789abcdef")
	}
}

// stageToken writes login.properties to dir, and returns the HMAC of a new delegation token of that login.
func stageToken(t *testing.T, listener fixture.User, dir string) string {
	login := []string{"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.jaas.config=" + plainLogin + ";"}
	fixture.Check(t, os.WriteFile(filepath.Join(dir, "login.properties"), []byte(strings.Join(login, "\n")), 0o600))

	owner := listener.As(login)
	created := owner.Run("delegation-tokens create --max-life-time-period 1d")
	hmac := regexp.MustCompile(`\S{86}==`).FindString(created)
	if hmac == "" {
		t.Fatalf("output of delegation-tokens create = %q, want an HMAC in it", created)
	}

	owner.Await("delegation-tokens describe", hmac) // the broker may learn of the token after its response
	return hmac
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
	namesTarget := strings.Contains(line, "@Z") || strings.Contains(line, "--bootstrap-server") || strings.Contains(line, "--dir ")
	if !namesTarget {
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
