package console

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"barnabas/internal/operation/registries"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

// subjectTimeout is how long a registry may take to say whether it has a subject.
const subjectTimeout = 10 * time.Second

// subjects is what the registry says of a topic. It is empty if there is no registry.
type subjects struct {
	types map[string]sr.SchemaType // by side, key or value: the type of its subject's latest schema
	// failure is from a registry that the properties name, or that has responded to its probe. Any side may have a subject.
	failure error
	// unreachable means that the cluster has a registry which this client cannot use at all, as from outside.
	unreachable error
}

func lookUpSubjects(ctx context.Context, k *kgo.Client, props map[string]string, topic string) subjects {
	found, err := reachRegistry(ctx, k, props)
	if errors.Is(err, registries.ErrUnreachable) {
		return subjects{unreachable: err}
	} else if err != nil { // a broker is down, and no other has a registry
		return subjects{}
	}
	registry, err := registries.New(found)
	if err != nil || registry == nil {
		return subjects{failure: err}
	}

	s := subjects{types: map[string]sr.SchemaType{}}
	for _, side := range []string{"value", "key"} {
		asking, cancel := context.WithTimeout(ctx, subjectTimeout)
		latest, err := registry.Client().SchemaByVersion(asking, topic+"-"+side, -1)
		cancel()

		if err == nil {
			s.types[side] = latest.Type
		} else if !deniesSubject(err) {
			s.failure = err
			break
		}
	}
	return s
}

// deniesSubject reports whether the registry has no such subject, as for most topics, or none that this user may see.
func deniesSubject(err error) bool {
	response, ok := errors.AsType[*sr.ResponseError](err)
	if !ok {
		return false
	}
	status := response.StatusCode
	return status < http.StatusInternalServerError && status != http.StatusRequestTimeout && status != http.StatusTooManyRequests
}

// reachRegistry searches briefly, because one frozen broker or a firewall uses up the whole time. Only a
// registry that has accepted the connection gets more.
func reachRegistry(ctx context.Context, k *kgo.Client, props map[string]string) (map[string]string, error) {
	var connected atomic.Bool
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err == nil {
			connected.Store(true)
		}
		return conn, err
	}

	brief, cancel := context.WithTimeout(ctx, adviceTimeout)
	defer cancel()
	found, err := registries.FindVia(brief, k, maps.Clone(props), dial)
	if err != nil && brief.Err() != nil && connected.Load() {
		return registries.Find(ctx, k, maps.Clone(props))
	}
	return found, err
}
