package api

import (
	"fmt"

	"barnabas/internal/replica"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file keeps the requests that brokers send each other all the time out of the audit log.
// Anybody with ClusterAction can send the same requests, so the sender decides, and not the API.

// RoutineCommands are the changes that brokers send every few seconds. None may delete records.
var RoutineCommands = []string{"backup.pack", "backup.upload", "cut.step", "mirror.commit", "share.check", "transactions.reconcile"}

// repeatsPerConnection is how many similar requests of a broker are logged in ten minutes.
const repeatsPerConnection = 5

// sampling says that a request is logged in place of many.
type sampling struct {
	brief      bool // its values are limited to maxBriefValueBytes
	suppressed int
}

// sampleRoutine reports whether to log a request of a kind that is routine between brokers.
func (b *Broker) sampleRoutine(q *Request, action string) (s sampling, due bool) {
	if !b.LooksLikeBroker(q.Conn, q.ClientID) {
		return sampling{}, true
	}
	if q.Conn.Principal() == b.OwnPrincipal() {
		return sampling{}, false
	}

	// This is a broker with a principal of its own, or a person who uses a broker's client id.
	// A tool sends a few requests, and a broker goes on.
	suppressed, due := b.Audit.Repeated(fmt.Sprint(q.Conn.ID, " ", action), repeatsPerConnection)
	return sampling{brief: true, suppressed: suppressed}, due
}

// isBrokersStep reports whether a request only carries out a change that has an event of its own, such as a
// forwarded one. Without an authorizer any client with a number as its id looks like a broker, so that
// alone does not decide.
func (b *Broker) isBrokersStep(q *Request, betweenBrokers bool) bool {
	return (betweenBrokers || q.ClientID == "barnabas-balancer") && b.LooksLikeBroker(q.Conn, q.ClientID)
}

// auditedUnlessRoutine is audited for an API that is routine between brokers.
func auditedUnlessRoutine[Q kmsg.Request, R kmsg.Response](describe func(*trail, Q, R)) Audit {
	return func(b *Broker, q *Request, in kmsg.Request) func(*trail, kmsg.Response) {
		s, due := b.sampleRoutine(q, Lookup(q.Key).Name)
		if !due {
			return nil
		}
		return func(t *trail, out kmsg.Response) {
			t.sampling = s
			describe(t, in.(Q), out.(R))
		}
	}
}

// auditStops is the Audit of StopReplica. A deletion is never routine.
func auditStops(b *Broker, q *Request, in kmsg.Request) func(*trail, kmsg.Response) {
	deletesAny := false
	replica.EachStop(in.(*kmsg.StopReplicaRequest), func(_ string, _, _ int32, deletes bool) {
		deletesAny = deletesAny || deletes
	})

	if deletesAny {
		return audited(auditStopReplica)(b, q, in)
	}
	return auditedUnlessRoutine(auditStopReplica)(b, q, in)
}
