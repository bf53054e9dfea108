package peer

import (
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The controller reads log ends from tagged fields while its next request is in flight.
func TestAResponseSurvivesTheNextRequest(t *testing.T) {
	c := newFake(t, func(_ int32, c net.Conn) {
		for _, text := range []string{"first", "other"} {
			h, _, err := readRequest(c)
			if err != nil {
				return
			}
			r := kmsg.LeaderAndISRResponse{Version: 5}
			r.UnknownTags.Set(7, []byte(text))
			respond(c, h, r.AppendTo(nil))
		}
	}).conn()
	first, err := c.Request(t.Context(), &kmsg.LeaderAndISRRequest{Version: 5})
	if err == nil {
		_, err = c.Request(t.Context(), &kmsg.LeaderAndISRRequest{Version: 5})
	}
	if err != nil {
		t.Fatal(err)
	}
	var got string
	first.(*kmsg.LeaderAndISRResponse).UnknownTags.Each(func(_ uint32, value []byte) { got = string(value) })
	if got != "first" {
		t.Errorf("the first response now holds %q", got)
	}
}
