//go:build interop

package problems

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// fastChecks makes a minute of the notifications last 0.6 s.
	fastChecks = "history.interval.ms=100"
	greeting   = "Notifications are on."
	urlSecret  = "private-token"
)

// receiver is a webhook on loopback.
type receiver struct {
	*httptest.Server
	t            *testing.T
	fails, hangs atomic.Bool
	requests     atomic.Int32

	mu    sync.Mutex
	texts string
	posts []string // the greeting, or "began CODE RESOURCE" and "ended CODE RESOURCE"
}

func newReceiver(t *testing.T, start func(http.Handler) *httptest.Server) *receiver {
	r := &receiver{t: t}
	r.Server = start(r)
	t.Cleanup(r.Close)
	return r
}

func (r *receiver) url() string { return r.URL + "/" + urlSecret }

func (r *receiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	var body struct {
		Text         string
		Began, Ended []problem.Problem
	}
	data, _ := io.ReadAll(request.Body)
	_ = json.Unmarshal(data, &body) // a heartbeat has none
	r.requests.Add(1)

	switch {
	case r.hangs.Load():
		<-request.Context().Done()
		return
	case r.fails.Load():
		http.Error(w, "private-response", http.StatusNotFound)
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.texts += body.Text + "\n"
	if strings.Contains(body.Text, greeting) {
		r.posts = append(r.posts, greeting)
	}
	for _, p := range body.Began {
		r.posts = append(r.posts, "began "+string(p.Code)+" "+p.Resource.String())
	}
	for _, p := range body.Ended {
		r.posts = append(r.posts, "ended "+string(p.Code)+" "+p.Resource.String())
	}
}

// await waits for posts, and returns the text of all messages.
func (r *receiver) await(posts ...string) (texts string) {
	r.t.Helper()
	for _, post := range posts {
		real.Until(r.t, patience, "the post "+post, func() bool {
			r.mu.Lock()
			defer r.mu.Unlock()
			texts = r.texts
			return slices.Contains(r.posts, post)
		})
	}
	return texts
}

// checkNoRepeats allows problems that the test has not caused, as a busy machine has at this speed.
func (r *receiver) checkNoRepeats() {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	lasts := map[string]bool{}
	for _, post := range r.posts {
		key, ends := strings.CutPrefix(strings.TrimPrefix(post, "began "), "ended ")
		if lasts[key] != ends {
			r.t.Errorf("%q is a repeat, or an end without a beginning, in %q", post, r.posts)
		}
		lasts[key] = !ends
	}
}

// awaitCopies waits until nodes have stored that a problem was posted. One that stopped earlier could repeat it.
func awaitCopies(t *testing.T, key string, nodes ...*fixture.Node) {
	t.Helper()
	for _, n := range nodes {
		real.Until(t, patience, "a copy of "+key, func() bool {
			var ledger struct {
				Entries map[string]struct{ Posted bool }
			}
			data, _ := os.ReadFile(filepath.Join(n.Dir, ".barnabas_notified"))
			return json.Unmarshal(data, &ledger) == nil && ledger.Entries[key].Posted
		})
	}
}

func TestAReceiverThatFailsShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	r := newReceiver(t, httptest.NewServer)
	r.fails.Store(true)
	o := observe(t, 1, fixture.With(roomyDisk, fastChecks, "notify.url="+r.url()))
	n := o.Node(1)

	o.run([]problemCase{{
		codes: []string{"notify-failing"}, state: "healthy",
		cause: func(observer) {}, // the greeting fails
		check: func(o observer, s status) {
			fixture.Contains(t, s.find("notify-failing").Cause, "broker 1 cannot deliver to notify.url", "status 404")
			shown := o.Fails("configs alter --broker 1 --add-config notify.url="+r.URL, "notify.url") + o.Output("status") +
				o.Run("configs describe --broker 1 --all") + o.Run("events --all") + bundleOf(t, o.Cluster) + o.metrics() + n.Output()
			fixture.Lacks(t, shown, urlSecret, "private-response", r.Listener.Addr().String())
		},
		cure: func(observer) { r.fails.Store(false) },
	}})

	r.await(greeting)
	const hostile = "<!channel>@all```"
	o.Produce("orders", "a=1", "b=2")
	o.Commit(hostile, "orders", 0, 0)
	o.DeleteRecords("orders", 0, 2) // a single offset that no check has seen may be a transaction's marker
	texts := r.await("began group-lost-records group " + hostile)
	fixture.Contains(t, texts, "‹!channel›＠all'''")
	fixture.Lacks(t, texts, "<", "@")

	// The restarted node knows what it has posted, and posts only the end.
	awaitCopies(t, "group-lost-records group "+hostile, n)
	o.restart("warnings.silenced=group-lost-records")
	r.await("ended group-lost-records group " + hostile)
	r.checkNoRepeats()
}

// bundleOf returns the contents of a debug bundle.
func bundleOf(t *testing.T, c *fixture.Cluster) string {
	path := filepath.Join(t.TempDir(), "bundle.tar.gz")
	c.Run("debug-bundle --profile-seconds 0 --file " + path)
	file, err := os.Open(path)
	fixture.Check(t, err)
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	fixture.Check(t, err)

	var all strings.Builder
	for archive := tar.NewReader(unzipped); ; {
		if _, err := archive.Next(); err != nil {
			fixture.Contains(t, all.String(), "notify.url=[hidden]")
			return all.String()
		}
		_, err := io.Copy(&all, archive)
		fixture.Check(t, err)
	}
}

//tier:release runs a cluster to check a report
func TestTheClusterOfInitPostsWithoutItsSenderAndWithoutAQuorum(t *testing.T) {
	t.Parallel()
	r := newReceiver(t, httptest.NewTLSServer)
	urlFile, caFile := filepath.Join(t.TempDir(), "url"), filepath.Join(t.TempDir(), "ca.pem")
	write(t, urlFile, []byte(r.url()+"\n"))
	write(t, caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.Certificate().Raw}))

	c := fixture.NewSecured(t, 3, []string{"--notify-url-file", urlFile, "--notify-name", "prod"},
		fixture.With(roomyDisk, fastChecks), withVariable("SSL_CERT_FILE="+caFile))
	c.Start(c.Nodes...)
	c.CreateTopic("orders", 3)
	fixture.Contains(t, r.await(greeting), "prod is ")
	checkOnlyBrokersMayAskForTheState(t, c)

	c.Kill(c.Node(1))
	r.await("began broker-down node 1")
	awaitCopies(t, "broker-down node 1", c.Node(3))
	c.Node(2).Stop()
	r.await("began broker-down node 2", "began quorum-unavailable cluster")

	// Only node 3 knows of the last messages. It returns when the others have posted more of their own.
	awaitCopies(t, "broker-down node 2", c.Node(3))
	awaitCopies(t, "quorum-unavailable cluster", c.Node(3))
	c.Node(3).Stop()
	c.Start(c.Node(1), c.Node(2))
	r.await("began broker-down node 3", "ended broker-down node 1")
	c.Start(c.Node(3))
	r.await("ended broker-down node 2", "ended broker-down node 3", "ended quorum-unavailable cluster")
	for _, post := range []string{greeting, "began broker-down node 1", "ended broker-down node 1", "began broker-down node 3", "ended broker-down node 3"} {
		r.checkOnce(post)
	}
}

func (r *receiver) checkOnce(post string) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Contains(r.posts[slices.Index(r.posts, post)+1:], post) {
		r.t.Errorf("%q was posted more than once: %q", post, r.posts)
	}
}

func withVariable(variable string) fixture.Option {
	return func(_ testing.TB, n *fixture.Node) {
		outer := n.In
		n.In = func(cmd *exec.Cmd) *exec.Cmd {
			cmd = outer(cmd)
			cmd.Env = append(cmd.Environ(), variable)
			return cmd
		}
	}
}

func checkOnlyBrokersMayAskForTheState(t *testing.T, c *fixture.Secured) {
	passwordFile := filepath.Join(t.TempDir(), "password")
	write(t, passwordFile, []byte("password-of-a-viewer"))
	c.Run("users create viewer --password-file " + passwordFile)
	c.Run("acls add --allow-principal User:viewer --cluster --operation Describe --operation DescribeConfigs")
	viewer := c.Login("viewer", "password-of-a-viewer").Client()

	send := func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
		return viewer.Request(ctx, request)
	}
	c.Eventually(func() error {
		err := command.Call(c.Context(), send, "notify.state", struct{}{}, new(struct{}))
		if err == nil {
			t.Fatal("a user who may only describe the cluster got the state")
		}
		if rejection, ok := errors.AsType[*command.Error](err); ok && int16(rejection.Code) == kerr.ClusterAuthorizationFailed.Code {
			return nil
		}
		return err // the login may not work yet
	})
}

//tier:release starts the previous release, and restarts each node
func TestARollingUpgradeThatGivesSomeNodesTheURLRepeatsNothing(t *testing.T) {
	t.Parallel()
	r := newReceiver(t, httptest.NewServer)
	c := fixture.Start(t, 3, fixture.OfRelease(real.PreviousRelease), fixture.With(roomyDisk))
	c.CreateTopic("orders", 3)

	// The highest goes first, so that it sends beside older nodes and then hands over. Node 1 gets no URL.
	upgrade := func(n *fixture.Node, properties ...string) {
		n.Stop()
		n.Binary, n.Properties = "", slices.Concat(n.Properties, []string{fastChecks}, properties)
		c.Start(n)
	}
	upgrade(c.Node(3), "notify.url="+r.url())
	r.await(greeting)
	upgrade(c.Node(2), "notify.url="+r.url())

	c.Node(1).Stop()
	r.await("began broker-down node 1")
	c.Node(1).Binary = ""
	c.Start(c.Node(1))
	r.await("ended broker-down node 1")
	r.checkNoRepeats()
}

//tier:release waits for three timeouts
func TestAReceiverThatHangsDelaysNoRequestAndNoShutdown(t *testing.T) {
	t.Parallel()
	r := newReceiver(t, httptest.NewServer)
	r.hangs.Store(true)
	heartbeat := newReceiver(t, httptest.NewServer)
	c := fixture.Start(t, 1, fixture.With(roomyDisk, fastChecks, "notify.url="+r.url(), "notify.heartbeat.url="+heartbeat.url()))

	c.Produce("orders", "a=1")
	c.Await("status", "cannot deliver to notify.url: no response within 10s")
	c.Node(1).Stop()
	if n := heartbeat.requests.Load(); n != 0 {
		t.Errorf("heartbeats while posts fail = %d, want 0", n)
	}

	r.hangs.Store(false)
	c.Start(c.Nodes...)
	r.await(greeting)
	real.Until(t, patience, "a heartbeat", func() bool { return heartbeat.requests.Load() > 0 })
}
