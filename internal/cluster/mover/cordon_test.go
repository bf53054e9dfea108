package mover

import (
	"maps"
	"testing"
)

func TestCancelReturnsToTheOperatorsCordon(t *testing.T) {
	for _, earlier := range []string{"", "/a,/b", "*"} {
		for _, steps := range [][]bool{{false}, {true, false}, {true, true, false, false}, {true, false, true, false}} {
			m, broker := newModel(t, 0), BrokerResource(1)
			want := map[string]string{}
			if earlier != "" {
				want[CordonKey] = earlier
			}
			m.configs[broker] = maps.Clone(want)

			for _, on := range steps {
				if err := Cordon(t.Context(), m, 1, on); err != nil {
					t.Fatal(err)
				}
				got := m.configs[broker]
				if on && got[CordonKey] != "*" {
					t.Errorf("%q, steps %v: cordon during the removal = %q, want *", earlier, steps, got[CordonKey])
				}
				if !on && !maps.Equal(got, want) {
					t.Errorf("%q, steps %v: config after a cancellation = %v, want %v", earlier, steps, got, want)
				}
			}
		}
	}
}
