package preflight

import (
	"context"
	"fmt"
	"strings"

	"barnabas/internal/cluster/voters"
	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/security/zkauth"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// inspectQuorum reads the cluster through the voters' controller listener.
func (r *Report) inspectQuorum(ctx context.Context) error {
	c := r.Config
	client, err := voters.Connect(c)
	if err != nil {
		return err
	}
	defer client.Close()

	r.Cluster.Blockers.addError("super.users", client.AdmitsPeers())
	quorum, err := voters.Summarize(client.Respond(ctx, voters.DescribeRequest()).(*kmsg.DescribeQuorumResponse))
	if err != nil {
		return err
	}
	r.Cluster.Quorum, r.Cluster.ZooKeeperVersion = quorum, "embedded"
	if !quorum.SurvivesWithout(c.ID()) {
		r.Cluster.Blockers.addf("", "the quorum would have no majority without node %d", c.ID())
	}

	if c.ControllerOnly() {
		return nil
	}
	o := zookeeper.Options{Connect: strings.Join(c.Quorum().Addresses(), ",")}
	if err := zkauth.ConnectEmbedded(c, client.DialAsOwner, &o); err != nil {
		return err
	}
	zk, err := zookeeper.New(o)
	if err != nil {
		return err
	}
	defer zk.Close()

	connecting, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	if err := zk.Start(connecting); err != nil {
		// They have just described the quorum. Those of the first releases with one do not understand this connection.
		return fmt.Errorf("cannot connect to the voters at %s: %w. They may run %s. If so: %s", o.Connect, err, survey.TooOld, survey.UpgradeWays)
	}

	return r.inspectZnodes(ctx, zk)
}
