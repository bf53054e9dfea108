package znode

import (
	"encoding/json"
	"fmt"
)

// FeatureLevelsPath holds the feature levels that an operator has set. It is Barnabas's
// own: a feature in /feature would make Kafka's brokers exit.
const FeatureLevelsPath = "/barnabas_features"

// EncodeFeatureLevels returns a JSON object of levels by feature name.
func EncodeFeatureLevels(levels map[string]int16) []byte {
	data, _ := json.Marshal(levels) // cannot fail for this type
	return data
}

// DecodeFeatureLevels reads what EncodeFeatureLevels wrote.
func DecodeFeatureLevels(data []byte) (map[string]int16, error) {
	var levels map[string]int16
	if err := json.Unmarshal(data, &levels); err != nil {
		return nil, fmt.Errorf("%s: %w", FeatureLevelsPath, err)
	}
	return levels, nil
}
