package backup

import "testing"

func TestEveryBrokersDefaultDecidesOnAnOverride(t *testing.T) {
	const key = "retention.ms"
	for name, c := range map[string]struct {
		brokers     []string
		silent      int
		sameCluster bool
		want        string
	}{
		"all as the original":        {[]string{"90", "90"}, 0, false, ""},
		"another broker keeps less":  {[]string{"90", "7"}, 0, false, "90"},
		"another broker keeps more":  {[]string{"90", "100"}, 0, false, "90"},
		"a broker is silent":         {[]string{"90"}, 1, false, "90"},
		"raised on all":              {[]string{"100", "-1"}, 0, true, ""},
		"raised, and lowered on one": {[]string{"100", "7"}, 0, true, "100"},
		"raised, and one is silent":  {[]string{"-1", "100"}, 1, true, "-1"},
		"lowered, and one is silent": {[]string{"7"}, 1, true, "90"},
	} {
		here := brokerDefaults{silent: c.silent}
		for _, value := range c.brokers {
			here.responses = append(here.responses, map[string]string{key: value})
		}

		if got := differingDefaults(map[string]string{key: "90"}, here, c.sameCluster)[key]; got != c.want {
			t.Errorf("%s: override = %q, want %q", name, got, c.want)
		}
	}
}
