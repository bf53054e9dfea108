package events

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/operation/clients"
	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/sys/prose"
)

// printableLine escapes what would move a terminal's cursor, or reorder or hide text (invariant 3).
func printableLine(text string) string {
	var line strings.Builder
	for _, r := range text {
		if strconv.IsGraphic(r) {
			line.WriteRune(r)
		} else {
			line.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return line.String()
}

// word returns a name or a value as one short word. It has quotes if it could pass for a part of the sentence.
func word(text string) string {
	const most = 100
	if runes := []rune(text); len(runes) > most {
		text = string(runes[:most]) + "..."
	}
	return clients.Printable(text)
}

// localPrincipal is audit.LocalPrincipal, which stands for a broker itself.
const localPrincipal = "Broker:local"

// generatedClientID matches the ids that commands and admin clients make up for each run.
var generatedClientID = regexp.MustCompile(`^(adminclient-\d+)?$`)

// person names who sent a request, as in "bob" or "bob (client loader)".
func person(user, client, address string) string {
	name, isUser := strings.CutPrefix(user, "User:")
	switch {
	case user == eventreq.Outsider:
		return "someone outside the team"
	case user == localPrincipal:
		return "the cluster"
	case (user == "" || isUser && name == "ANONYMOUS") && address != "":
		name = "someone at " + word(address)
	case user == "" || isUser && name == "ANONYMOUS":
		name = "someone"
	default:
		name = word(name)
	}

	if generatedClientID.MatchString(client) {
		return name
	}
	return fmt.Sprintf("%s (client %s)", name, word(client))
}

func plural(noun string, n int) string {
	if n == 1 {
		return noun
	}
	return noun + "s"
}

// counted is prose.Count with commas between the thousands.
func counted(n int64, noun string) string {
	digits, rest, _ := strings.Cut(prose.Count(n, noun), " ")
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits + " " + rest
}

// roughly returns a duration with at most two units. Nothing lasts less than a second.
func roughly(d time.Duration) string {
	unit := time.Second
	switch {
	case d >= 24*time.Hour:
		unit = time.Hour
	case d >= 10*time.Minute:
		unit = time.Minute
	}
	return prose.Duration(max(d.Round(unit), time.Second))
}

// length says how long an event has lasted, as in "20 s" or "5 min so far".
func (e *Event) length() string {
	switch text := roughly(e.duration()); {
	case e.Ongoing:
		return text + " so far"
	case e.Open:
		return "at least " + text
	case e.beganAfter:
		return "at most " + text
	default:
		return text
	}
}

// count is counted for the event's Count. That of a broker that has crashed meanwhile may be too low.
func (e *Event) count(noun string) string {
	if e.Open {
		return "at least " + counted(e.Count, noun)
	}
	return counted(e.Count, noun)
}

// tense chooses a verb by whether the event lasts now.
func (e *Event) tense(past, present string) string {
	if e.Ongoing {
		return present
	}
	return past
}
