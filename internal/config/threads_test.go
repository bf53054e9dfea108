package config

import "testing"

func TestAStepOfThreadsIsValidAgainstTheRunningOrTheConfiguredNumber(t *testing.T) {
	large := Machine{Cores: 64, MemoryLimit: 64 << 30} // which runs four of each
	for _, key := range []string{"num.replica.fetchers", "log.cleaner.threads"} {
		layer := func(value string) map[string]string {
			if value == "" {
				return nil
			}
			return map[string]string{key: value}
		}
		for _, c := range []struct {
			from, to string // "" is not set
			accepted bool
		}{
			{"", "1", true}, {"", "2", true}, {"", "8", true}, {"", "9", false}, {"", "0", false},
			{"8", "", true}, {"16", "", false}, {"1", "", true}, {"1", "4", false},
		} {
			b, err := mustBroker(t, nil).With(nil, layer(c.from))
			if err != nil {
				t.Fatal(err)
			}
			_, err = b.Alter(nil, layer(c.to), large)
			if accepted := err == nil; accepted != c.accepted {
				t.Errorf("%s from %q to %q: accepted = %t (%v), want %t", key, c.from, c.to, accepted, err, c.accepted)
			}
		}
	}
}
