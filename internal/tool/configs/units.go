package configs

import (
	"maps"

	"barnabas/internal/operation/units"
	"barnabas/internal/tool/cli"
)

// ConvertUnits returns the configs of a kind of entity with values such as 7d and 10GiB as the numbers
// that their keys take. All other values stay as they are, as do all under the name of Kafka's script.
func ConvertUnits(c *cli.Call, kind string, typed map[string]string) (map[string]string, error) {
	values := maps.Clone(typed)
	if c.Script {
		return values, nil
	}

	for _, key := range cli.SortedKeys(typed) {
		text := typed[key]
		value, err := units.Convert(units.FindDefinition(kind, key), text)
		if err != nil {
			return nil, cli.Terse("%s=%s %v.", key, text, err)
		}
		values[key] = value

		if note := units.Note(key, text); value != text && note != "" {
			c.Notef("%s.", note)
		}
	}
	return values, nil
}
