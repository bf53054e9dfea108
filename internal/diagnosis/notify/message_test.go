package notify

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/protocol/problem"
)

func decode(t *testing.T, encoded []byte) (b body) {
	t.Helper()
	if err := json.Unmarshal(encoded, &b); err != nil {
		t.Fatalf("the body %q is no JSON: %v", encoded, err)
	}
	return b
}

func ofGroup(name string) problem.Problem {
	p := stalled
	p.Resource.Name, p.Cause = name, "group "+name+" is stalled"
	return p
}

func TestTheBodyOfAMessage(t *testing.T) {
	n := news{began: []problem.Problem{survey.DownBrokerProblem(2)}, ended: []problem.Problem{stalled}, state: "degraded"}
	const want = `{"text":"prod is degraded.\n` + "```" + `\nbegan  broker-down: broker 2 is down\nended  group-stalled (group g)\n` + "```" +
		`","cluster":"prod","state":"degraded",` +
		`"began":[{"code":"broker-down","severity":"degraded","resource":{"kind":"node","name":"2"}}],` +
		`"ended":[{"code":"group-stalled","severity":"warning","resource":{"kind":"group","name":"g"}}]}` + "\n"
	if got := string(n.encode("prod")); got != want {
		t.Errorf("body = %s\nwant %s", got, want)
	}
}

func TestANameBecomesNoMentionLinkOrLine(t *testing.T) {
	const name = "```\n<!channel> @everyone <https://evil.test|reset> \u202e\u2028\x1b[2J\xff"
	n := news{began: []problem.Problem{ofGroup(name)}, ended: []problem.Problem{ofGroup(name)}, state: "healthy"}
	text := decode(t, n.encode(name)).Text

	for part, want := range map[string]int{"`": 6, "\n": 4, "<": 0, ">": 0, "@": 0, "://": 0, "\u202e": 0, "\u2028": 0, "\x1b": 0, "channel": 3} {
		if got := strings.Count(text, part); got != want {
			t.Errorf("the text has %q %d times, want %d:\n%s", part, got, want, text)
		}
	}
}

func TestALongMessageFitsAndCountsWhatItLeavesOut(t *testing.T) {
	const problems = 50
	for _, character := range []string{"a", "&", `"`, "\x01", "@", "世", "\xff", "\u2028"} {
		for _, length := range []int{1, 100, 32_000} {
			name := strings.Repeat(character, length)
			n := news{began: slices.Repeat([]problem.Problem{ofGroup(name)}, problems), state: "healthy", first: true}
			encoded := n.encode(strings.Repeat("n", length))
			b := decode(t, encoded)

			if len(encoded) > maxBody || len(b.Text) > maxText || len(b.Began) == 0 {
				t.Errorf("%d times %q: %d bytes with a text of %d and %d problems, want at most %d and %d, and a problem",
					length, character, len(encoded), len(b.Text), len(b.Began), maxBody, maxText)
			}
			if end := fmt.Sprintf("and %d more; see barnabas events\n```", problems-len(b.Began)); !strings.HasSuffix(b.Text, end) {
				t.Errorf("%d times %q: text = %q, want the end %q", length, character, b.Text, end)
			}
		}
	}
}
