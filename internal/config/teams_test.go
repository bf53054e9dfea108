package config

import (
	"maps"
	"strings"
	"testing"
)

func teamKeys(pairs string) map[string]string {
	keys := map[string]string{}
	for pair := range strings.SplitSeq(pairs, ";") {
		key, value, _ := strings.Cut(pair, "=")
		keys[key] = value
	}
	return keys
}

func nameOfTeam(t *Team) string {
	if t == nil {
		return "none"
	}
	return t.Name
}

func TestANameHasTheTeamOfItsPrefix(t *testing.T) {
	const two = "team.shop.prefixes=shop.,cart-;team.pay.prefixes=pay"
	for pairs, other := range map[string]string{two: "none", two + ";team.default.max.partitions=1": DefaultTeam} {
		c, err := check("").Config.With(nil, teamKeys(pairs))
		if err != nil {
			t.Fatal(err)
		}

		for topic, want := range map[string]string{
			"shop.": "shop", "shop.a": "shop", "cart-1": "shop", "dlq.shop.a": "shop", "pay": "pay", "payroll": "pay",
			"shop": other, "a": other, "z": other, "dlq.a": other, "dlq.dlq.shop.a": other, "_connect": other,
			"__consumer_offsets": "none", "_schemas": "none",
		} {
			if got := nameOfTeam(c.TeamOf(topic)); got != want {
				t.Errorf("team of topic %s = %s, want %s", topic, got, want)
			}
		}
		for group, want := range map[string]string{"shop.a": "shop", "dlq.shop.a": other, "_schemas": other} {
			if got := nameOfTeam(c.TeamOfGroup(group)); got != want {
				t.Errorf("team of group %s = %s, want %s", group, got, want)
			}
		}
	}
}

func TestInvalidTeamsAreRejected(t *testing.T) {
	base := check("").Config
	for pairs, want := range map[string]string{
		"team.a.prefixes=a.;team.a.min.replica=3":   "Unknown property team.a.min.replica",
		"team..prefixes=a.":                         "Unknown property",
		"team.a b.prefixes=a.":                      "A team's name",
		"team.a.min.replicas=3":                     "needs at least one prefix",
		"team.a.prefixes=":                          "needs at least one prefix",
		"team.default.prefixes=a.":                  "takes no prefixes",
		"team.a.prefixes=a*":                        "no *",
		"team.a.prefixes=_":                         "internal topics",
		"team.a.prefixes=d":                         "dead letters",
		"team.a.prefixes=dlq.a":                     "dead letters",
		"team.a.prefixes=a,z;team.b.prefixes=b,a.x": "'a.x' of team b overlaps with 'a' of team a",
		"team.a.prefixes=a;team.b.prefixes=a":       "overlaps",
		"team.a.prefixes=a;team.a.contact=x\ny":     "one line",
		"team.a.prefixes=a;team.a.min.replicas=0":   "at least 1",
	} {
		if _, err := base.With(nil, teamKeys(pairs)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error of %q = %v, want one with %q", pairs, err, want)
		}
	}

	const want = "only for the whole cluster"
	if _, err := base.With(teamKeys("team.a.prefixes=a."), nil); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error of a key for one broker = %v, want one with %q", err, want)
	}
	if err := check("team.a.prefixes=a.").Errors; !strings.Contains(err.Error(), want) {
		t.Errorf("error of a static key = %v, want one with %q", err, want)
	}
}

// A broker of 0.12.0 stores any key without checking it.
func TestAnInvalidStoredTeamCancelsNoOther(t *testing.T) {
	stored := teamKeys("team.a.prefixes=a.;team.a.min.replicas=3;team.a.typo=1;team.b.prefixes=a.b;team.b.contact=x;team.c.max.partitions=1")
	c, warnings := check("").Config.WithStored(nil, stored)
	if teams := c.Teams(); len(teams) != 1 || teams[0].Name != "a" || teams[0].MinReplicas != 3 {
		t.Errorf("teams = %+v, want only a, with 3 replicas", teams)
	}
	if len(warnings) != 4 {
		t.Errorf("warnings = %v, want 4", warnings)
	}
}

// A change is checked together with the stored keys, so one that is ignored must not be among them.
func TestAnInvalidStoredTeamBlocksNoLaterChange(t *testing.T) {
	const valid = "team.a.prefixes=a.;team.a.min.replicas=3;log.cleaner.threads=2"
	base := check("").Config
	for _, invalid := range []string{
		"team.b.contact=x",
		"team.b.contact=x;team.b.max.partitions=1",
		"team.b.prefixes=b*;team.b.contact=x",
		"team.default.prefixes=b.",
	} {
		kept, warnings := base.Stored(teamKeys(valid+";"+invalid), false)
		if want := teamKeys(valid); !maps.Equal(kept, want) {
			t.Errorf("keys beside %q = %v, want %v", invalid, kept, want)
		}
		if want := len(teamKeys(invalid)); len(warnings) != want {
			t.Errorf("warnings of %q = %v, want %d", invalid, warnings, want)
		}
	}
}

func TestAStoredPrefixThatOverlapsErasesNoTeam(t *testing.T) {
	stored := teamKeys("team.shop.prefixes=shop.;team.shop.min.replicas=3;team.a.prefixes=s")
	if kept, _ := check("").Config.Stored(stored, false); !maps.Equal(kept, stored) {
		t.Errorf("keys = %v, want %v", kept, stored)
	}
}
