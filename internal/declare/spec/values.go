package spec

import (
	"cmp"
	"maps"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"barnabas/internal/config"
	"barnabas/internal/operation/topics"
	"barnabas/internal/operation/units"
)

// definitions has the properties that Barnabas knows. Another broker may know more, so this decides
// only how a value is read, never whether it is valid.
var definitions = sync.OnceValue(func() map[string]*config.Definition {
	byName := map[string]*config.Definition{}
	for _, d := range slices.Concat(config.BrokerDefinitions(), config.GroupDefinitions(), config.TopicDefinitions()) {
		byName[d.Name] = d
	}
	return byName
})

func definitionOf(key string) *config.Definition {
	return cmp.Or(definitions()[key], config.TeamDefinition(key))
}

var decimal = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[-+]?(\d[\d_]{0,40}(\.\d{0,40})?|\.\d{1,40})([eE][-+]?\d{1,3})?$`)
})

func parseNumber(text string) (*big.Rat, bool) {
	if !decimal().MatchString(text) {
		return nil, false
	}
	return new(big.Rat).SetString(strings.ReplaceAll(text, "_", ""))
}

// plainNumber writes a whole number with digits only, and returns any other text as it is. Helm
// and other tools that hold numbers as floats write 604800000 as 6.048e+08.
func plainNumber(text string) string {
	n, ok := parseNumber(text)
	if !ok || !n.IsInt() {
		return text
	}
	if n.Num().IsInt64() {
		return n.Num().String()
	}
	if rounded, _ := n.Float64(); rounded == math.MaxInt64 { // no float is exactly the largest long
		return strconv.FormatInt(math.MaxInt64, 10)
	}
	return strings.ReplaceAll(text, "_", "")
}

func isText(key string) bool {
	d := definitionOf(key)
	return d != nil && d.Type == config.TypeString
}

// isDouble reports whether brokers round the value of a property or a quota's limit to a double.
func isDouble(key string) bool {
	if d := definitionOf(key); d != nil {
		return d.Type == config.TypeDouble
	}
	return slices.Contains(slices.Collect(maps.Values(quotaNames)), key)
}

// Normalize returns the value of a property as Load reads it.
func Normalize(key, value string) string {
	value = strings.TrimSpace(value)
	if isText(key) {
		return value
	}
	return plainNumber(value)
}

// SameValue reports whether two texts are the same value of a property. A broker describes the
// parsed value, so 1 comes back as 1.0, and "compact, delete" without its blank.
func SameValue(key, a, b string) bool {
	if isText(key) {
		return strings.TrimSpace(a) == strings.TrimSpace(b)
	}
	return canonical(key, a) == canonical(key, b)
}

func canonical(key, value string) string {
	if isDouble(key) {
		digits := strings.TrimRight(strings.TrimSpace(value), "dDfF") // Java allows these suffixes
		if n, err := strconv.ParseFloat(digits, 64); err == nil {
			return strconv.FormatFloat(n, 'g', -1, 64)
		}
	}
	items := strings.Split(value, ",")
	for i, item := range items {
		item = strings.TrimSpace(item)
		if n, ok := parseNumber(item); ok {
			item = n.RatString()
		} else if strings.EqualFold(item, "true") || strings.EqualFold(item, "false") {
			item = strings.ToLower(item)
		}
		items[i] = item
	}
	if strings.HasSuffix(key, "cleanup.policy") {
		slices.Sort(items)
		items = slices.Compact(items)
	}
	return strings.Join(items, ",")
}

// IsThrottle reports whether a property belongs to whoever is moving replicas.
func IsThrottle(key string) bool { return strings.Contains(key, ".replication.throttled.") }

func isSecret(key string) bool {
	d := definitionOf(key)
	return (d != nil && d.Sensitive()) || strings.HasSuffix(key, ".password") || strings.HasSuffix(key, ".jaas.config")
}

// config reads the properties under the key config.
func (o *object) config() Config {
	properties := o.child("config")
	settings := Config{}
	for _, key := range properties.keys {
		switch {
		case IsThrottle(key):
			o.l.notef(properties.position(key), "%s is left to the commands that move replicas", key)
			continue
		case isSecret(key):
			properties.failf(key, "%s is a secret, which cannot be read back and compared; set it with barnabas configs", key)
			continue
		}

		// The definitions lack the broker's keys that begin with a listener.
		definition := cmp.Or(definitionOf(key), units.FindDefinition("brokers", key))
		value, ok := properties.withoutUnit(key, definition, Normalize(key, strings.Join(properties.texts(key), ",")))
		if !ok {
			continue
		}
		if config.IsFixedTopicDefault(key, value) { // it would never be read back, and so always differ
			o.l.notef(properties.position(key), "%s is left out, because %s is its default", key, value)
			continue
		}
		settings[key] = Setting{value, properties.position(key)}
	}
	return settings
}

// withoutUnit returns a value such as 7d as the number that brokers take, and any other value as it is.
// Plans compare that number, and judge by it whether a change can delete records.
func (o *object) withoutUnit(key string, d *config.Definition, text string) (value string, ok bool) {
	value, err := units.Convert(d, text)
	if err != nil {
		o.failf(key, "%s=%.40s %v", key, text, err)
		return "", false
	}

	if note := units.Note(key, text); value != text && note != "" {
		o.l.notef(o.position(key), "%s", note)
	}
	for _, warning := range topics.SuspectUnits(map[string]string{key: text}) {
		o.l.notef(o.position(key), "%s", strings.TrimSuffix(warning, "."))
	}
	return value, true
}
