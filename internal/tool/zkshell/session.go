package zkshell

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/java/properties"
	"barnabas/internal/java/textfile"
	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper"
)

// close ends the session; the shell may connect again.
func (s *shell) close(map[string]string, []string) error {
	if s.end() {
		s.show("Closed", "None", "")
	}
	return nil
}

// connect ends the session and begins one at a server, by default at the same.
func (s *shell) connect(_ map[string]string, args []string) error {
	server := s.server
	if len(args) > 0 {
		server = args[0]
	}
	_ = s.close(nil, nil) // has no error
	return s.open(server)
}

func (s *shell) addAuth(_ map[string]string, args []string) error {
	a := zookeeper.Auth{Scheme: args[0]}
	if len(args) > 1 {
		a.Data = []byte(args[1])
	}
	return s.zk.AddAuth(a)
}

func (s *shell) whoAmI(map[string]string, []string) error {
	var who jute.WhoAmIResponse
	if err := s.ask(jute.OpWhoAmI, nil, &who); err != nil {
		return err
	}
	if s.call.JSON {
		return s.call.PrintJSON(map[string]any{"identities": who.IDs})
	}
	s.print("Auth scheme: User")
	for _, id := range who.IDs {
		s.print(id.Scheme + ": " + id.ID)
	}
	return nil
}

// getEphemerals lists the session's own nodes that go with it.
func (s *shell) getEphemerals(_ map[string]string, args []string) error {
	under := "/"
	if len(args) > 0 {
		under = args[0]
	}
	if under != "/" && zookeeper.ValidatePath(under) != nil {
		return jute.ErrBadArguments
	}
	var found jute.GetChildrenResponse
	if err := s.ask(jute.OpGetEphemerals, &jute.PathRequest{Path: zookeeper.AddChroot(s.chroot, under)}, &found); err != nil {
		return err
	}
	paths := append([]string{}, found.Children...) // ZooKeeper's shell leaves the chroot on too
	slices.Sort(paths)
	if s.call.JSON {
		return s.call.PrintJSON(map[string]any{"ephemerals": paths})
	}
	s.print("[" + strings.Join(paths, ", ") + "]")
	return nil
}

func (s *shell) countAll(_ map[string]string, args []string) error {
	if err := zookeeper.ValidatePath(args[0]); err != nil {
		return err
	}
	var n jute.CountResponse
	if err := s.ask(jute.OpGetAllChildrenNumber, &jute.PathRequest{Path: zookeeper.AddChroot(s.chroot, args[0])}, &n); err != nil {
		return err
	}
	if s.call.JSON {
		return s.call.PrintJSON(map[string]any{"path": args[0], "count": n.Count})
	}
	s.print(strconv.Itoa(int(n.Count)))
	return nil
}

func (s *shell) sync(_ map[string]string, args []string) error {
	err := s.zk.Sync(s.call.Context, args[0])
	var code jute.Error
	switch {
	case errors.As(err, &code) && code != jute.ErrBadArguments:
		s.print(fmt.Sprintf("Sync has failed. rc=%d", int32(code)))
		if code == jute.ErrAuthFailed {
			_ = s.end() // the session is over
		}
		return nil
	case err != nil:
		return err
	}
	s.print("Sync is OK")
	return nil
}

func (s *shell) version(map[string]string, []string) error {
	s.print("ZooKeeper CLI version: 3.8.4 (barnabas)")
	return nil
}

// watch records a one-shot watch before it is set, since its event may arrive with the
// response.
func (s *shell) watch(kind watchKind, at string) {
	s.watches.note(watch{kind, zookeeper.AddChroot(s.chroot, at)}, true)
}

func (s *shell) unwatch(kind watchKind, at string, flags map[string]string) {
	if _, was := flags["w"]; was {
		s.watches.note(watch{kind, zookeeper.AddChroot(s.chroot, at)}, false)
	}
}

func (s *shell) addWatch(flags map[string]string, args []string) error {
	w, mode := watch{watchRecursive, zookeeper.AddChroot(s.chroot, args[0])}, jute.WatchPersistentRecursive
	switch m := strings.ToUpper(flags["m"]); m {
	case "", "PERSISTENT_RECURSIVE":
	case "PERSISTENT":
		w.kind, mode = watchPersistent, jute.WatchPersistent
	default:
		return cli.Errorf("-m takes PERSISTENT or PERSISTENT_RECURSIVE, not %q.", flags["m"])
	}
	if err := zookeeper.ValidatePath(args[0]); err != nil {
		return err
	}
	if _, err := s.zk.Do(s.call.Context, zookeeper.AddWatchOp(args[0], mode)); err != nil {
		return err
	}
	s.watches.note(w, true)
	return nil
}

// removeWatches removes the session's watches from a node. Like ZooKeeper's client, it
// sends no request for watches that it knows to be absent. With -l they are removed
// locally even if no server is reachable.
func (s *shell) removeWatches(flags map[string]string, args []string) error {
	if err := zookeeper.ValidatePath(args[0]); err != nil {
		return err
	}

	kinds, which := []watchKind{watchChildren, watchData, watchPersistent, watchRecursive}, jute.WatchTypeAny
	if _, ok := flags["c"]; ok {
		kinds, which = []watchKind{watchChildren}, jute.WatchTypeChildren
	} else if _, ok := flags["d"]; ok {
		kinds, which = []watchKind{watchData}, jute.WatchTypeData
	}
	at := zookeeper.AddChroot(s.chroot, args[0])
	there := s.watches.kept(at, kinds...)
	if len(there) == 0 {
		return jute.ErrNoWatcher
	}

	_, err := s.zk.Do(s.call.Context, zookeeper.RemoveWatchesOp(args[0], which))
	if _, local := flags["l"]; err != nil && !(local && err == jute.ErrConnectionLoss) {
		return err
	}

	said := map[string]bool{}
	for _, w := range there {
		s.watches.note(w, false)
		event := map[watchKind]string{watchChildren: "ChildWatchRemoved", watchData: "DataWatchRemoved"}[w.kind]
		if event == "" {
			event = "PersistentWatchRemoved"
		}
		if !said[event] {
			s.show("SyncConnected", event, args[0])
		}
		said[event] = true
	}
	return nil
}

// printWatches turns the showing of events on and off.
func (s *shell) printWatches(_ map[string]string, args []string) error {
	if len(args) == 0 {
		s.print("printwatches is " + map[bool]string{true: "off", false: "on"}[s.quiet.Load()])
		return nil
	}
	s.quiet.Store(args[0] != "on")
	return nil
}

// shownHistory is how many lines history shows.
const shownHistory = 11

func (s *shell) showHistory(map[string]string, []string) error {
	for i := max(0, len(s.history)-shownHistory); i < len(s.history); i++ {
		fmt.Fprintf(s.call.Out, "%d - %s\n", i, s.history[i])
	}
	return nil
}

// redo carries out a line of the history again.
func (s *shell) redo(_ map[string]string, args []string) error {
	if len(args) == 0 {
		return nil
	}
	n, err := strconv.Atoi(args[0])
	if err != nil || n < 0 || n >= len(s.history)-1 {
		return cli.Errorf("The history has no command %s.", args[0])
	}
	line := s.history[n]
	if strings.HasPrefix(strings.TrimSpace(line), "redo") {
		return cli.Errorf("Command %d is itself a redo.", n)
	}
	s.history[len(s.history)-1] = line
	return s.do(splitWords(line))
}

// config shows the members of the ensemble.
func (s *shell) config(flags map[string]string, _ []string) error {
	_, watching := flags["w"]
	if watching {
		s.watch(watchData, configNode)
	}
	var r jute.GetDataResponse // the node is not below a chroot
	if err := s.ask(jute.OpGetData, &jute.PathWatchRequest{Path: configNode, Watch: watching}, &r); err != nil {
		return err
	}
	text := string(r.Data)
	if _, ok := flags["c"]; ok {
		text = clientAddresses(text)
	}
	if s.call.JSON {
		return s.call.PrintJSON(map[string]any{"config": text})
	}
	s.print(text)
	if _, ok := flags["s"]; ok {
		s.printStat(r.Stat)
	}
	return nil
}

const configNode = "/zookeeper/config"

// clientAddresses is the version of a configuration and where its servers
// listen to clients: what stands after the ; of each "server.N=".
func clientAddresses(config string) string {
	version, addrs := "", []string{}
	for line := range strings.Lines(config) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch {
		case name == "version":
			version = value
		case strings.HasPrefix(name, "server."):
			if _, addr, ok := strings.Cut(value, ";"); ok {
				addrs = append(addrs, addr)
			}
		}
	}
	return version + " " + strings.Join(addrs, ",")
}

// reconfig changes the members of an ensemble that allows it.
func (s *shell) reconfig(flags map[string]string, _ []string) error {
	_, file := flags["file"]
	_, members := flags["members"]
	_, add := flags["add"]
	_, remove := flags["remove"]
	r := jute.ReconfigRequest{Joining: flags["add"], Leaving: flags["remove"], Members: flags["members"], Config: -1}
	switch {
	case (file || members) && (add || remove):
		return cli.Errorf("-file and -members replace all members, so they take no -add or -remove.")
	case file && members:
		return cli.Errorf("-file does not go together with -members.")
	case !file && !members && !add && !remove:
		return cli.Errorf("reconfig needs -add, -remove, -members or -file.")
	}

	if v, ok := flags["v"]; ok {
		n, err := strconv.ParseInt(v, 16, 64)
		if err != nil {
			return cli.Errorf("-v takes the version that config prints, in hexadecimal, not %q.", v)
		}
		r.Config = n
	}

	if file {
		text, err := textfile.Read(flags["file"], properties.MaxFileSize)
		if err != nil {
			return cli.Errorf("Cannot read %s: %v", path.Clean(flags["file"]), err)
		}
		r.Members = serversOf(string(text))
	}

	var response jute.GetDataResponse
	if err := s.ask(jute.OpReconfig, &r, &response); err != nil {
		return err
	}
	s.print("Committed new configuration:\n" + string(response.Data))
	if _, ok := flags["s"]; ok {
		s.printStat(response.Stat)
	}
	return nil
}

// serversOf returns the servers that a configuration file names, as a reconfig
// takes them.
func serversOf(config string) string {
	var list []string
	for line := range strings.Lines(config) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "server.") {
			list = append(list, line)
		}
	}
	return strings.Join(list, ",")
}
