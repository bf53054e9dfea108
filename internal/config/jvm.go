package config

import (
	"maps"
	"os"
	"strings"
	"unicode"
)

// jvmVariables reach the JVM's command line through Kafka's scripts, in this
// order. A later option overrides an earlier one.
var jvmVariables = []string{"JAVA_TOOL_OPTIONS", "KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_JMX_OPTS", "KAFKA_OPTS", "EXTRA_ARGS"}

// JVMOptions are the system properties and agents that an installation passes
// to Kafka's JVM. The zero value has none.
type JVMOptions struct {
	properties map[string]string
	agents     []string
}

// JVMOptionsFromEnv reads KAFKA_OPTS and the other variables that Kafka's
// scripts pass to the JVM.
func JVMOptionsFromEnv() JVMOptions {
	var lines []string
	for _, name := range jvmVariables {
		lines = append(lines, os.Getenv(name))
	}
	if port := os.Getenv("JMX_PORT"); port != "" {
		lines = append(lines, "-Dcom.sun.management.jmxremote.port="+port)
	}
	return ParseJVMOptions(lines...)
}

// ParseJVMOptions extracts -Dname=value and -javaagent: from command lines.
func ParseJVMOptions(lines ...string) JVMOptions {
	o := JVMOptions{properties: map[string]string{}}
	for _, line := range lines {
		for _, word := range splitWords(line) {
			if property, ok := strings.CutPrefix(word, "-D"); ok {
				name, text, _ := strings.Cut(property, "=")
				o.properties[name] = text
			} else if agent, ok := strings.CutPrefix(word, "-javaagent:"); ok {
				o.agents = append(o.agents, agent)
			}
		}
	}
	return o
}

// splitWords splits at whitespace outside quotes. Quotes around the whole line,
// which env files and Compose lists pass on literally, do not join words.
func splitWords(line string) []string {
	line = trim(line)
	for _, q := range []string{`"`, "'"} {
		if strings.HasPrefix(line, q) && strings.HasSuffix(line, q) && strings.Count(line, q) == 2 {
			line = strings.Trim(line, q)
		}
	}
	var words []string
	var word strings.Builder
	var quote rune
	for i, r := range line {
		switch {
		case quote != 0 && r == quote:
			quote = 0
		case quote == 0 && (r == '"' || r == '\'') && strings.ContainsRune(line[i+1:], r):
			quote = r
		case quote == 0 && unicode.IsSpace(r):
			words = append(words, word.String())
			word.Reset()
		default:
			word.WriteRune(r)
		}
	}
	return append(words, word.String())
}

// Property returns a system property, or "" if it is not set.
func (o JVMOptions) Property(name string) string { return o.properties[name] }

// Lookup returns a system property and whether it is set, which it may be to "".
func (o JVMOptions) Lookup(name string) (string, bool) {
	text, set := o.properties[name]
	return text, set
}

// Agents returns the text after each -javaagent:, which is JAR or JAR=ARGUMENTS.
func (o JVMOptions) Agents() []string { return o.agents }

// JVM returns the options that [Load] found in the environment. A snapshot from
// [NewBroker] has none.
func (b *Broker) JVM() JVMOptions { return b.jvm }

// WithJVM returns a snapshot with other JVM options.
func (b *Broker) WithJVM(o JVMOptions) *Broker {
	c := *b
	c.jvm = o
	return &c
}

// WithProperty returns a copy with one more system property.
func (o JVMOptions) WithProperty(name, text string) JVMOptions {
	all := map[string]string{}
	maps.Copy(all, o.properties)
	all[name], o.properties = text, all
	return o
}
