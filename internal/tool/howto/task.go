package howto

import (
	"fmt"
	"slices"
	"strings"
)

// Task is something that users want to do. It has a command line, a page, or both.
type Task struct {
	// Phrase completes "How do I".
	Phrase string
	// Words are what users of Kafka, rpk, RabbitMQ and SQS would try, with the most specific first.
	// One form of each is enough. A term of several words has hyphens.
	Words string
	// Command is a line for a shell.
	Command string
	// Deletes is set if the command deletes something. The errors of other commands do not suggest it.
	Deletes bool
	// Page is the path of the manual's page from the top of the repository or of a release's tarball.
	Page string
	// InManual is set for the tasks of the manual's list, which need a page.
	InManual bool
}

// Tasks is the table. Of two equal matches, the earlier task comes first.
var Tasks = slices.Concat(topicTasks, recordTasks, groupTasks, queueTasks, schemaTasks, accessTasks, clusterTasks, recoveryTasks)

// The number of matches that the help shows, and that an error adds.
const (
	MostInHelp  = 8
	MostInError = 3
)

// Format returns a heading, and at most two lines for each task. It returns "" for no tasks.
func Format(tasks []Task) string {
	if len(tasks) == 0 {
		return ""
	}

	var b strings.Builder
	b.WriteString("How do I\n")
	for _, t := range tasks {
		switch {
		case t.Command == "":
			fmt.Fprintf(&b, "  %s?\n      See %s\n", t.Phrase, t.Page)
		case t.Page == "":
			fmt.Fprintf(&b, "  %s?\n      %s\n", t.Phrase, t.Command)
		default:
			fmt.Fprintf(&b, "  %s? (%s)\n      %s\n", t.Phrase, t.Page, t.Command)
		}
	}
	return b.String()
}

// AddToError returns the message of an error with some tasks below it.
func AddToError(message string, tasks []Task) string {
	return strings.TrimSuffix(message+"\n"+Format(tasks), "\n")
}
