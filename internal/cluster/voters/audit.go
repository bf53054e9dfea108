package voters

import (
	"fmt"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/audit"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// record audits a change of the voters that arrived on the controller listener.
func (c *conn) record(h wire.Header, in kmsg.Request, out kmsg.Response) {
	var voter int32
	var code wire.Code
	switch in := in.(type) {
	case *kmsg.AddRaftVoterRequest:
		voter = in.VoterID
		code = wire.Code(out.(*kmsg.AddRaftVoterResponse).ErrorCode)
	case *kmsg.RemoveRaftVoterRequest:
		voter = in.VoterID
		code = wire.Code(out.(*kmsg.RemoveRaftVoterResponse).ErrorCode)
	default:
		return
	}

	e := audit.Event{
		Principal: c.principal(), Address: c.RemoteAddr().String(), Listener: c.listener, ClientID: string(h.ClientID),
		Action: kmsg.NameForKey(h.Key), ResourceType: "voter", Resource: fmt.Sprint(voter),
		Outcome: audit.Failed, Error: code.String(),
	}
	switch code {
	case wire.None:
		e.Outcome = audit.Success
		e.Error = ""
	case wire.ClusterAuthorizationFailed:
		e.Outcome = audit.Denied
	case wire.RequestTimedOut, wire.UnknownServerError:
		e.Outcome = audit.Unknown
	}

	c.s.o.Audit.Record(e)
}
