//go:build interop

package pipeline

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"
)

func TestMain(m *testing.M) { real.Main(m) }

const (
	example  = "../../../examples/pipeline/"
	patience = 3 * time.Minute
)

// database is the example's own PostgreSQL.
type database struct {
	t   *testing.T
	env []string
}

func startDatabase(t *testing.T) database {
	// PostgreSQL may run as another user, who cannot enter the test's directory.
	dir, err := os.MkdirTemp("", "postgres-")
	fixture.Check(t, err)
	t.Cleanup(func() { fixture.Check(t, os.RemoveAll(dir)) })

	server := real.Start(t, "postgres", real.Pipeline(t, example+"database.py", dir))
	t.Cleanup(func() {
		server.Signal(syscall.SIGINT) // a kill would leave its shared memory behind
		server.Wait(patience)
	})
	server.UntilRunning(patience, "it is ready", func() bool { return strings.Contains(server.Output(), "ready to accept connections") })
	return database{t, []string{"PGHOST=" + dir, "PGUSER=postgres", "PGDATABASE=postgres", "PGCLIENTENCODING=UTF8"}}
}

func (d database) psql(args ...string) string {
	d.t.Helper()
	cmd := real.Psql(d.t, append([]string{"--no-psqlrc", "--no-align", "--tuples-only", "--set", "ON_ERROR_STOP=1"}, args...)...)
	cmd.Env = append(os.Environ(), d.env...)
	return real.Run(d.t, patience, cmd)
}

// insertOrders adds the rows that orderRow describes to the outbox.
func (d database) insertOrders(first, last int) {
	d.psql("--command", fmt.Sprintf(`INSERT INTO outbox (id, key, value)
		SELECT n, n, jsonb_build_object('id', n, 'customer', U&'Zo\00EB "' || n || '"', 'amount', n || '.05') FROM generate_series(%d, %d) n`, first, last))
}

func orderRow(id int) string { return fmt.Sprintf(`%d|Zoë "%[1]d"|%[1]d.05`, id) }

// checkEachOnce takes rows that are ordered by their ids.
func checkEachOnce(t *testing.T, target, rows string, want int) {
	t.Helper()
	got := strings.Split(strings.TrimSpace(rows), "\n")
	for i, row := range got {
		if row != orderRow(i+1) {
			t.Fatalf("row %d of the %d in %s = %s, want %s", i+1, len(got), target, row, orderRow(i+1))
		}
	}
	if len(got) != want {
		t.Fatalf("%s has %d rows, want %d", target, len(got), want)
	}
}

// stage is one of the example's programs.
type stage struct {
	args []string
	// About the steps of its start and of one batch, as testdata/doomed.py counts them.
	startSteps, batchSteps int
}

func TestEachRowReachesBothTargetsOnceThroughKills(t *testing.T) {
	t.Parallel()
	const rows = 25_000
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	db := startDatabase(t)
	db.psql("--file", example+"schema.sql")
	db.insertOrders(2, rows)

	c, dir := fixture.Init(t, 1), t.TempDir()
	login := func(name, rights string) string {
		c.Run(fmt.Sprintf("users create %s --group %[1]s %s --out %s", name, rights, filepath.Join(dir, name)))
		return filepath.Join(dir, name)
	}
	c.CreateTopic("orders", 3)
	c.CreateTopic("outbox-sent", 1, "cleanup.policy=compact")
	files := filepath.Join(dir, "files")
	stages := []stage{
		{[]string{example + "outbox.py", login("outbox", "--produce orders --produce outbox-sent --consume outbox-sent --transactional-id outbox")}, 14, 11},
		{[]string{example + "to_postgres.py", login("to-postgres", "--consume orders")}, 5, 6},
		{[]string{example + "to_parquet.py", login("to-parquet", "--consume orders"), files, "500", "1"}, 9, 11},
	}
	start := func(s stage, before ...string) *real.Process {
		cmd := real.Pipeline(t, append(before, s.args...)...)
		cmd.Env = append(cmd.Env, db.env...)
		return real.Start(t, filepath.Base(s.args[0]), cmd)
	}

	// The kills take fewer than the 50 batches, so no stage runs out of rows before its last.
	var survivors []*real.Process
	for _, s := range stages {
		killAtRandom(t, rng, s, start)
		survivors = append(survivors, start(s))
	}
	toPostgres, toParquet := survivors[1], survivors[2]

	// A slow transaction commits its row after those with higher ids have been sent.
	awaitEmptyOutbox := func() {
		c.Eventually(func() error {
			if left := strings.TrimSpace(db.psql("--command", "SELECT count(*) FROM outbox")); left != "0" {
				return fmt.Errorf("the outbox has %s rows", left)
			}
			return nil
		})
	}
	awaitEmptyOutbox()
	db.insertOrders(1, 1)
	awaitEmptyOutbox()

	// A duplicate or a loss in the topic must fail the comparison, so the targets wait for the topic's own last offsets.
	last := map[string]int{}
	for _, line := range strings.Fields(c.Run("consume orders -o csv --columns partition,offset"))[1:] {
		partition, offset, _ := strings.Cut(line, ",")
		last[partition], _ = strconv.Atoi(offset)
	}
	for partition, offset := range last {
		c.Eventually(func() error {
			query := fmt.Sprintf("SELECT 1 FROM kafka_offsets WHERE partition = %s AND next_offset = %d", partition, offset+1)
			if db.psql("--command", query) == "" {
				return fmt.Errorf("PostgreSQL lacks offset %d of partition %s:\n%s", offset, partition, toPostgres.Output())
			}
			return nil
		})
		toParquet.UntilRunning(patience, "it has written the last file of partition "+partition, func() bool {
			found, _ := filepath.Glob(fmt.Sprintf("%s/orders-%s-*-%012d.parquet", files, partition, offset)) // the pattern is valid
			return len(found) > 0
		})
	}

	checkEachOnce(t, "PostgreSQL", db.psql("--command", "SELECT * FROM orders_copy ORDER BY id"), rows)
	checkEachOnce(t, "Parquet", real.Run(t, patience, real.Pipeline(t, "testdata/read_parquet.py", files)), rows)
}

// killAtRandom kills a stage at as many consecutive steps as a batch has, in a random order. Three more kills
// follow any step by up to 20 ms, and so strike within calls.
func killAtRandom(t *testing.T, rng *rand.Rand, s stage, start func(stage, ...string) *real.Process) {
	t.Helper()
	first := s.startSteps + 1 + rng.IntN(s.batchSteps)
	for _, n := range rng.Perm(s.batchSteps + 3) {
		step, delay := first+n, 0.0
		if n >= s.batchSteps {
			step, delay = 1+rng.IntN(s.startSteps+s.batchSteps), 0.02*rng.Float64()
		}

		p := start(s, "testdata/doomed.py", strconv.Itoa(step), fmt.Sprint(delay))
		if status := p.Wait(patience); status != -1 || !strings.Contains(p.Output(), "dying") {
			t.Fatalf("%s exited with %d, want it killed at step %d:\n%s", s.args[0], status, step, p.Output())
		}
		t.Logf("%s: %s", filepath.Base(s.args[0]), strings.TrimSpace(p.Output()))
	}
}

//tier:release repeats the pipeline without its faults
func TestOneCommandRunsTheWholeExample(t *testing.T) {
	t.Parallel()
	real.Psql(t) // the server comes with it
	bin := t.TempDir()
	fixture.Check(t, os.Symlink(real.Binary(t), filepath.Join(bin, "barnabas")))
	cmd := real.Pipeline(t, example+"demo.py", strconv.Itoa(fixture.TakeInitPorts(t)))
	cmd.Env = append(cmd.Env, "PATH="+bin+":"+os.Getenv("PATH"))

	demo := real.Start(t, "demo.py", cmd)
	t.Cleanup(func() { demo.Stop() }) // a kill would leave its programs running
	demo.UntilRunning(patience, "the orders have arrived", func() bool { return strings.Contains(demo.Output(), "Ctrl-C") })
	fixture.Contains(t, demo.Output(), "All 1000 orders")

	_, rest, _ := strings.Cut(demo.Output(), "  barnabas consume ")
	line, _, _ := strings.Cut(rest, "\n")
	consume := exec.Command(real.Binary(t), strings.Fields("consume "+line)...)
	fixture.Contains(t, real.Run(t, patience, consume), `"7","customer 7","1.00"`)

	if status := demo.Stop(); status != 0 {
		t.Errorf("exit status = %d, want 0:\n%s", status, demo.Output())
	}
}

func TestThePythonPassesRuffAndMypy(t *testing.T) {
	t.Parallel()
	const settings, allExamples = example + "pyproject.toml", example + ".."
	for _, check := range [][]string{
		{"ruff", "check", "--no-cache", "--config", settings, allExamples},
		{"ruff", "format", "--no-cache", "--diff", "--config", settings, allExamples},
		{"mypy", "--cache-dir", filepath.Join(real.Cache(), "mypy"), "--config-file", settings, example},
	} {
		args := append(append([]string{"-m"}, check...), "testdata")
		if stdout, stderr, err := real.Try(t, patience, real.Pipeline(t, args...)); err != nil {
			t.Errorf("%s fails (%v), want no finding:\n%s%s", strings.Join(check[:2], " "), err, stdout, stderr)
		}
	}
}
