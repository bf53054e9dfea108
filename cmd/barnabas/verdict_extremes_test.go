//go:build soak

package main

import (
	"testing"

	"barnabas/internal/config"
)

func TestCheckConfigAgreesWithStartOnExtremeValues(t *testing.T) {
	compareEveryProperty(t, func(d *config.Definition) []string {
		switch d.Type {
		case config.TypeInt, config.TypeShort, config.TypeDouble:
			return []string{"*[", "-1", "0", "2147483647"}
		case config.TypeLong:
			return []string{"*[", "-1", "0", "9223372036854775807"}
		case config.TypeBoolean:
			return []string{"*[", "true", "false"}
		}
		return []string{"*[", ",", "-1", "/dev/null/x"}
	})
}
