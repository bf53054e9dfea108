package membership

import "testing"

func TestACopyIsToldFromARebootAndARemount(t *testing.T) {
	for _, c := range []struct {
		name           string
		saved          savedSession
		bootID, volume string
		copied         bool
	}{
		{"block device", savedSession{origin: "a/1/2"}, "a", "", true},
		{"snapshot", savedSession{origin: "a/1/2", volume: "e/2"}, "a", "f/2", true},
		{"earlier release", savedSession{origin: "a/1/2"}, "a", "f/2", true},
		{"remount", savedSession{origin: "a/1/2", volume: "f/2"}, "a", "f/2", false},
		{"reboot", savedSession{origin: "a/1/2"}, "b", "", false},
		{"no boot id", savedSession{origin: "/1/2"}, "", "", false},
	} {
		if got := c.saved.wasCopied(c.bootID, c.volume); got != c.copied {
			t.Errorf("%s is taken for a copy: %t", c.name, got)
		}
	}
}
