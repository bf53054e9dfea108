package zkshell

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper"
)

// splitWords splits a line as ZooKeeper's shell does. Quotes count only at the start of a
// word, so JSON without blanks needs none around it. One that is not closed is dropped.
func splitWords(line string) (words []string) {
	const blanks = " \t\n\v\f\r"
	for {
		if line = strings.TrimLeft(line, blanks); line == "" {
			return words
		}
		if quote := line[:1]; quote == `"` || quote == "'" {
			word, rest, closed := strings.Cut(line[1:], quote)
			if line = line[1:]; closed {
				words, line = append(words, word), rest
			}
			continue
		}
		end := strings.IndexAny(line+" ", blanks)
		words, line = append(words, line[:end]), line[end:]
	}
}

// do carries out one command.
func (s *shell) do(words []string) error {
	c, ok := shellCommands[words[0]]
	if !ok {
		if words[0] == "help" {
			fmt.Fprintf(s.call.Err, "The shell's commands are:\n%s\n", shellHelp())
		} else {
			fmt.Fprintf(s.call.Err, "There is no command %q; help lists them.%s\n", words[0], cli.DidYouMean(words[0], cli.SortedKeys(shellCommands)))
		}
		return &cli.ExitError{Code: 127}
	}

	s.flushEvents()
	if s.closed && !c.alone {
		s.print("Not connected")
		return s.call.Fail(cli.Errorf("The session is closed; connect opens another."))
	}

	var flags map[string]string
	rest, err := words[1:], error(nil)
	if !c.alone {
		if flags, rest, err = c.split(rest); err != nil {
			return misuse(words[0], err.Error())
		}
	}
	if len(rest) < c.least {
		return misuse(words[0], "An argument is missing.")
	}

	if c.writes {
		if err := s.call.RejectMistypedOptions(surplusArguments(words[0], rest[c.least:])); err != nil {
			return err
		}
	}
	if c.writes && s.call.DryRun() {
		s.call.Would("run %s", strings.Join(append([]string{words[0]}, rest[:min(1, len(rest))]...), " "))
		return s.call.EndDryRun(nil)
	}

	err = c.run(s, flags, rest)
	if errors.Is(err, jute.ErrAuthFailed) { // an identity was rejected, which ends the session
		_ = s.end()
		s.print("Not connected")
		return s.call.Fail(cli.Errorf("Authentication failed."))
	}
	return named(err, strings.Join(rest[:min(1, len(rest))], ""))
}

// surplusArguments returns those of a command's further arguments that cannot be a znode's data.
func surplusArguments(command string, further []string) []string {
	startsWithData := command == "create" && len(further) > 0 && !cli.LooksPasted(further[0])
	if startsWithData {
		return further[1:]
	}
	return further
}

// split separates options from arguments, as Apache Commons' PosixParser does: options
// may come anywhere before --, and several may share one -.
func (c shellCommand) split(words []string) (flags map[string]string, rest []string, err error) {
	flags = map[string]string{}
	known := strings.Fields(c.flags)
	first := ""
	add := func(name, value string) error {
		if c.one && first != "" && first != name {
			return cli.Errorf("-%s does not go together with -%s.", name, first)
		}
		if before, ok := flags[name]; ok && before != "" {
			value = before + "," + value
		}
		first, flags[name] = name, value
		return nil
	}

	for i := 0; i < len(words); i++ {
		w := words[i]
		if w == "--" {
			return flags, append(rest, words[i+1:]...), nil
		}
		if len(w) < 2 || w[0] != '-' {
			rest = append(rest, w)
			continue
		}

		for name := w[1:]; name != ""; {
			whole := name
			if !slices.Contains(known, whole) && !slices.Contains(known, whole+":") {
				name = name[:1] // the first of several
			}
			value, more := "", whole[len(name):]
			switch {
			case slices.Contains(known, name+":") && more != "":
				value, more = more, ""
			case slices.Contains(known, name+":"):
				if i++; i == len(words) || isFlag(known, words[i]) {
					return nil, nil, cli.Errorf("-%s needs a value.", name)
				}
				value = words[i]
			case !slices.Contains(known, name):
				return nil, nil, cli.Errorf("There is no option %s.", w)
			}
			if err := add(name, value); err != nil {
				return nil, nil, err
			}
			name = more
		}
	}
	return flags, rest, nil
}

func isFlag(known []string, word string) bool {
	name, ok := strings.CutPrefix(word, "-")
	return ok && (slices.Contains(known, name) || slices.Contains(known, name+":"))
}

// deprecated warns of an option without its -, at the end as in ZooKeeper 3.4,
// and takes it as one.
func (s *shell) deprecated(args []string, flags map[string]string, flag string) {
	if len(args) < 2 {
		return
	}
	fmt.Fprintf(s.call.Err, "Warning: the argument after the path counts as -%s, as in ZooKeeper 3.4.\n", flag)
	flags[flag] = args[1]
}

// pathError says what is wrong with a path.
func pathError(path string) error {
	switch {
	case path == "" || path[0] != '/':
		return cli.Errorf("The path %q does not begin with a slash.", path)
	case strings.HasSuffix(path, "/"):
		return cli.Errorf("The path %q ends with a slash.", path)
	}
	for part := range strings.SplitSeq(path[1:], "/") {
		switch part {
		case "":
			return cli.Errorf("The path %q has two slashes in a row.", path)
		case ".", "..":
			return cli.Errorf("The path %q has the name %q, which no znode can have.", path, part)
		}
	}
	return cli.Errorf("The path %q has a character that no znode's name may have.", path)
}

// keeperTexts are the shell's error messages, which the path follows.
var keeperTexts = map[jute.Error]string{
	jute.ErrNoNode: "Node does not exist: ", jute.ErrNodeExists: "Node already exists: ", jute.ErrNotEmpty: "Node not empty: ",
	jute.ErrBadVersion: "version No is not valid : ", jute.ErrNoAuth: "Insufficient permission : ", jute.ErrInvalidACL: "Acl is not valid : ",
	jute.ErrBadArguments: "Arguments are not valid : ", jute.ErrNoChildrenForEphemerals: "Ephemerals cannot have children: ",
	jute.ErrNotReadOnly: "Not a read-only call: ", jute.ErrQuotaExceeded: "Quota has exceeded : ",
}

// keeperNames are the names of the server's other errors.
var keeperNames = map[jute.Error]string{
	jute.ErrConnectionLoss: "ConnectionLoss", jute.ErrSessionExpired: "Session expired", jute.ErrUnimplemented: "Unimplemented",
	jute.ErrNoWatcher: "No such watcher", jute.ErrReconfigDisabled: "Reconfig is disabled", jute.ErrSystemError: "SystemError",
	jute.ErrMarshallingError: "MarshallingError", jute.ErrOperationTimeout: "OperationTimeout", jute.ErrThrottledOp: "Op throttled due to high load",
	jute.ErrSessionClosedRequireSASLAuth: "Session closed because client failed to authenticate",
}

// named gives an error the text of ZooKeeper's shell.
func named(err error, path string) error {
	var code jute.Error
	switch {
	case err == nil, errors.Is(err, errQuit), errors.Is(err, context.Canceled):
		return err
	case errors.Is(err, jute.ErrBadArguments) && zookeeper.ValidatePath(path) != nil:
		return pathError(path)
	case errors.Is(err, jute.ErrReconfigInProgress):
		return cli.Errorf("The ensemble is already changing its members. Try again when that is done.")
	case errors.Is(err, jute.ErrNewConfigNoQuorum):
		return cli.Errorf("Too few of the new members have caught up with the leader to form a majority. Start them first.")
	case !errors.As(err, &code):
		return err
	}
	if text, ok := keeperTexts[code]; ok {
		return cli.Errorf("%s%s", text, path)
	}
	name := keeperNames[code]
	if name == "" {
		name = "Unknown error"
	}
	if path != "" {
		path = " for " + path
	}
	return cli.Errorf("KeeperErrorCode = %s%s", name, path)
}
