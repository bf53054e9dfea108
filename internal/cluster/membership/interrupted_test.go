package membership

import "testing"

func TestAStartupMarkerVouchesOnlyForWhatItKnows(t *testing.T) {
	for _, c := range []struct {
		name, text      string
		rebooted        bool
		vouches, intact bool
	}{
		{name: "no evidence", text: "*\n", vouches: true},
		{name: "emptied by a power loss", rebooted: true, vouches: true},
		{name: "no evidence on a full disk", text: "\x00\x00", vouches: true},
		{name: "all were kept, on a full disk", text: "\x00\x00\x00", vouches: true},
		{name: "of an earlier release, or evidence on a full disk"},
		{name: "before the logs were opened", text: "unverified:\norders-0\n", rebooted: true, vouches: true},
		{name: "after they were", text: "intact:\norders-0\n", vouches: true, intact: true},
		{name: "another partition was kept", text: "intact:\norders-01\n", rebooted: true, intact: true},
		{name: "the line is torn", text: "unverified:\norders-0"},
	} {
		marker := parseStartupMarker(c.text, c.rebooted)
		if marker.vouchesFor("orders-0") != c.vouches || marker.intact != c.intact {
			t.Errorf("%s: marker = %+v, want vouching for orders-0: %t, intact: %t", c.name, marker, c.vouches, c.intact)
		}
	}
}
