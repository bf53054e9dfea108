package zkshell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/operation/timespec"
	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper"
)

// Command is zookeeper-shell
// (org.apache.zookeeper.ZooKeeperMain, as Kafka ships it).
func Command() *cli.Command {
	return &cli.Command{
		Name: "zookeeper-shell", Script: "zookeeper-shell", Short: "Read and change znodes",
		Long: "Its commands are:\n\n" + shellHelp(),
		Actions: []cli.Action{{
			Operands: "HOST:PORT[/CHROOT] [COMMAND]",
			Details: "It runs one command, or else those on standard input. The usual ones are ls, get, stat, create, set and delete; " +
				"\"barnabas help --all zookeeper-shell\" lists them all. The options below go before the command.",
			Options:  []string{"timeout", "zk-tls-config-file", "dry-run", "yes"},
			Rare:     []string{"server"},
			Examples: []string{"barnabas zookeeper-shell localhost:2181 ls /brokers/ids", "barnabas zookeeper-shell localhost:2181 get /controller"},
		}},
		Options: []cli.Option{
			{Name: "server", Arg: "host:port", Text: "The server, if it is not the first argument."},
			{Name: "timeout", Arg: "milliseconds", Default: "30000", Text: "The session's timeout."},
			{Name: "zk-tls-config-file", Arg: "file", Text: "ZooKeeper client TLS properties."},
			cli.DryRun, cli.Yes.OutsideScript(),
		},
		OwnArgs: true,
		Words: func(_ context.Context, _ *cli.Command, before []string) []string {
			if options, command := shellArgs(before); options["server"] != "" && len(command) == 0 {
				return cli.SortedKeys(shellCommands)
			}
			return nil
		},
		Run: runZooKeeperShell,
	}
}

// shell is a session at the server.
type shell struct {
	call    *cli.Call
	server  string // where it connects to
	zk      *zookeeper.Client
	chroot  string // before the paths of zk
	watches *shellWatches
	closed  bool // zk is closed
	history []string
	screen  io.Writer // where events of watches go
	quiet   atomic.Bool
	events  sync.WaitGroup // the goroutines that print them, until zk is closed
	flush   chan chan struct{}
	options map[string]string
}

// shellCommand is one of the shell's commands.
type shellCommand struct {
	usage  string // the arguments
	does   string
	flags  string // the accepted flags; a trailing ':' means that it takes a value
	least  int    // number of arguments
	one    bool   // no two flags at once
	alone  bool   // needs no server
	writes bool   // a dry run skips it
	run    func(*shell, map[string]string, []string) error
}

// errQuit ends the shell.
var errQuit = errors.New("tool: quit")

var shellCommands map[string]shellCommand

// init fills shellCommands. Commands such as redo refer back to the map, so an initializer on the
// variable would be an initialization cycle.
func init() {
	shellCommands = map[string]shellCommand{
		"addWatch": {usage: "[-m PERSISTENT] PATH", does: "Watch a znode and all below it, or with -m only the znode.",
			flags: "m:", least: 1, run: (*shell).addWatch},
		"addauth": {usage: "SCHEME CREDENTIAL", does: "Add an identity to the session.",
			least: 1, run: (*shell).addAuth},
		"close": {does: "End the session.", run: (*shell).close},
		"config": {usage: "[-c] [-s] [-w]", does: "Print the ensemble's members; -c only their client addresses.",
			flags: "c w s", run: (*shell).config},
		"connect": {usage: "[HOST:PORT]", does: "Begin a new session.",
			alone: true, run: (*shell).connect},
		"create": {usage: "[-c] [-e] [-s] [-t MS] PATH [DATA [ACL]]", does: "Create a znode: container, ephemeral, sequential, with a TTL.",
			flags: "s e c t:", least: 1, writes: true, run: (*shell).create},
		"delete": {usage: "[-v VERSION] PATH", does: "Delete a znode without children.",
			flags: "v:", least: 1, writes: true, run: (*shell).delete},
		"deleteall": {usage: "[-b COUNT] PATH", does: "Delete a znode and all below it, COUNT in each request.",
			flags: "b:", least: 1, writes: true, run: (*shell).deleteAll},
		"delquota": {usage: "[-n|-N|-b|-B] PATH", does: "Remove a quota, or one of its limits.",
			flags: "n b N B", least: 1, one: true, writes: true, run: (*shell).delQuota},
		"get": {usage: "[-s] [-w] PATH", does: "Print a znode's data; -s adds its stat, -w sets a watch.",
			flags: "s w", least: 1, run: (*shell).get},
		"getAcl": {usage: "[-s] PATH", does: "Print a znode's ACL.",
			flags: "s", least: 1, run: (*shell).getACL},
		"getAllChildrenNumber": {usage: "PATH", does: "Count all znodes below one.",
			least: 1, run: (*shell).countAll},
		"getEphemerals": {usage: "[PATH]", does: "List the session's ephemeral znodes.",
			run: (*shell).getEphemerals},
		"history": {does: "List the last commands with their numbers.", alone: true, run: (*shell).showHistory},
		"listquota": {usage: "PATH", does: "Print a quota and its use.",
			least: 1, run: (*shell).listQuota},
		"ls": {usage: "[-R] [-s] [-w] PATH", does: "List a znode's children, or with -R all below it.",
			flags: "s w R", least: 1, run: (*shell).ls},
		"printwatches": {usage: "[on|off]", does: "Show or hide the events of watches.",
			alone: true, run: (*shell).printWatches},
		"quit": {does: "Leave the shell.", alone: true, run: func(*shell, map[string]string, []string) error { return errQuit }},
		"reconfig": {usage: "[-s] [-v VERSION] CHANGE", does: "Change the ensemble with -add, -remove, -members or -file.",
			flags: "s v: file: members: add: remove:", writes: true, run: (*shell).reconfig},
		"redo": {usage: "NUMBER", does: "Repeat a command of the history.",
			alone: true, run: (*shell).redo},
		"removewatches": {usage: "[-a|-c|-d] [-l] PATH", does: "Remove watches: all, those on children, or those on data.",
			flags: "c d a l", least: 1, run: (*shell).removeWatches},
		"set": {usage: "[-s] [-v VERSION] PATH DATA", does: "Replace a znode's data.",
			flags: "s v:", least: 2, writes: true, run: (*shell).set},
		"setAcl": {usage: "[-R] [-s] [-v VERSION] PATH ACL", does: "Replace an ACL, which is written as SCHEME:ID:cdrwa.",
			flags: "s v: R", least: 2, writes: true, run: (*shell).setACL},
		"setquota": {usage: "-n|-N|-b|-B LIMIT PATH", does: "Limit znodes (-n) or bytes (-b); a capital makes it hard.",
			flags: "n: b: N: B:", least: 1, one: true, writes: true, run: (*shell).setQuota},
		"stat": {usage: "[-w] PATH", does: "Print a znode's versions, times and sizes.",
			flags: "w", least: 1, run: (*shell).stat},
		"sync": {usage: "PATH", does: "Wait until the server has caught up with its leader.",
			least: 1, run: (*shell).sync},
		"version": {does: "Print the version of the shell.", run: (*shell).version},
		"whoami":  {does: "List the session's identities.", run: (*shell).whoAmI},
	}
}

func shellHelp() string {
	var lines []string
	for _, name := range cli.SortedKeys(shellCommands) {
		command := shellCommands[name]
		lines = append(lines, "\t"+strings.TrimSpace(name+" "+command.usage), "\t    "+command.does)
	}
	return strings.Join(lines, "\n")
}

// misuse returns the error for a command with wrong arguments. cause is a sentence.
func misuse(name, cause string) error {
	return cli.Errorf("%s Usage: %s", cause, strings.TrimSpace(name+" "+shellCommands[name].usage))
}

// shellArgs extracts the shell's own options. The first other argument is the server,
// and the rest is the command.
func shellArgs(raw []string) (options map[string]string, command []string) {
	options = map[string]string{}
	for i := 0; i < len(raw); i++ {
		name := strings.TrimLeft(raw[i], "-")
		switch {
		case strings.HasPrefix(raw[i], "-") && slices.Contains([]string{"server", "timeout", "zk-tls-config-file", "output"}, name) && i+1 < len(raw):
			i++
			options[name] = raw[i]
		case options["server"] == "":
			options["server"] = raw[i]
		default:
			return options, raw[i:]
		}
	}
	return options, nil
}

// takeSwitches applies --dry-run and --yes wherever they precede --, and returns the other arguments.
func takeSwitches(c *cli.Call) (rest []string) {
	for i, arg := range c.RawArgs {
		switch {
		case c.Script || arg == "--":
			return append(rest, c.RawArgs[i:]...)
		case arg == "--dry-run" || arg == "--yes":
			c.Args.Set(strings.TrimPrefix(arg, "--"))
		default:
			rest = append(rest, arg)
		}
	}
	return rest
}

func runZooKeeperShell(c *cli.Call) error {
	options, command := shellArgs(takeSwitches(c))
	server := options["server"]
	switch {
	case server == "":
		return cli.Usage("The first argument must be the server, as HOST:PORT.")
	case options["output"] == "json":
		c.JSON = true
	}

	s := &shell{call: c, screen: c.Out, options: options}
	if !c.JSON {
		fmt.Fprintln(c.Out, "Connecting to "+server)
	}
	if len(command) == 0 && !c.JSON {
		fmt.Fprintln(c.Out, "Welcome to ZooKeeper!")
		if c.Keyboard == nil {
			fmt.Fprintln(c.Out, "JLine support is disabled")
		}
	}

	read := plainLines(c.In)
	if len(command) == 0 && c.Keyboard != nil {
		read = s.editedLines()
	}

	if err := s.open(server); err != nil {
		return err
	}
	defer s.end()

	if len(command) == 0 {
		return s.loop(read)
	}
	err := s.do(command)
	if c.JSON && !errors.Is(err, errQuit) {
		return err // it becomes a document
	}
	return s.exit(err)
}

// open begins a session at a server, host:port[,...][/chroot].
func (s *shell) open(server string) error {
	timeout, err := strconv.Atoi(s.options["timeout"])
	if err != nil {
		timeout = 0
	}
	if d, err := timespec.Duration(s.options["timeout"]); err == nil && !s.call.Script {
		timeout = int(d.Milliseconds())
	}
	if timeout < 1 {
		timeout = 30000
	}

	to, err := cli.ZooKeeperOptions(server, s.options["zk-tls-config-file"])
	if err != nil {
		return err
	}
	to.ACL, to.RequireSASL = nil, false // create takes its ACL as an argument
	to.SessionTimeout = time.Duration(timeout) * time.Millisecond

	zk, err := zookeeper.New(to)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(s.call.Context, cli.RequestTimeout)
	defer cancel()
	if err := zk.Start(ctx); err != nil {
		zk.Close()
		return err
	}

	s.chroot = ""
	if at := strings.IndexByte(server, '/'); at >= 0 {
		s.chroot = strings.TrimSuffix(server[at:], "/")
	}
	watches := newShellWatches()
	s.server, s.zk, s.watches, s.closed = server, zk, watches, false
	s.show("SyncConnected", "None", "")

	flush, chroot := make(chan chan struct{}), s.chroot
	s.flush = flush
	s.events.Go(func() { s.showEvents(zk, watches, chroot, flush) })
	return nil
}

// ask makes a request that zookeeper.Client has no call for. response may be nil.
func (s *shell) ask(op jute.Op, request, response jute.Record) error {
	_, err := s.zk.Do(s.call.Context, zookeeper.RawOp(op, request, response))
	return err
}

// end closes the session. It returns false if it was already closed.
func (s *shell) end() bool {
	if s.closed {
		return false
	}
	s.zk.Close() // ends its events
	s.events.Wait()
	s.closed = true
	return true
}

// loop runs lines until the input ends. Its exit status is that of the last command
// before quit.
func (s *shell) loop(read lines) error {
	var last error
	for s.call.Context.Err() == nil {
		state := "CONNECTED"
		switch {
		case s.closed:
			state = "CLOSED"
		case !s.zk.Connected():
			state = "CONNECTING"
		}
		line, err := read(fmt.Sprintf("[zk: %s(%s) %d] ", s.server, state, len(s.history)))
		if errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) {
			return last
		}
		if err != nil {
			return err
		}
		err = s.run(line)
		if errors.Is(err, errQuit) {
			_ = s.close(nil, nil) // has no error
			return last
		}
		last = s.exit(err)
	}
	return nil
}

// show writes an event.
func (s *shell) show(state, kind, path string) {
	if s.call.JSON || s.quiet.Load() {
		return
	}
	if path == "" {
		path = "null"
	}
	fmt.Fprintf(s.screen, "\nWATCHER::\n\nWatchedEvent state:%s type:%s path:%s\n", state, kind, path)
}

// flushEvents waits until the received events are printed.
func (s *shell) flushEvents() {
	if !s.closed {
		done := make(chan struct{})
		s.flush <- done
		<-done
	}
}

// showEvents writes what watches see, until the client is closed. The first
// event, that of the connection, has been written.
func (s *shell) showEvents(zk *zookeeper.Client, watches *shellWatches, chroot string, flush <-chan chan struct{}) {
	first := true
	show := func(e zookeeper.Event) {
		switch {
		case e.State == jute.StateExpired:
			watches.forget()
			s.events.Go(func() { _ = zk.Renew(s.call.Context) }) // fails only when the shell ends
		case e.Type != jute.EventNone && !watches.fired(e.Type, zookeeper.AddChroot(chroot, e.Path)):
			return // of a watch that was removed
		}
		if !first {
			s.show(stateNames[e.State], eventNames[e.Type], e.Path)
		}
		first = false
	}

	for {
		select {
		case e, ok := <-zk.Events():
			if !ok {
				return
			}
			show(e)
		case done := <-flush:
			for range len(zk.Events()) {
				show(<-zk.Events())
			}
			close(done)
		}
	}
}

var (
	stateNames = map[jute.KeeperState]string{jute.StateSyncConnected: "SyncConnected", jute.StateDisconnected: "Disconnected", jute.StateExpired: "Expired", jute.StateAuthFailed: "AuthFailed"}
	eventNames = map[jute.EventType]string{jute.EventNone: "None", jute.EventNodeCreated: "NodeCreated", jute.EventNodeDeleted: "NodeDeleted",
		jute.EventNodeDataChanged: "NodeDataChanged", jute.EventNodeChildrenChanged: "NodeChildrenChanged"}
)

// run carries out one line and remembers it.
func (s *shell) run(line string) error {
	words := splitWords(line)
	if len(words) == 0 {
		return nil
	}
	s.history = append(s.history, line)
	return s.do(words)
}

// exit prints an error and returns the exit status of a single command.
func (s *shell) exit(err error) error {
	var bad *cli.ExitError
	switch {
	case err == nil, errors.Is(err, errQuit):
		return nil
	case errors.As(err, &bad), errors.Is(err, cli.ErrReported):
		return err
	}
	fmt.Fprintln(s.call.Err, err)
	return cli.ErrReported
}
