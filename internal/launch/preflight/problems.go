package preflight

import (
	"context"
	"net"
	"strconv"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/diagnosis"
	"barnabas/internal/java/properties"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/problem"

	"github.com/twmb/franz-go/pkg/kgo"
)

// problemsTimeout is the wait for each broker's problems.
const problemsTimeout = 5 * time.Second

// listProblems shows what barnabas status would, through the inter-broker listener of the brokers
// that were reachable. It blocks nothing: a late backup, say, does not make a restart unsafe.
func (in *inspection) listProblems(ctx context.Context, dialer peer.Dialer, reachable []int32) {
	var seeds []string
	for _, id := range reachable {
		for _, e := range in.brokers[id].Endpoints {
			if e.Listener == in.Config.InterBrokerListener() {
				seeds = append(seeds, net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
			}
		}
	}
	if len(seeds) == 0 {
		return
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return dialer.Dial(ctx, address) }
	k, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.Dialer(dial), kgo.ClientID("check-config"), kgo.DisableClientMetrics())
	if err != nil {
		in.Warnings.addf("", "the cluster's problems could not be listed: %v", err)
		return
	}
	defer k.Close()
	report, err := diagnosis.FetchWithin(ctx, k, problemsTimeout)
	if err != nil {
		in.Warnings.addf("", "the cluster's problems could not be listed: %v", err)
		return
	}
	in.Cluster.State = report.State()
	in.Cluster.Findings = report.Active()
	in.Cluster.Connection = in.remedyConnection(seeds[0])
}

// ProfilePlaceholder stands in a remedy's command for credentials that only the operator has.
const ProfilePlaceholder = "YOUR_PROFILE"

// nodeClientFiles are where barnabas init and the chart put the client properties that log in as a node.
var nodeClientFiles = []string{"node.properties", "/etc/barnabas/client/node.properties"}

// remedyConnection returns how a command reaches the cluster from here. It names the inter-broker
// address only together with the credentials that this listener requires.
func (in *inspection) remedyConnection(address string) problem.Connection {
	protocol, _ := in.Config.ListenerProtocol(in.Config.InterBrokerListener())
	if protocol == config.Plaintext {
		return problem.Connection{BootstrapServer: address}
	}
	for _, file := range nodeClientFiles {
		client, err := properties.ReadFile(file)
		if err == nil && client["security.protocol"] == protocol.String() {
			return problem.Connection{BootstrapServer: address, CommandConfig: file}
		}
	}
	return problem.Connection{Profile: ProfilePlaceholder}
}
