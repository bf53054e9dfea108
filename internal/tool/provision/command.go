package provision

import (
	"fmt"
	"time"

	"barnabas/internal/tool/cli"
)

// Command returns barnabas init.
func Command() *cli.Command {
	return &cli.Command{
		Name: "init", Short: "Write the files of a secure, replicated cluster",
		Actions: []cli.Action{{
			Details: "It writes a directory for each node of a cluster with TLS, passwords and ACLs, and prints the next steps. " +
				"Run it again with the same --out to add or replace a node, renew the certificates or change a CA. " +
				"It changes only files there, and says which to copy. See docs/start/cluster.md.",
			Options: []string{"out", "nodes", "external", "no-fsync", "notify-url-file", "replace", "remove", "renew", "rotate-ca", "check"},
			Rare: []string{
				"heartbeat-url-file", "notify-name", "client-cert", "client-key", "client-ca", "fsync", "promote", "demote", "ca", "skip-check",
			},
			Examples: []string{
				"barnabas init --nodes kafka1,kafka2,kafka3 --out cluster",
				"barnabas init --nodes 127.0.0.1,127.0.0.2,127.0.0.3 --out trial",
				"barnabas init --out cluster --renew",
				"barnabas init --out cluster --rotate-ca trust",
			},
		}},
		Options: []cli.Option{
			{Name: "out", Arg: "directory", Required: true, Text: "Where the cluster's files are kept. It holds the CA keys."},
			{Name: "nodes", Arg: "hosts",
				Text: "All nodes, separated by commas, as clients and other nodes reach them. New ones are added. " +
					"HOST:PORT moves the client port from 9092, and the node's other ports by the same amount."},
			{Name: "external", Arg: "addresses",
				Text: "A HOST:PORT for each node, in the order of --nodes, at which clients outside the network reach its port 9095. " +
					"See " + externalPage + "."},
			{Name: "no-fsync", Text: "Acknowledge records before they are on disk, also on nodes that are added later. " +
				"A power loss on all nodes can then lose them. Transactions are still fsynced."},
			{Name: "fsync", Text: "Undo --no-fsync: fsync every record before it is acknowledged, as nodes do by default."},
			{Name: "notify-url-file", Arg: "file",
				Text: "Post problems to the webhook, such as Slack's, whose URL is in this file. See docs/operate/history.md."},
			{Name: "heartbeat-url-file", Arg: "file",
				Text: "Request the URL in this file every minute, so that a service can tell when the whole cluster is silent."},
			{Name: "notify-name", Arg: "name", Text: "The name of the cluster in notifications. The default is its id."},
			{Name: "replace", Arg: "old=new", Text: "Give a node another address. It keeps its id."},
			{Name: "remove", Arg: "host", Text: "Forget a node, after barnabas decommission. At least three voters must remain."},
			{Name: "promote", Arg: "host", Text: "Make a node a voter, such as to take the place of one that is to be removed."},
			{Name: "demote", Arg: "host", Text: "Undo --promote: make a voter only a broker. At least three voters must remain."},
			{Name: "renew", Text: "Give every node new keys and certificates of the same CAs."},
			{Name: "rotate-ca", Arg: "step", Values: []string{stepTrust, stepReissue, stepDrop, stepAbandon},
				Text: "Change the CAs in three runs: trust, reissue, drop. Each checks that every node has loaded the one before. " +
					"Before reissue, abandon undoes trust."},
			{Name: "ca", Arg: "name", Values: []string{nodesCA, clientsCA}, Text: "With --rotate-ca: change only the CA of the nodes, or that of the clients."},
			{Name: "skip-check", Text: "With --rotate-ca: do not ask the nodes. Only for a cluster that is stopped."},
			{Name: "check", Text: "Change nothing, and check that every node has loaded its certificates, and that none has expired."},
			{Name: "client-cert", Arg: "file",
				Text: "Your own PEM certificate chain, which clients see on the nodes that it names. May be repeated."},
			{Name: "client-key", Arg: "file", Text: "Its PEM private key, if that is a separate file."},
			{Name: "client-ca", Arg: "file", Text: "The PEM certificate of the root CA of --client-cert. Intermediate CAs belong in that chain."},
		},
		Run: run,
	}
}

func run(c *cli.Call) error {
	r, err := parseRequest(c.Args)
	if err != nil {
		return err
	}
	if c.Args.Has("check") {
		return runCheck(c, r.out)
	}

	// The lock creates the directory, which a request that is rejected must not leave behind.
	p, err := newPlan(r, time.Now())
	if err != nil {
		return err
	}

	unlock, err := p.dir.lock()
	if err != nil {
		return err
	}
	defer unlock()

	// The plan is made again under the lock, because another run may have changed the files since the first.
	p, err = newPlan(r, time.Now())
	if err != nil {
		return err
	}

	if p.stepTaken && !c.Args.Has("skip-check") {
		want := trustedCAs
		if p.abandonsCA() {
			want = currentIssuer
		}
		if err := checkLoaded(c.Context, r.out, p.before, want); err != nil {
			return fmt.Errorf("nothing was changed, because this step could cut off a node:\n%w\n"+
				"Copy each node's .pem files to its machine, start any node that is down, and try again", err)
		}
	}
	if err := p.checkStartup(c.CheckUI); err != nil {
		return err
	}

	if err := p.dir.write(); err != nil {
		return err
	}

	for _, host := range p.hostsThatJavaRejects() {
		c.Warnf("Java clients cannot connect to %s, because their TLS rejects a host name with an underscore. "+
			"Use another name or an IP address.", host)
	}
	if c.JSON {
		return c.PrintJSON(p.summary())
	}
	p.report(c.Out)
	return nil
}

func runCheck(c *cli.Call, out string) error {
	existing, err := (&directory{path: out}).load()
	if err != nil {
		return err
	}
	if existing == nil {
		return fmt.Errorf("%s has no cluster: check --out", out)
	}
	warnings, err := (&directory{path: out}).checkExpiry(existing, time.Now())
	if err != nil {
		return err
	}
	for _, warning := range warnings {
		fmt.Fprintf(c.Err, "Warning: %s.\n", warning)
	}
	if err := checkLoaded(c.Context, out, existing, exactFiles); err != nil {
		return fmt.Errorf("not every node runs with the certificates in %s:\n%w", out, err)
	}
	if c.JSON {
		return c.PrintJSON(map[string]bool{"loaded": true})
	}
	c.Printf("Every node has loaded its certificates.\n")
	return nil
}
