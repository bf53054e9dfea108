package problem

import (
	"regexp"
	"slices"
	"strings"
)

// Remedy is what an operator can do about a problem.
type Remedy struct {
	// Loss is a sentence that says which data the remedy can lose. It is empty if there is none.
	Loss string `json:"loss,omitempty"`
	// Text says in full sentences what to do, or what the command does.
	Text string `json:"text,omitempty"`
	// Command is the arguments of barnabas, without --bootstrap-server and --command-config. A
	// broker cannot know those, so the tool that prints the command adds its own.
	Command []string `json:"command,omitempty"`
	// Offline means that the command works on a node's files and takes no connection options.
	Offline bool `json:"offline,omitempty"`
}

// Connection is how the user of a tool reaches the cluster.
type Connection struct {
	BootstrapServer string
	CommandConfig   string
	Profile         string // stands for both of the others
}

// Options returns the options of the connection as part of a line for a POSIX shell.
func (c Connection) Options() string {
	if c.Profile != "" {
		return "--profile " + Quote(c.Profile)
	}
	var options []string
	if c.BootstrapServer != "" {
		options = append(options, "--bootstrap-server "+Quote(c.BootstrapServer))
	}
	if c.CommandConfig != "" {
		options = append(options, "--command-config "+Quote(c.CommandConfig))
	}
	return strings.Join(options, " ")
}

// Advice returns the remedy's text, after the warning if it can lose data.
func (r Remedy) Advice() string {
	if r.Loss == "" {
		return r.Text
	}
	return strings.TrimSpace("This can lose data. " + r.Loss + " " + r.Text)
}

// CommandLine returns the command as a line for a POSIX shell, or "" if there is none.
func (r Remedy) CommandLine(c Connection) string {
	if len(r.Command) == 0 {
		return ""
	}
	words := slices.Concat([]string{"barnabas"}, r.Command)
	for i, word := range words {
		words[i] = Quote(word)
	}
	if options := c.Options(); options != "" && !r.Offline {
		words = append(words, options)
	}
	return strings.Join(words, " ")
}

var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// Quote returns a text as one word for a POSIX shell. Every computed word of a printed command needs it,
// and internal/lint checks that. Clients choose the names of groups and transactions, and an operator
// pastes the line into a shell.
func Quote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
