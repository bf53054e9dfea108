//go:build interop

package startup

import (
	"context"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

const timeout = 2 * time.Minute

func TestMain(m *testing.M) { real.Main(m) }

// site is a working directory with three free ports. In files, variables and
// arguments it expands {dir}, the ports {1} to {3}, the loopback addresses
// {addr1} to {addr3}, and {zk}, for which it starts a ZooKeeper.
type site struct {
	t     *testing.T
	dir   string
	pairs []string
	zk    string
	env   string // one variable per line
}

func newSite(t *testing.T) *site {
	s := &site{t: t, dir: t.TempDir()}
	s.pairs = []string{"{dir}", s.dir}
	for _, n := range []string{"1", "2", "3"} {
		port := real.FreePort(t)
		s.pairs = append(s.pairs, "{"+n+"}", port, "{addr"+n+"}", "127.0.0.1:"+port)
	}
	return s
}

func (s *site) expand(text string) string {
	if s.zk == "" && strings.Contains(text, "{zk}") {
		s.zk = real.StartKeeper(s.t).Addr
	}
	return strings.NewReplacer(s.pairs...).Replace(strings.ReplaceAll(text, "{zk}", s.zk))
}

func (s *site) write(name, text string) {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	must(s.t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(s.t, os.WriteFile(path, []byte(s.expand(text)), 0o600))
}

// command splits line at whitespace and appends more arguments unsplit.
func (s *site) command(line string, more ...string) *exec.Cmd {
	cmd := exec.Command(real.Binary(s.t), append(strings.Fields(s.expand(line)), more...)...)
	cmd.Dir, cmd.Env = s.dir, []string{"PATH=" + os.Getenv("PATH")}
	for variable := range strings.Lines(strings.TrimSpace(s.expand(s.env))) {
		cmd.Env = append(cmd.Env, strings.TrimSpace(variable))
	}
	return cmd
}

func (s *site) run(line string, more ...string) string {
	s.t.Helper()
	return real.Run(s.t, timeout, s.command(line, more...))
}

// fail expects exit status 1, and returns all output.
func (s *site) fail(line string, more ...string) string {
	s.t.Helper()
	cmd := s.command(line, more...)
	stdout, stderr, err := real.Try(s.t, timeout, cmd)
	if cmd.ProcessState.ExitCode() != 1 {
		s.t.Fatalf("%s: expected exit status 1, got %v:\n%s%s", line, err, stdout, stderr)
	}
	return stdout + stderr
}

func (s *site) start(args string) *real.Process {
	s.t.Helper()
	p := real.Start(s.t, "barnabas", s.command("start "+args))
	p.UntilRunning(timeout, "is ready", func() bool { return strings.Contains(p.Output(), "consume greetings") })
	return p
}

func (s *site) contains(output string, wanted ...string) {
	s.t.Helper()
	for _, want := range wanted {
		if want = s.expand(want); !strings.Contains(output, want) {
			s.t.Errorf("%q is missing from:\n%s", want, output)
		}
	}
}

// files lists everything in the working directory.
func (s *site) files() (list string) {
	must(s.t, filepath.WalkDir(s.dir, func(path string, _ fs.DirEntry, err error) error {
		list += path + "\n"
		return err
	}))
	return list
}

func (s *site) client(addr string, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.expand(addr)), kgo.AllowAutoTopicCreation(),
		kgo.MetadataMinAge(20*time.Millisecond), kgo.UnknownTopicRetries(-1))...)
	must(s.t, err)
	return client
}

// roundTrip produces a record, consumes it in a group and commits.
func (s *site) roundTrip(addr string, options ...kgo.Opt) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()
	client := s.client(addr, append(options, kgo.ConsumerGroup("probe"), kgo.ConsumeTopics("probe"), kgo.FetchMaxWait(100*time.Millisecond))...)
	defer client.Close()
	sent := &kgo.Record{Topic: "probe", Value: []byte("hello")}
	must(s.t, client.ProduceSync(ctx, sent).FirstErr())
	fetches := client.PollFetches(ctx)
	must(s.t, fetches.Err())
	if got := fetches.Records(); len(got) != 1 || got[0].Offset != sent.Offset {
		s.t.Fatalf("produced offset %d, consumed %v", sent.Offset, got)
	}
	must(s.t, client.CommitUncommittedOffsets(ctx))
}

func (s *site) admits(addr string, options ...kgo.Opt) bool {
	client := s.client(addr, options...)
	defer client.Close()
	return client.Ping(s.t.Context()) == nil
}

func (s *site) isOpen(addr string) bool {
	conn, err := net.Dial("tcp", s.expand(addr))
	if err == nil {
		conn.Close()
	}
	return err == nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
