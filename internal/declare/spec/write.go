package spec

import (
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"barnabas/internal/config"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.yaml.in/yaml/v3"
)

// document is a file as Write and its JSON form have it.
type document struct {
	Cluster *clusterEntry    `yaml:"cluster,omitempty" json:"cluster,omitempty"`
	Teams   []teamEntry      `yaml:"teams,omitempty" json:"teams,omitempty"`
	Topics  []topicEntry     `yaml:"topics" json:"topics"`
	Groups  []topicEntry     `yaml:"groups,omitempty" json:"groups,omitempty"`
	Users   []userEntry      `yaml:"users,omitempty" json:"users,omitempty"`
	ACLs    []aclEntry       `yaml:"acls,omitempty" json:"acls,omitempty"`
	Quotas  []map[string]any `yaml:"quotas,omitempty" json:"quotas,omitempty"`
	Schemas []schemaEntry    `yaml:"schemas,omitempty" json:"schemas,omitempty"`
}

type clusterEntry struct {
	Config        map[string]any `yaml:"config,omitempty" json:"config,omitempty"`
	registryEntry `yaml:",inline"`
}

// registryEntry has the settings of a subject or of the registry.
type registryEntry struct {
	Compatibility string `yaml:"compatibility,omitempty" json:"compatibility,omitempty"`
	Policy        string `yaml:"compatibilityPolicy,omitempty" json:"compatibilityPolicy,omitempty"`
	Mode          string `yaml:"mode,omitempty" json:"mode,omitempty"`
}

type teamEntry struct {
	Name     string         `yaml:"name" json:"name"`
	Prefixes []string       `yaml:"prefixes,omitempty,flow" json:"prefixes,omitempty"`
	Contact  string         `yaml:"contact,omitempty" json:"contact,omitempty"`
	Limits   map[string]any `yaml:"limits,omitempty" json:"limits,omitempty"`
}

type topicEntry struct {
	Name       freeText       `yaml:"name" json:"name"`
	Partitions int            `yaml:"partitions,omitempty" json:"partitions,omitempty"`
	Factor     int            `yaml:"replicationFactor,omitempty" json:"replicationFactor,omitempty"`
	Counts     []int          `yaml:"replicaCounts,omitempty,flow" json:"replicaCounts,omitempty"`
	Config     map[string]any `yaml:"config,omitempty" json:"config,omitempty"`
}

type userEntry struct {
	Name       freeText `yaml:"name" json:"name"`
	Mechanisms []string `yaml:"mechanisms,flow" json:"mechanisms"`
}

type aclEntry struct {
	Principal  string        `yaml:"principal" json:"principal"`
	Resource   resourceEntry `yaml:"resource,flow" json:"resource"`
	Operations []string      `yaml:"operations,flow" json:"operations"`
	Host       string        `yaml:"host,omitempty" json:"host,omitempty"`
	Type       string        `yaml:"type,omitempty" json:"type,omitempty"`
}

type resourceEntry struct {
	Type    string   `yaml:"type" json:"type"`
	Name    freeText `yaml:"name" json:"name"`
	Pattern string   `yaml:"patternType,omitempty" json:"patternType,omitempty"`
}

type schemaEntry struct {
	Subject       freeText `yaml:"subject" json:"subject"`
	registryEntry `yaml:",inline"`
	Type          string           `yaml:"type,omitempty" json:"type,omitempty"`
	Unchecked     bool             `yaml:"unchecked,omitempty" json:"unchecked,omitempty"`
	References    []referenceEntry `yaml:"references,omitempty" json:"references,omitempty"`
	Schema        freeText         `yaml:"schema,omitempty" json:"schema,omitempty"`
}

type referenceEntry struct {
	Name    string `yaml:"name" json:"name"`
	Subject string `yaml:"subject" json:"subject"`
	Version int    `yaml:"version,omitempty" json:"version,omitempty"`
}

// freeText is a string that may have any character.
type freeText string

// MarshalYAML quotes a text that begins with white space, for which the encoder may write a block
// that cannot be read back.
func (t freeText) MarshalYAML() (any, error) {
	if strings.IndexFunc(string(t), unicode.IsSpace) == 0 {
		return &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: string(t)}, nil
	}
	return string(t), nil
}

// Write prints a Spec as a YAML file, without passwords.
func Write(w io.Writer, s *Spec) error {
	encoder := yaml.NewEncoder(w)
	encoder.SetIndent(2)
	if err := encoder.Encode(Document(s)); err != nil {
		return err
	}
	return encoder.Close()
}

// Document returns what Write prints, for a JSON encoder. Load reads that form too.
func Document(s *Spec) any {
	settings := registryEntries(s)
	teams, defaults := teamEntries(s.Defaults)
	cluster := clusterEntry{Config: configEntries(defaults), registryEntry: settings[""]}
	delete(settings, "")

	d := document{Teams: teams, Topics: []topicEntry{}, ACLs: aclEntries(s.ACLs), Schemas: schemaEntries(s.Schemas, settings)}
	if len(cluster.Config) > 0 || cluster.registryEntry != (registryEntry{}) {
		d.Cluster = &cluster
	}
	for _, t := range s.Topics {
		entry := topicEntry{Name: freeText(t.Name), Partitions: t.Partitions, Counts: t.ReplicaCounts, Config: configEntries(t.Config)}
		if t.ReplicaCounts == nil {
			entry.Factor = t.Factor
		}
		d.Topics = append(d.Topics, entry)
	}
	for _, g := range s.Groups {
		d.Groups = append(d.Groups, topicEntry{Name: freeText(g.Name), Config: configEntries(g.Config)})
	}
	for _, u := range s.Users {
		d.Users = append(d.Users, userEntry{freeText(u.Name), append([]string{}, u.Mechanisms...)})
	}
	for _, q := range s.Quotas {
		d.Quotas = append(d.Quotas, quotaEntry(q))
	}
	return d
}

// typed spares a number or a boolean its quotes, unless a tool that holds numbers as floats would round it.
func typed(value string) any {
	const exact = 1 << 53
	n, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err == nil && strconv.FormatInt(n, 10) == value && -exact < n && n < exact:
		return n
	case value == "true" || value == "false":
		return value == "true"
	}
	return value
}

func configEntries(c Config) map[string]any {
	entries := map[string]any{}
	for key, setting := range c {
		entries[key] = typed(setting.Value)
	}
	return entries
}

// teamEntries returns the teams among a cluster's defaults, and the other defaults.
func teamEntries(defaults Config) (entries []teamEntry, others Config) {
	others = Config{}
	for _, key := range slices.Sorted(maps.Keys(defaults)) {
		name, property := config.SplitTeamKey(key)
		if name == "" {
			others[key] = defaults[key]
			continue
		}
		if len(entries) == 0 || entries[len(entries)-1].Name != name {
			entries = append(entries, teamEntry{Name: name, Limits: map[string]any{}})
		}

		switch entry, value := &entries[len(entries)-1], defaults[key].Value; property {
		case "prefixes":
			entry.Prefixes = strings.Fields(strings.ReplaceAll(value, ",", " "))
		case "contact":
			entry.Contact = value
		default:
			entry.Limits[property] = typed(value)
		}
	}
	return entries, others
}

func quotaEntry(q Quota) map[string]any {
	entry := map[string]any{"user": q.Entity.User, "clientId": q.Entity.ClientID, "ip": q.Entity.IP}
	maps.DeleteFunc(entry, func(_ string, name any) bool { return name == "" })
	for key, name := range quotaNames {
		if limit, found := q.Limits[name]; found {
			entry[key] = typed(limit.Value)
		}
	}
	return entry
}

// aclEntries joins the bindings that differ only in their operation.
func aclEntries(acls []ACL) (entries []aclEntry) {
	index := map[Binding]int{}
	for _, acl := range acls {
		rule := acl.Binding
		rule.Operation = kmsg.ACLOperationUnknown
		if _, found := index[rule]; !found {
			index[rule] = len(entries)
			entries = append(entries, ruleEntry(rule))
		}
		entry := &entries[index[rule]]
		entry.Operations = append(entry.Operations, word(acl.Operation))
	}
	return entries
}

func ruleEntry(b Binding) aclEntry {
	entry := aclEntry{Principal: b.Principal, Resource: resourceEntry{Type: word(b.Resource), Name: freeText(b.Name)}}
	if b.Pattern != kmsg.ACLResourcePatternTypeLiteral {
		entry.Resource.Pattern = word(b.Pattern)
	}
	if b.Host != anyHost {
		entry.Host = b.Host
	}
	if b.Permission != kmsg.ACLPermissionTypeAllow {
		entry.Type = word(b.Permission)
	}
	return entry
}

// registryEntries returns the settings by subject. Those of the registry are under "".
func registryEntries(s *Spec) map[string]registryEntry {
	entries := map[string]registryEntry{}
	for _, level := range s.Levels {
		entries[level.Subject] = registryEntry{Compatibility: level.Level}
	}

	for _, setting := range s.RegistrySettings {
		entry := entries[setting.Subject]
		if setting.Key == PolicyKey {
			entry.Policy = setting.Value
		} else {
			entry.Mode = setting.Value
		}
		entries[setting.Subject] = entry
	}
	return entries
}

// schemaEntries puts a subject's settings on its first version, and takes them out of settings.
func schemaEntries(versions []*Schema, settings map[string]registryEntry) (entries []schemaEntry) {
	for _, version := range versions {
		entry := schemaEntry{
			Subject:       freeText(version.Subject),
			registryEntry: settings[version.Subject],
			Type:          string(version.Format),
			Unchecked:     version.Unchecked,
			Schema:        freeText(version.Text),
		}
		delete(settings, version.Subject)
		for _, r := range version.References {
			entry.References = append(entry.References, referenceEntry{r.Name, r.Subject, r.Version})
		}
		entries = append(entries, entry)
	}
	for _, subject := range slices.Sorted(maps.Keys(settings)) {
		entries = append(entries, schemaEntry{Subject: freeText(subject), registryEntry: settings[subject]})
	}
	return entries
}
