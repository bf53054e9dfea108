package listeners

import (
	"context"
	"net/netip"
	"strings"
	"testing"
)

// zone maps a name or an address to space-separated results.
type zone map[string]string

func (z zone) LookupNetIP(_ context.Context, _, host string) (all []netip.Addr, _ error) {
	for text := range strings.FieldsSeq(z[host]) {
		all = append(all, netip.MustParseAddr(text))
	}
	return all, nil
}

func (z zone) LookupAddr(_ context.Context, addr string) ([]string, error) {
	return strings.Fields(z[addr]), nil
}

func TestCanonicalName(t *testing.T) {
	for want, z := range map[string]zone{
		"k1.example.org": {"k1": "2001:db8::1 ::ffff:192.0.2.1", "192.0.2.1": "k1.example.org. k1", "k1.example.org.": "192.0.2.1"},
		"192.0.2.2":      {"k1": "192.0.2.2"},
		"192.0.2.3":      {"k1": "192.0.2.3", "192.0.2.3": "stale.", "stale.": "192.0.2.9"},
		"k1":             {},
	} {
		if got := canonicalName(t.Context(), z, "k1"); got != want {
			t.Errorf("canonical name = %s, want %s", got, want)
		}
	}
}
