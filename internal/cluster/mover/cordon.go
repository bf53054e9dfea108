package mover

import (
	"context"
	"net/url"
	"strings"

	"barnabas/internal/config"
)

// earlierCordonPrefix begins a key of a broker that Cordon has cordoned as a whole. The rest of the key
// is the list of directories that were cordoned before, since brokers hide the values of unknown keys.
// The list may be empty. A cordon without such a key is the operator's.
const earlierCordonPrefix = config.ThrottleMarkerPrefix + CordonKey + "."

// Cordon cordons all log directories of a broker, or returns to the cordon that it had before.
// Both can be repeated.
func Cordon(ctx context.Context, b Backend, broker int32, on bool) error {
	r := BrokerResource(broker)
	configs, err := b.Configs(ctx, []Resource{r}, nil)
	if err != nil {
		return err
	}
	current, set := configs[r][CordonKey]

	earlier := ""
	changes := map[string]string{}
	for key := range configs[r] {
		if escaped, ok := strings.CutPrefix(key, earlierCordonPrefix); ok {
			earlier, _ = url.QueryUnescape(escaped) // a malformed one counts as none
			changes[key] = ""
		}
	}

	ours := len(changes) > 0

	switch hidden := set && current == ""; {
	case on && current == "*":
		return nil
	case on:
		changes[CordonKey] = "*"
		changes[earlierCordonPrefix+url.QueryEscape(current)] = "true"
	case !ours:
		return nil
	case current == "*":
		changes[CordonKey] = earlier
	case hidden:
		changes[CordonKey] = ""
	}
	return b.SetConfig(ctx, r, changes)
}
