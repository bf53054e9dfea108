package jmx

import (
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

//go:embed default.yml
var defaultRules []byte

// Config is a parsed rule file.
type Config struct {
	// HTTPServer is the file's httpServer section; zero if it has none.
	HTTPServer yaml.Node
	// Warnings name the parts of the file that have no effect, with their lines.
	Warnings []string
	// Misplaced is set if an unknown option looks like the httpServer section, or a
	// part of it, under a wrong name or indentation.
	Misplaced error

	file configFile
}

// jvmOptions concern only the exporter's connection to a JVM, or the JVM's own MBeans.
var jvmOptions = []string{"startDelaySeconds", "hostPort", "jmxUrl", "username", "password", "ssl", "excludeJvmMetrics", "autoExcludeObjectNameAttributes"}

// configFile has the options that affect the output. The exporter ignores
// unknown ones, so they are no error.
type configFile struct {
	LowercaseNames    bool            `yaml:"lowercaseOutputName"`
	LowercaseLabels   bool            `yaml:"lowercaseOutputLabelNames"`
	InferCounters     bool            `yaml:"inferCounterTypeFromName"`
	Include           []namePattern   `yaml:"includeObjectNames"`
	Exclude           []namePattern   `yaml:"excludeObjectNames"`
	Whitelist         []namePattern   `yaml:"whitelistObjectNames"`
	Blacklist         []namePattern   `yaml:"blacklistObjectNames"`
	IncludeAttributes attributeFilter `yaml:"includeObjectNameAttributes"`
	ExcludeAttributes attributeFilter `yaml:"excludeObjectNameAttributes"`
	Rules             []rule          `yaml:"rules"`
	HTTPServer        yaml.Node       `yaml:"httpServer"`
	Customizers       yaml.Node       `yaml:"metricCustomizers"`
	OpenTelemetry     yaml.Node       `yaml:"openTelemetry"`
	Kind              yaml.Node       `yaml:"kind"`

	Unknown map[string]yaml.Node `yaml:",inline"`
}

// Default returns the built-in rules.
func Default() (*Config, error) { return Parse(defaultRules) }

// Parse reads a rule file. An error names the line.
func Parse(data []byte) (*Config, error) {
	var root yaml.Node
	if err := yaml.Unmarshal(data, &root); err != nil {
		return nil, yamlError(err)
	}
	dropRepeatedKeys(&root)

	var f configFile
	if len(root.Content) > 0 {
		if top := root.Content[0]; top.Kind != yaml.MappingNode && top.Tag != "!!null" {
			return nil, fmt.Errorf("line %d: expected the options of a JMX exporter configuration, such as rules", top.Line)
		}
		if err := root.Decode(&f); err != nil {
			return nil, yamlError(err)
		}
	}

	if f.Include == nil {
		f.Include = f.Whitelist
	}
	if f.Exclude == nil {
		f.Exclude = f.Blacklist
	}
	if f.Rules == nil {
		f.Rules = []rule{{kind: untyped, factor: 1}}
	}

	c := &Config{HTTPServer: f.HTTPServer, file: f}
	if f.Kind.Value == "ConfigMap" {
		clear(f.Unknown) // one warning below covers them all
	}
	for _, name := range jvmOptions {
		delete(f.Unknown, name)
	}
	for _, top := range root.Content {
		c.reportUnknown(entries(top, f.Unknown))
	}

	for i := range f.Rules {
		c.reportUnknown(f.Rules[i].unknown)
		if err := f.Rules[i].badFactor; err != nil {
			c.Warnings = append(c.Warnings, err.Error())
		}
		if err := f.Rules[i].broken; err != nil {
			c.Warnings = append(c.Warnings, err.Error()+"; attributes that match this rule are dropped")
		}
	}

	if f.Kind.Value == "ConfigMap" {
		c.Warnings = append(c.Warnings, fmt.Sprintf("line %d: this is a Kubernetes ConfigMap; use the rule file that its data holds", f.Kind.Line))
	}
	if !f.Customizers.IsZero() {
		c.Warnings = append(c.Warnings, fmt.Sprintf("line %d: metricCustomizers is not supported", f.Customizers.Line))
	}
	if !f.OpenTelemetry.IsZero() {
		c.Warnings = append(c.Warnings, fmt.Sprintf("line %d: openTelemetry is not supported", f.OpenTelemetry.Line))
	}
	return c, nil
}

// entry is a key and its value in a mapping.
type entry struct{ key, value *yaml.Node }

// entries returns those of a mapping's entries that have one of the keys.
func entries(mapping *yaml.Node, keys map[string]yaml.Node) (found []entry) {
	for pair := range slices.Chunk(mapping.Content, 2) {
		if _, ok := keys[pair[0].Value]; ok {
			found = append(found, entry{pair[0], pair[1]})
		}
	}
	return found
}

func (c *Config) reportUnknown(options []entry) {
	restricts := func(n *yaml.Node) bool { return n.Value == "authentication" || n.Value == "ssl" }
	for _, o := range options {
		if o.value.Anchor != "" { // it takes effect through its aliases
			continue
		}
		warning := fmt.Sprintf("line %d: unknown option %q", o.key.Line, o.key.Value)
		c.Warnings = append(c.Warnings, warning)
		if restricts(o.key) || o.value.Kind == yaml.MappingNode && slices.ContainsFunc(o.value.Content, restricts) {
			c.Misplaced = errors.New(warning + "; authentication and ssl belong in a top-level httpServer section")
		}
	}
}

// yamlError puts an error of the YAML library in the form "line N: cause".
func yamlError(err error) error {
	text := strings.TrimPrefix(err.Error(), "yaml: ")
	if mismatch, ok := errors.AsType[*yaml.TypeError](err); ok {
		text = strings.NewReplacer("cannot unmarshal !!", "found ", " into []jmx.rule", " instead of a list", " into []jmx.namePattern", " instead of a list",
			" into []string", " instead of a list", " into map[string]string", " instead of a mapping", " into ", " instead of a ").Replace(mismatch.Errors[0])
	}
	return errors.New(text)
}

// dropRepeatedKeys keeps the last value of a repeated key, as the exporter's
// YAML parser does.
func dropRepeatedKeys(n *yaml.Node) {
	if n.Kind == yaml.MappingNode {
		seen := map[string]bool{}
		for i := len(n.Content) - 2; i >= 0; i -= 2 {
			key := n.Content[i].Value
			if seen[key] {
				n.Content = slices.Delete(n.Content, i, i+2)
			}
			seen[key] = true
		}
	}
	for _, child := range n.Content {
		dropRepeatedKeys(child)
	}
}

// selects reports whether an attribute passes the include and exclude lists.
func (f *configFile) selects(name objectName, attribute string) bool {
	matches := func(p namePattern) bool { return p.matches(name) }
	if f.Include != nil && !slices.ContainsFunc(f.Include, matches) || slices.ContainsFunc(f.Exclude, matches) {
		return false
	}
	_, excluded := f.ExcludeAttributes.lists(name, attribute)
	restricted, included := f.IncludeAttributes.lists(name, attribute)
	return !excluded && (included || !restricted)
}

// attributeFilter lists attributes by the MBeans that have them.
type attributeFilter []attributeList

type attributeList struct {
	beans      namePattern
	attributes []string
}

func (f *attributeFilter) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: expected a mapping from object names to lists of attributes", n.Line)
	}
	for entry := range slices.Chunk(n.Content, 2) {
		var l attributeList
		if err := errors.Join(l.beans.UnmarshalYAML(entry[0]), entry[1].Decode(&l.attributes)); err != nil {
			return err
		}
		*f = append(*f, l)
	}
	return nil
}

func (f attributeFilter) lists(name objectName, attribute string) (hasBean, hasAttribute bool) {
	for _, l := range f {
		if l.beans.matches(name) {
			hasBean, hasAttribute = true, hasAttribute || slices.Contains(l.attributes, attribute)
		}
	}
	return hasBean, hasAttribute
}
