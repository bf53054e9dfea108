package jmx

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"barnabas/internal/metrics/exposition"
)

func newPage(t testing.TB, naming Naming, rules string) *Page {
	t.Helper()
	c, err := Parse([]byte(rules))
	if err != nil {
		t.Fatal(err)
	}
	return NewPage(c, naming, time.Now())
}

// scrape returns the sample lines of one scrape.
func scrape(p *Page, list func(*Page)) []string {
	var out strings.Builder
	w := exposition.NewWriter(&out)
	p.Begin(time.Now())
	list(p)
	p.End(w)
	w.Flush()
	return slices.DeleteFunc(strings.Split(out.String(), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}

func someBeans(p *Page) {
	p.Bean("kafka.log:type=Log,name=Size", "topic", "a", "partition", "0").Gauge(10)
	p.Bean("kafka.log:type=Log,name=Size", "topic", "__b", "partition", "1").Gauge(20)
	p.Bean("kafka.server:type=app-info").Text("version", "3.9.1").Int("StartTimeMs", 5000)
}

func TestRules(t *testing.T) {
	const sizeOfA, startTime = `kafka_log_Log_Value{name="Size",partition="0",topic="a"} 10`, "kafka_server_app_info_StartTimeMs 5000"
	for _, c := range []struct {
		name   string
		naming Naming
		rules  string
		want   []string
	}{
		{"empty file", Naming0, "", []string{sizeOfA, `kafka_log_Log_Value{name="Size",partition="1",topic="__b"} 20`, startTime}},
		{"no rules", Naming0, "rules: []", nil},
		{"include in any key order", Naming0, `whitelistObjectNames: ["kafka.l?g:topic=a,type=L*,*"]`, []string{sizeOfA}},
		{"include needs all keys", Naming0, `includeObjectNames: ["*:type=*"]`, []string{startTime}},
		{"exclude", Naming0, `blacklistObjectNames: ["kafka.log:*"]`, []string{startTime}},
		{"exclude attributes", Naming0, `excludeObjectNameAttributes: {"kafka.log:*": [Value]}`, []string{startTime}},
		{"include attributes", Naming0, `includeObjectNameAttributes: {"kafka.log:*": [Other]}`, []string{startTime}},
		{"first match wins", Naming0, `rules: [{pattern: 'topic=a', name: x}, {pattern: 'Size', name: y}]`, []string{"x 10", "y 20"}},
		{"references", Naming0, `rules: [{pattern: 'name=(\w+), topic=(?<t>a)()', name: '$1_$20', labels: {'$1': '\$${t}', empty: $3}}]`, []string{`Size_a0{Size="$a"} 10`}},
		{"lowercase", Naming0, "lowercaseOutputName: yes\nlowercaseOutputLabelNames: true\nrules: [{pattern: Start, name: 1A--B, labels: {C.d: E}}]", []string{`_1a_b{c_d="E"} 5000`}},
		{"text as label", Naming0, `rules: [{pattern: 'version: (.+)', name: v, value: 1, labels: {v: $1}}]`, []string{`v{v="3.9.1"} 1`}},
		{"factor and snake case", Naming0, `rules: [{pattern: '<>(start_time)_ms', name: $1, attrNameSnakeCase: true, valueFactor: 0.001}]`, []string{"start_time 5"}},
		{"cache hides the value", Naming0, `rules: [{pattern: 'Ms: (.*)', name: x, cache: true, labels: {v: $1}}]`, []string{`x{v="<cache>"} 5000`}},
		{"lookahead", Naming0, `rules: [{pattern: 'topic=(?!__)(\w+)', name: $1}]`, []string{"a 10"}},
		{"repeated key", Naming0, `rules: [{pattern: Start, name: x, name: y}]`, []string{"y 5000"}},
		{"0.x drops repeated series", Naming0, `rules: [{pattern: Size, name: x, type: COUNTER}]`, []string{"x 10"}},
		{"1.x labels repeated series", Naming1, `rules: [{pattern: Size, name: x, type: COUNTER}]`, []string{
			`x_total{_objectname="kafka.log<type=Log, name=Size, topic=a, partition=0><>Value"} 10`,
			`x_total{_objectname="kafka.log<type=Log, name=Size, topic=__b, partition=1><>Value"} 20`}},
		{"1.x strips suffixes", Naming1, `rules: [{pattern: Start, name: x_total_info, type: GAUGE}]`, []string{"x 5000"}},
		{"1.x infers counters", Naming1, "inferCounterTypeFromName: true\nrules: [{pattern: Start, name: x_total}]", []string{"x_total 5000"}},
	} {
		p := newPage(t, c.naming, c.rules)
		for range 2 { // the second scrape comes from the cache
			if got := scrape(p, someBeans); !slices.Equal(got, c.want) {
				t.Errorf("%s: scraped series = %q, want %q", c.name, got, c.want)
			}
		}
	}
}

func TestRulesThatReadTheValueFollowIt(t *testing.T) {
	p := newPage(t, Naming0, `rules: [{pattern: 'Value: 3', name: running, value: 1}, {pattern: '<>V.+(\d)', name: state, labels: {is: $1}}]`)
	for state, want := range []string{`state{is="0"} 0`, `state{is="1"} 1`, `state{is="2"} 2`, "running 1", `state{is="4"} 4`} {
		if got := scrape(p, func(p *Page) { p.Bean("k:type=State").Gauge(int64(state)) }); !slices.Equal(got, []string{want}) {
			t.Errorf("scraped series = %q, want %q", got, want)
		}
	}
}

func TestUnlistedBeansAreForgotten(t *testing.T) {
	p := newPage(t, Naming0, `rules: [{pattern: Size, name: x}, {pattern: Start}]`)
	scrape(p, someBeans)
	got := scrape(p, func(p *Page) { p.Bean("kafka.log:type=Log,name=Size", "topic", "__b", "partition", "1").Gauge(21) })
	if !slices.Equal(got, []string{"x 21"}) || len(p.beans) != 1 || len(p.families) != 1 {
		t.Errorf("got %q with %d beans in %d families", got, len(p.beans), len(p.families))
	}
}

func TestErrorsNameTheLine(t *testing.T) {
	for text, want := range map[string]string{
		"rules:\n- name: a\n  pattern: 'x(y'":     "line 3: invalid regular expression",
		"rules:\n- pattern: a\n  type: METER":     `line 3: unknown type "METER"`,
		"rules:\n- pattern: a\n- name: a":         "line 3: a rule with a name needs a pattern",
		"rules:\n- pattern: a\n  labels: {a: b}":  "line 2: a rule with labels or help needs a name",
		"rules:\n- pattern: a\n  labels: [a]":     "line 3: found seq instead of a mapping",
		"rules:\n- kafka.*":                       "line 2: a rule must be a mapping",
		"rules:\n  pattern: a":                    "line 2: found map instead of a list",
		"rules:\n- pattern: \"kafka.(\\w+)\"":     "line 2: found unknown escape character",
		"rules:\n\t- pattern: a":                  "line 2: ",
		"\nlowercaseOutputName: maybe":            "line 2: found str `maybe` instead of a bool",
		"includeObjectNames:\n- a:*\n- kafka.log": `line 3: invalid object name "kafka.log"`,
		"broker.id=1\nlog.dirs=/data":             "line 1: expected the options",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("parsing %q: error = %v, want the prefix %q", text, err, want)
		}
	}
	p := newPage(t, Naming0, "rules:\n- pattern: (Size)\n  name: a_$2")
	if w := p.config.Warnings; len(w) != 1 || !strings.HasPrefix(w[0], `line 2: "a_$2" refers to a group`) || len(scrape(p, someBeans)) > 0 {
		t.Errorf("warnings for a missing group: %q", w)
	}
}

func TestIgnoredOptionsCauseWarnings(t *testing.T) {
	for text, want := range map[string]string{
		"rule:\n- pattern: a":                      `line 1: unknown option "rule"`,
		"rules:\n- pattern: a\n  lables: {a: b}":   `line 3: unknown option "lables"`,
		"rules:\n- pattern: a\n  valueFactor: 0,1": `line 2: valueFactor "0,1" is not a number`,

		string(defaultRules): "",
		"{startDelaySeconds: 0, hostPort: 'a:1', ssl: false, username: a, password: b}": "",
		"shared: &gauge {type: GAUGE}\nrules:\n- {<<: *gauge, pattern: a, cache: true}": "",
	} {
		c, err := Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(c.Warnings, "\n"); got != want {
			t.Errorf("warnings on %q = %q, want %q", text, got, want)
		}
	}
}

func FuzzPage(f *testing.F) {
	f.Add(string(defaultRules), "a\"} 1\nforged{a=\"\xff\x00,b=c\\")
	f.Add(`rules: [{pattern: 'id=(.*)><', name: $1, help: $1, labels: {$1: $1}}]`, "x\ny")
	f.Add(`includeObjectNames: ['*:a="\*",*']`, "")
	f.Fuzz(func(t *testing.T, rules, clientID string) {
		c, err := Parse([]byte(rules))
		if err != nil || strings.Contains(rules, "alias") && rules != string(defaultRules) {
			return
		}
		lines := scrape(NewPage(c, Naming1, time.Now()), func(p *Page) {
			p.Bean("kafka.server:type=Produce", "client-id", clientID).Float("byte-rate", 1)
		})
		if len(lines) > 1 || len(lines) == 1 && !(sampleLine.MatchString(lines[0]) && utf8.ValidString(lines[0])) {
			t.Errorf("one attribute became %q", lines)
		}
	})
}

var sampleLine = regexp.MustCompile(`^[a-zA-Z_:][\w:]*(\{([a-zA-Z_]\w*="([^"\\\x00]|\\["n\\])+",?)+\})? \S+$`)
