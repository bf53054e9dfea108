package jmx

import (
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

// objectName is an MBean's name. Its keys keep their order, on which rules depend.
type objectName struct {
	domain string
	keys   []pair
}

type pair struct{ name, value string }

// parseObjectName splits domain:key=value,... A quoted value keeps its quotes.
func parseObjectName(s string) (n objectName) {
	n.domain, s, _ = strings.Cut(s, ":")
	n.keys = make([]pair, 0, strings.Count(s, ",")+1)
	for s != "" {
		end, quoted := 0, false
		for ; end < len(s) && (quoted || s[end] != ','); end++ {
			if s[end] == '"' {
				quoted = !quoted
			} else if quoted && s[end] == '\\' && end+1 < len(s) {
				end++
			}
		}
		key, value, _ := strings.Cut(s[:end], "=")
		n.keys = append(n.keys, pair{key, value})
		s = s[min(end+1, len(s)):]
	}
	return n
}

// subject returns the name as rules see it, domain<key=value, key=value><>,
// followed by suffixes.
func (n objectName) subject(suffixes ...string) string {
	b := append(append(make([]byte, 0, 256), n.domain...), '<')
	for i, key := range n.keys {
		if i > 0 {
			b = append(b, ", "...)
		}
		b = append(append(append(b, key.name...), '='), key.value...)
	}
	b = append(b, "><>"...)
	for _, suffix := range suffixes {
		b = append(b, suffix...)
	}
	return string(b)
}

// appendKeyValue appends a key's value, quoted where Kafka quotes it.
func appendKeyValue(b []byte, value string) []byte {
	if !strings.ContainsFunc(value, func(r rune) bool { return !isAlphanumeric(r) && !strings.ContainsRune("_-%. \t", r) }) {
		return append(b, value...)
	}
	b = append(b, '"')
	for _, c := range []byte(value) {
		switch c {
		case '\n':
			b = append(b, `\n`...)
		case '\\', '"', '*', '?':
			b = append(b, '\\', c)
		default:
			b = append(b, c)
		}
	}
	return append(b, '"')
}

func isAlphanumeric(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
}

// namePattern is a JMX ObjectName pattern. The domain and the values may contain
// the wildcards * and ?; a * in place of a key allows further keys.
type namePattern struct {
	domain   *regexp.Regexp
	keys     map[string]*regexp.Regexp
	moreKeys bool
}

func (p *namePattern) UnmarshalYAML(n *yaml.Node) error {
	text := n.Value
	if n.Kind == yaml.ScalarNode && text == "" {
		text = "*:*"
	}
	name := parseObjectName(text)
	valid := len(name.keys) > 0
	p.domain, p.keys = wildcard(name.domain), map[string]*regexp.Regexp{}
	for _, key := range name.keys {
		if key.name == "*" {
			p.moreKeys = true
			continue
		}
		valid = valid && key.name != "" && strings.Contains(text, key.name+"=")
		p.keys[key.name] = wildcard(key.value)
	}
	if !valid {
		return fmt.Errorf("line %d: invalid object name %q; expected a pattern such as kafka.server:type=ReplicaManager,*", n.Line, text)
	}
	return nil
}

func wildcard(pattern string) *regexp.Regexp {
	quoted := regexp.QuoteMeta(strings.ToValidUTF8(pattern, "?"))
	return regexp.MustCompile("^" + strings.NewReplacer(`\\`, `\\`, `\*`, ".*", `\?`, ".").Replace(quoted) + "$")
}

func (p namePattern) matches(n objectName) bool {
	if !p.domain.MatchString(n.domain) {
		return false
	}
	matched := 0
	for _, key := range n.keys {
		if value := p.keys[key.name]; value != nil && value.MatchString(key.value) {
			matched++
		}
	}
	return matched == len(p.keys) && (p.moreKeys || matched == len(n.keys))
}
