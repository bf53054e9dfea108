package plan

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/config"
)

// Other servers of Kafka's protocol have topic configs of their own, and spell some values differently.

// never is a time in milliseconds that does not pass.
var never = strconv.FormatInt(math.MaxInt64, 10)

// unsignedMinusOne is how Redpanda has printed an unlimited retention.
const unsignedMinusOne = "18446744073709551615"

// spellings has Kafka's value for each lowercased value that means the same, by key.
var spellings = map[string]map[string]string{
	"cleanup.policy": {"delete": "delete", "compact": "compact", "deleteorcompact": "compact,delete"},
	"message.timestamp.type": {
		"createtime": "CreateTime", "create": "CreateTime",
		"logappendtime": "LogAppendTime", "logappend": "LogAppendTime", "appendtime": "LogAppendTime",
	},
	"compression.type":    {"none": "uncompressed"},
	"retention.ms":        {unsignedMinusOne: "-1"},
	"retention.bytes":     {unsignedMinusOne: "-1"},
	"delete.retention.ms": {"-1": never}, // Redpanda then keeps tombstones
	"segment.ms":          {"-1": never},
}

var kafkaTopicKeys = func() map[string]bool {
	keys := map[string]bool{}
	for _, d := range config.TopicDefinitions() {
		keys[d.Name] = !config.IsSchemaKey(d.Name)
	}
	return keys
}()

// IsForeignConfig reports whether Kafka has no topic config of that name.
func IsForeignConfig(key string) bool { return !kafkaTopicKeys[key] }

// TranslateConfigs returns a source topic's configs in Kafka's terms. It drops the keys that Kafka lacks,
// respells values, and fills in a missing retention or cleanup.policy. notes describes each change, except for
// an added retention.bytes=-1.
func TranslateConfigs(source map[string]string) (configs map[string]string, notes []string) {
	configs = map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(source)) {
		value := source[key]
		if IsForeignConfig(key) {
			notes = append(notes, key+" is not copied, since Kafka has no such config")
			continue
		}
		configs[key] = value
		if same, known := spellings[key][strings.ToLower(value)]; known && same != value {
			configs[key] = same
			notes = append(notes, fmt.Sprintf("%s=%s is copied as %s", key, value, same))
		}
	}
	// This cluster's defaults might delete what the source keeps.
	if _, known := configs["retention.ms"]; !known {
		configs["retention.ms"] = "-1"
		notes = append(notes, "the source does not describe retention.ms, so it is -1")
	}
	if _, known := configs["retention.bytes"]; !known {
		configs["retention.bytes"] = "-1"
	}
	if _, known := configs["cleanup.policy"]; !known {
		configs["cleanup.policy"] = "delete"
		notes = append(notes, "the source does not describe cleanup.policy, so it is delete")
	}
	return configs, notes
}
