package preflight

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"

	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/security"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const protocolKey = "inter.broker.protocol.version"

func (in *inspection) readBrokers(ctx context.Context) error {
	registrations, err := in.readChildren(ctx, znode.BrokerIDs)
	if err != nil {
		return err
	}
	for name, data := range registrations {
		id, err := znode.ParseBrokerID(name)
		if err == nil {
			in.brokers[id], err = znode.DecodeBroker(data)
		}
		in.Warnings.addError(znode.BrokerIDs+"/"+name, err)
	}
	in.Cluster.Brokers = append(in.Cluster.Brokers, slices.Sorted(maps.Keys(in.brokers))...)
	return nil
}

// checkPeers connects to every broker as this one would, which tests its
// certificates and credentials, and compares the protocol versions.
func (in *inspection) checkPeers(ctx context.Context) {
	manager := security.NewManager(security.Options{Logger: slog.New(slog.DiscardHandler)})
	if manager.Update(in.Config) != nil {
		return // CheckResources reports it
	}

	if len(in.brokers) > 1 || len(in.brokers) == 1 && in.Cluster.Brokers[0] != in.Cluster.BrokerID {
		for _, name := range []string{in.Config.InterBrokerListener(), in.Config.ControlPlaneListener()} {
			if l := manager.Listener(name); l != nil {
				for _, problem := range l.CertificateProblems() {
					in.Cluster.Blockers.addf("listener "+name, "%s", problem)
				}
				in.Cluster.Blockers.addError("", in.checkClusterAction(ctx, l.OwnPrincipal()))
			}
		}
	}

	dialer := manager.Dialer(in.Config.InterBrokerListener(), peer.Plaintext{}, "check-config")
	ids := in.Cluster.Brokers
	versions, errs := make([]string, len(ids)), make([]error, len(ids))
	var running sync.WaitGroup
	for i, id := range ids {
		running.Go(func() { versions[i], errs[i] = in.protocolVersion(ctx, dialer, id) })
	}
	running.Wait()

	var reachable []int32
	for i, id := range ids {
		if errs[i] == nil {
			reachable = append(reachable, id)
		}
		source := fmt.Sprintf("broker %d", id)
		switch theirs, err := config.ParseIBP(versions[i]); {
		case errs[i] != nil:
			in.Cluster.Blockers.addError(source, errs[i])
		case versions[i] == "":
			in.Warnings.addf(source, "DescribeConfigs did not return %s; verify that it is %s", protocolKey, in.Config.IBP())
		case err != nil:
			in.Cluster.Blockers.addf(source, "%s: %v", protocolKey, err)
		case theirs != in.Config.IBP():
			in.Cluster.Blockers.addf(source, "uses protocol version %s, but this configuration uses %s; set %s=%[1]s", theirs, in.Config.IBP(), protocolKey)
		}
	}

	in.listProblems(ctx, dialer, reachable)
}

// protocolVersion returns "" if the broker does not disclose it.
func (in *inspection) protocolVersion(ctx context.Context, dialer peer.Dialer, id int32) (string, error) {
	listener, endpoints := in.Config.InterBrokerListener(), in.brokers[id].Endpoints
	i := slices.IndexFunc(endpoints, func(e znode.Endpoint) bool { return e.Listener == listener })
	if i < 0 {
		return "", fmt.Errorf("does not advertise the inter-broker listener %s", listener)
	}
	address := net.JoinHostPort(endpoints[i].Host, strconv.Itoa(int(endpoints[i].Port)))
	conn := peer.New(peer.Options{Address: peer.FixedAddress(address), ClientID: "check-config", Timeout: connectTimeout, Dialer: dialer})
	defer conn.Close()
	response, err := conn.Request(ctx, &kmsg.DescribeConfigsRequest{Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(id)), ConfigNames: []string{protocolKey}},
	}})
	if err != nil {
		return "", fmt.Errorf("cannot connect to %s with this configuration: %w", endpoints[i], err)
	}
	for _, resource := range response.(*kmsg.DescribeConfigsResponse).Resources {
		for _, entry := range resource.Configs {
			if entry.Name == protocolKey && entry.Value != nil {
				return *entry.Value, nil
			}
		}
	}
	return "", nil
}
