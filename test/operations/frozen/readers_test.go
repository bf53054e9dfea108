//go:build interop

package frozen

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/internal/tool"
	"barnabas/internal/tool/cli"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestMain(m *testing.M) { real.Main(m) }

// readerArguments has what a command that only reads needs beside its action. @D is a directory with files.
var readerArguments = map[string]string{
	"acls list":                       "--topic orders",
	"configs describe":                "orders",
	"connectors describe":             "archive",
	"console-consumer":                "orders --partition 0 --from-beginning -n 1",
	"consume":                         "orders --last 2",
	"consumer-groups describe":        "--all-groups",
	"consumer-groups reset-offsets":   "b --all-topics --to-latest",
	"debug-bundle":                    "--profile-seconds 0",
	"decommission":                    "3",
	"delegation-tokens describe":      "--command-config @D/empty.properties",
	"get-offsets":                     "--topic orders",
	"groups describe":                 "a b c",
	"groups reset-offsets":            "c --to-latest",
	"metadata-quorum describe":        "--status",
	"reassign-partitions generate":    "--topics-to-move-json-file @D/topics.json --broker-list 1,2,3",
	"schemas check":                   "s --file @D/s.avsc",
	"schemas describe":                "s",
	"share-groups describe":           "--all-groups",
	"share-groups reset-offsets":      "queue --topic orders --to-latest",
	"streams-groups describe":         "--all-groups",
	"transactions describe":           "billing",
	"transactions describe-producers": "orders -p 0",
	"transactions find-hanging":       "orders",
	"users describe":                  "alice",
	"why":                             "orders",
}

// notCovered says why an action that counts as reading is left out.
var notCovered = map[string]string{
	"backup verify":                  "reads the store, and asks no broker",
	"consumer-groups validate-regex": "asks no broker",
	"consumer-perf-test":             "joins a group, and runs until its own timeout",
	"profile list":                   "asks no broker",
}

// pageQueries has the parameters of the web UI's routes that need any. @T is the id of the topic orders.
var pageQueries = map[string]string{
	"configs":       "kind=topic&name=orders",
	"connector":     "name=archive",
	"deletion-plan": "kind=kafka&name=a",
	"download":      "name=orders&format=jsonl&topicId=@T&spans=0.0.1",
	"download-plan": "name=orders&format=jsonl",
	"events":        "since=7d",
	"export":        "name=orders",
	"figures":       "node=1&since=7d",
	"group":         "kind=kafka&name=a",
	"group-lag":     "kind=kafka&name=b",
	"harm":          "of=deletion&name=orders",
	"log-dirs":      "broker=1",
	"moves-plan":    "action=rebalance",
	"queue-plan":    "name=other&topic=orders",
	"record":        "name=orders&partition=0&offset=0",
	"records":       "name=orders&from=newest",
	"replay-plan":   "name=queue",
	"reset-plan":    "kind=kafka&name=a&to=to-latest",
	"share-group":   "name=queue",
	"subject":       "name=s",
	"subject-plan":  "name=s",
	"topic":         "name=orders",
	"topic-clients": "name=orders",
	"topic-schemas": "name=orders",
	"value":         "name=orders&partition=0&offset=0",
	"way-back-plan": "name=a&time=1",
}

// reader is a command line or a page that changes nothing.
type reader struct {
	name string
	run  func() (output string, status int)
}

// outcome is the end of a reader.
type outcome struct {
	output string
	status int
	took   time.Duration
}

// readingCommands returns a reader for each action of a client command that may only read.
func readingCommands(u fixture.User, dir string) (readers []reader) {
	for _, command := range tool.Commands() {
		if _, isClient := command.Option(cli.Bootstrap.Name); !isClient || command.Server {
			continue
		}
		for _, action := range command.Actions {
			name := strings.TrimSpace(command.Name + " " + action.Word)
			arguments := strings.ReplaceAll(readerArguments[name], "@D", dir)
			parsed, err := command.Parse(strings.Fields(action.Word + " " + arguments))
			fixture.Check(u.T(), err)
			if action.EffectOn(parsed) != cli.Reads || action.NoDefaultCluster || notCovered[name] != "" {
				continue
			}

			readers = append(readers, reader{name, func() (string, int) {
				cmd := u.Command(name + " " + arguments)
				cmd.Dir, _ = os.MkdirTemp(dir, "") // for the files that it writes
				stdout, stderr, _ := real.Try(u.T(), 2*time.Minute, cmd)
				return stdout + stderr, cmd.ProcessState.ExitCode()
			}})
		}
	}
	return readers
}

// readingPages starts the web UI, and returns a reader for each of its GET routes.
func readingPages(t *testing.T, u fixture.User) (readers []reader) {
	address := "127.0.0.1:" + real.FreePort(t)
	real.Start(t, "ui", u.Command("ui --listen "+address))
	get := func(path string) (string, int) {
		response, err := http.Get("http://" + address + path)
		if err != nil {
			return err.Error(), -1
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body) // a download breaks off to report its failure
		return string(body), response.StatusCode
	}
	real.Until(t, time.Minute, "the web UI", func() bool {
		_, status := get("/api/session")
		return status == http.StatusOK
	})

	topics, err := u.Admin().ListTopics(u.Context(), "orders")
	fixture.Check(t, err)
	id := fmt.Sprintf("%x", [16]byte(topics["orders"].ID))

	routes, err := os.ReadFile("../../../internal/ui/server.go")
	fixture.Check(t, err)
	for _, route := range regexp.MustCompile(`"GET /api/([a-z-]+)":`).FindAllStringSubmatch(string(routes), -1) {
		path := "/api/" + route[1] + "?" + strings.ReplaceAll(pageQueries[route[1]], "@T", id)
		readers = append(readers, reader{path, func() (string, int) { return get(path) }})
	}
	if len(readers) < 40 {
		t.Fatalf("routes in the web UI's source = %d, want at least 40", len(readers))
	}
	return readers
}

// startWithReaders returns three nodes, each of which leads a partition and coordinates a group.
func startWithReaders(t *testing.T, options ...fixture.Option) *fixture.Cluster {
	c := fixture.Start(t, 3, append(options, fixture.WithRegistry(), fixture.With("offsets.topic.num.partitions=3"))...)
	c.Run("topics create orders --replica-assignment 1:2:3,2:3:1,3:1:2")
	producer := c.Client()
	for partition := range int32(3) {
		c.Send(producer, "orders", partition, "k=v")
	}
	for _, group := range []string{"a", "b", "c"} { // their hashes are consecutive
		c.Commit(group, "orders", 0, 0)
	}
	c.Run("share-groups create queue --topic orders")
	return c
}

func allReaders(t *testing.T, u fixture.User) []reader {
	dir := t.TempDir()
	for name, content := range map[string]string{
		"topics.json":      `{"version": 1, "topics": [{"topic": "orders"}]}`,
		"empty.properties": "",
		"s.avsc":           `"string"`,
	} {
		fixture.Check(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	u.Run("schemas register s --file " + filepath.Join(dir, "s.avsc"))
	return append(readingCommands(u, dir), readingPages(t, u)...)
}

func runAtOnce(readers []reader) []outcome {
	outcomes := make([]outcome, len(readers))
	var running sync.WaitGroup
	for i, r := range readers {
		running.Go(func() {
			began := time.Now()
			output, status := r.run()
			outcomes[i] = outcome{output, status, time.Since(began)}
		})
	}
	running.Wait()
	return outcomes
}

// runOnHealthyCluster returns what the readers do without a fault. It fails for one that lacks its arguments.
func runOnHealthyCluster(t *testing.T, readers []reader) []outcome {
	outcomes := runAtOnce(readers)
	for i, o := range outcomes {
		if strings.Contains(o.output, "For example: barnabas") || o.status == http.StatusBadRequest {
			t.Errorf("%s is rejected; add what it needs to readerArguments or pageQueries: %s", readers[i].name, o.output)
		}
	}
	return outcomes
}

func (o outcome) succeeded() bool { return o.status == 0 || o.status == http.StatusOK }
