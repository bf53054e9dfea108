package notify

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"unicode"

	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/protocol/problem"
)

// The limits, in bytes. With them, the first problem always fits.
const (
	maxBody = 4000 // ntfy takes 4,096 bytes
	maxText = 1900 // Discord takes 2,000 characters, the least of the common receivers
	maxLine = 400
	maxName = 255 // of a resource or the cluster

	maxListed = 20 // problems in one message
)

// body is the JSON of a post, which docs/reference/notifications.md describes. Chat services read only Text.
type body struct {
	Text    string `json:"text"`
	Cluster string `json:"cluster"`
	State   string `json:"state"`
	Began   []item `json:"began"`
	Ended   []item `json:"ended"`
}

type item struct {
	Code     problem.Code     `json:"code"`
	Severity problem.Severity `json:"severity"`
	Resource problem.Resource `json:"resource"`
}

// encode returns the body with as many problems as fit. It measures the JSON, since escapes make a name longer.
func (n news) encode(cluster string) []byte {
	for listed := maxListed; ; listed-- {
		b := n.compose(truncate(cluster, maxName), listed)

		var encoded bytes.Buffer
		encoder := json.NewEncoder(&encoded)
		encoder.SetEscapeHTML(false)
		_ = encoder.Encode(b) // it has only strings

		fits := len(b.Text) <= maxText && encoded.Len() <= maxBody
		if fits || listed == 0 {
			return encoded.Bytes()
		}
	}
}

// compose returns the body with the first problems, and counts the others.
func (n news) compose(cluster string, listed int) body {
	b := body{Cluster: cluster, State: n.state, Began: []item{}, Ended: []item{}}
	began := n.began[:min(len(n.began), listed)]
	ended := n.ended[:min(len(n.ended), listed-len(began))]

	var lines []string
	if n.first {
		lines = append(lines, "Notifications are on.")
	}
	for _, p := range began {
		b.Began = append(b.Began, itemOf(p))
		lines = append(lines, fmt.Sprintf("began  %s: %s", p.Code, p.Cause))
	}
	for _, p := range ended {
		b.Ended = append(b.Ended, itemOf(p))
		lines = append(lines, fmt.Sprintf("ended  %s (%s)", p.Code, p.Resource))
	}
	if more := len(n.began) + len(n.ended) - len(began) - len(ended); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more; see barnabas events", more))
	}

	verdict := n.state
	if n.state == survey.Healthy && n.warnings {
		verdict += ", with warnings"
	}
	for i, line := range lines {
		lines[i] = defuse(line)
	}
	b.Text = fmt.Sprintf("%s is %s.\n```\n%s\n```", defuse(cluster), verdict, strings.Join(lines, "\n"))
	return b
}

func itemOf(p problem.Problem) item {
	p.Resource.Name = truncate(p.Resource.Name, maxName)
	return item{Code: p.Code, Severity: p.Severity, Resource: p.Resource}
}

// markup replaces what chat services act on even in a code block, with characters that look alike.
var markup = strings.NewReplacer("<", "‹", ">", "›", "@", "＠", "`", "'", "://", ":∕∕")

// defuse returns one line that has no mention, no link and no end of a code block. Any client can choose the
// name of a group, and would otherwise write to the operators' channel.
func defuse(text string) string {
	printable := strings.Map(func(r rune) rune {
		if unicode.IsGraphic(r) {
			return r
		}
		return ' '
	}, text)
	return truncate(markup.Replace(printable), maxLine)
}

// truncate returns at most limit bytes, and no part of a character.
func truncate(text string, limit int) string {
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}
