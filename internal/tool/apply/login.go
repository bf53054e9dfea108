package apply

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/declare"
	"barnabas/internal/declare/spec"
	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const handshakeTimeout = 5 * time.Second

// tryLogin connects to the command's own listener, with its TLS settings.
func (t *applyTarget) tryLogin(ctx context.Context, user, mechanism, password string) (declare.Login, error) {
	if !t.mayOffer(ctx, mechanism) {
		return declare.Unchecked, nil
	}
	credentials := scram.Auth{User: user, Pass: password}
	login := credentials.AsSha512Mechanism()
	if mechanism == spec.SHA256 {
		login = credentials.AsSha256Mechanism()
	}
	k, err := t.call.Connect(t.call.Args.Text("bootstrap-server"), t.withoutLogin(), kgo.SASL(login))
	if err != nil {
		return declare.Unchecked, err
	}
	defer k.Close()
	err = k.Ping(ctx)
	switch {
	case err == nil:
		return declare.Accepted, nil
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return declare.Rejected, nil
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		t.offered[mechanism] = false
		return declare.Unchecked, nil
	}
	return declare.Unchecked, err
}

// withoutLogin returns the command's properties with SASL turned off.
func (t *applyTarget) withoutLogin() map[string]string {
	properties := maps.Clone(t.properties)
	properties["security.protocol"] = strings.TrimPrefix(strings.ToUpper(properties["security.protocol"]), "SASL_")
	return properties
}

// mayOffer is false if the listener is known to lack a mechanism. A broker would log and count
// an attempt with that mechanism as a failed login.
func (t *applyTarget) mayOffer(ctx context.Context, mechanism string) bool {
	switch clientconn.Mechanism(t.properties) {
	case "":
		return false
	case mechanism:
		return true
	}
	if _, known := t.offered[mechanism]; !known {
		listed, err := t.listMechanisms(ctx)
		t.offered[mechanism] = err != nil || slices.Contains(listed, mechanism) // in doubt, a login decides
	}
	return t.offered[mechanism]
}

// listMechanisms sends only the handshake of the command's own login. The response lists the listener's mechanisms.
func (t *applyTarget) listMechanisms(ctx context.Context) ([]string, error) {
	cluster, err := operation.DescribeBrokers(ctx, t.kafka)
	if err != nil {
		return nil, err
	}
	var live []string // unlike the bootstrap servers
	for _, broker := range cluster.Brokers {
		live = append(live, net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port))))
	}
	k, err := t.call.Open(strings.Join(live, ","), t.withoutLogin())
	if err != nil {
		return nil, err
	}
	defer k.Close()
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	request := kmsg.SASLHandshakeRequest{Mechanism: clientconn.Mechanism(t.properties)}
	response, err := request.RequestWith(ctx, k.SeedBrokers()[0])
	if err != nil {
		return nil, err
	}
	return response.SupportedMechanisms, kerr.ErrorForCode(response.ErrorCode)
}
