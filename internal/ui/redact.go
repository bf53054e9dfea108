package ui

import (
	"bytes"
	"encoding/json"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"barnabas/internal/config"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

const (
	redacted    = "[redacted]"
	secretWords = `passw|passphrase|pwd|secret|token|credential|jaas|scram|hmac|(private|api|access|stored|server|keystore)[-_. ]?key`
)

// Outside Kafka's own znodes, secrets can only be recognized by their look.
var (
	secretName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)` + secretWords) })
	secretText = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(` + secretWords + `)[\w.-]*\\?["']?\s*[=:>]|PRIVATE KEY|://[^/\s:]*:[^/\s]+@`)
	})
)

// below matches at any depth, because an ensemble may hold clusters under several chroots.
func below(node, root string) bool { return strings.Contains(node+"/", root+"/") }

// hidesChildren reports whether the children's names are delegation token ids.
func hidesChildren(node string) bool { return below(node, znode.DelegationTokens) }

// redactID hides the password hash of a digest id.
func redactID(id jute.ID) string {
	if id.Scheme == "digest" {
		return "digest:" + id.ID[:strings.IndexByte(id.ID, ':')+1] + redacted
	}
	return id.Scheme + ":" + id.ID
}

// redactData returns a znode's data without secrets. Where Kafka stores
// credentials, it keeps only the values that are known to be harmless.
func redactData(node string, data []byte) (safe []byte, changed bool) {
	if hidesChildren(node) || below(node, znode.DelegationTokenChanges) {
		return []byte(redacted), true
	}
	if len(data) == 0 {
		return data, false
	}
	r := redactor{strict: below(node, znode.ConfigPath(znode.UserEntity)) || below(node, znode.ConfigPath(znode.BrokerEntity))}
	var value any
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if !json.Valid(data) || decoder.Decode(&value) != nil {
		value = string(data)
	}
	if _, object := value.(map[string]any); !object && (r.strict || secretName().MatchString(path.Base(node))) {
		return []byte(redacted), true
	}
	if value = r.clean(value); !r.changed {
		return data, false
	}
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	if value == redacted || encoder.Encode(value) != nil {
		return []byte(redacted), true
	}
	return bytes.TrimSpace(out.Bytes()), true
}

type redactor struct{ strict, changed bool }

func (r *redactor) clean(value any) any {
	switch v := value.(type) {
	case map[string]any:
		for key, child := range v {
			if r.strict && !harmlessConfig(key, child) || !r.strict && secretName().MatchString(key) {
				v[key], r.changed = redacted, true
			} else {
				v[key] = r.clean(child)
			}
		}
	case []any:
		for i := range v {
			v[i] = r.clean(v[i])
		}
	case string:
		if secretText().MatchString(v) {
			r.changed = true
			return redacted
		}
	}
	return value
}

func harmlessConfig(key string, value any) bool {
	switch key {
	case "config":
		_, object := value.(map[string]any)
		return object
	case "version", "producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate",
		"leader.replication.throttled.rate", "follower.replication.throttled.rate":
		return true
	}
	if scoped, ok := strings.CutPrefix(key, "listener.name."); ok {
		_, key, _ = strings.Cut(scoped, ".")
	}
	return config.TeamDefinition(key) != nil ||
		slices.ContainsFunc(config.BrokerDefinitions(), func(d *config.Definition) bool { return d.Name == key && !d.Sensitive() })
}
