package provision

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/problem"
)

const lostDirectoryPage = "docs/operate/security/certificates.md#if-the-directory-of-init-is-lost"

// summary is the output with --output json.
type summary struct {
	BootstrapServers string   `json:"bootstrap_servers"`
	Nodes            []node   `json:"nodes"`
	Changed          []string `json:"changed"` // relative to --out
	ByHand           []string `json:"by_hand"`
	Notes            []string `json:"notes"`
}

func (p *plan) summary() summary {
	notes := append([]string{}, p.notes...)
	if p.dropsNodeCA() {
		notes = append(notes, restartNotice)
	}
	return summary{
		BootstrapServers: p.after.bootstrapServers(),
		Nodes:            p.after.Nodes,
		Changed:          append([]string{}, p.dir.changed...),
		ByHand:           append([]string{}, p.byHand...),
		Notes:            notes,
	}
}

// report prints what was written, and what the operator does next.
func (p *plan) report(w io.Writer) {
	if p.before == nil {
		p.reportCreation(w)
		return
	}
	if len(p.dir.changed) == 0 {
		fmt.Fprintf(w, "Nothing has changed in %s.\n", p.out)
	} else {
		fmt.Fprintf(w, "Updated %s.\n", p.out)
	}
	// These precede the steps, which copy the files.
	for _, text := range slices.Concat(p.notes, p.byHand) {
		fmt.Fprintf(w, "\n%s\n", text)
	}
	if p.onlyRewritesNodes() {
		p.reportLostDirectory(w)
	} else {
		p.reportNodeChanges(w)
	}
	p.reportExternal(w)
	if p.after.fsyncTopics() != p.before.fsyncTopics() {
		p.reportFsync(w)
	}
	p.reportAuthorities(w)
}

// hostsThatJavaRejects returns those that this run has introduced.
func (p *plan) hostsThatJavaRejects() (hosts []string) {
	for _, n := range p.after.Nodes {
		old, existed := p.previous(n)
		isNew := !existed || old.Host != n.Host
		if isNew && strings.Contains(n.Host, "_") {
			hosts = append(hosts, n.Host)
		}

		isNewOutside := !existed || old.External.Host != n.External.Host
		if isNewOutside && strings.Contains(n.External.Host, "_") && !slices.Contains(hosts, n.External.Host) {
			hosts = append(hosts, n.External.Host)
		}
	}
	return hosts
}

// onlyRewritesNodes recognizes the second run of lostDirectoryPage.
func (p *plan) onlyRewritesNodes() bool {
	return p.rewritten == len(p.after.Nodes) && !p.changesExisting()
}

func (p *plan) reportLostDirectory(w io.Writer) {
	fmt.Fprintf(w, `
Every node's directory was written again. If the nodes run with the CAs of a lost directory, copying all
files at once would cut them off from each other. Keep their server.properties, restart none, and go on
with %s:
  2. On each node, append the new node-ca.pem and ca.pem to the files of those names.
     Add the new ca.pem to what applications trust.
  3. Once every node has had those for 10 seconds, copy the new node.pem and server.pem to each.
  4. After another 10 seconds, replace node-ca.pem and ca.pem with the new files. Then this succeeds:
     barnabas init --out %s --check
  5. If someone else may have the lost directory, restart the nodes one at a time, to close its connections.
`, lostDirectoryPage, problem.Quote(p.out))
}

// connection returns the options with which a command acts as the admin. It names every voter, because
// "users create" passes the list on to an application, which must be able to start while a node is down.
func (p *plan) connection() string {
	return fmt.Sprintf("--bootstrap-server %s --command-config %s", problem.Quote(p.after.bootstrapServers()), problem.Quote(p.dir.join(adminFile)))
}

func (p *plan) reportCreation(w io.Writer) {
	first := p.after.Nodes[0]
	fmt.Fprintf(w, "Wrote a new cluster to %s. Keep that directory private, and back it up: it has the CA keys\n", p.out)
	fmt.Fprintf(w, "and the admin's password. Applications need only %s.\n", p.dir.join(clientTrustFile))
	fmt.Fprintf(w, "If these nodes already run and their directory was lost, skip the steps below, and follow\n%s.\n", lostDirectoryPage)

	p.reportStart(w, p.after.Nodes)
	p.reportExternal(w)

	fmt.Fprintf(w, "\nOnce every node runs, check the cluster, and create a topic and a user for an application:\n")
	fmt.Fprintf(w, "  barnabas status %s\n", p.connection())
	fmt.Fprintf(w, "  barnabas topics create orders %s\n", p.connection())
	fmt.Fprintf(w, "  barnabas users create app --produce orders --consume orders --group app --out app %s\n", p.connection())
	fmt.Fprintf(w, "To shorten those options to --profile NAME:\n")
	fmt.Fprintf(w, "  barnabas profile save NAME --command-config %s\n", problem.Quote(p.dir.join(adminFile)))

	fmt.Fprintf(w, "\nThe schema registry is at https://%s and the web UI at https://%s.\n", first.at(registryPort), first.at(uiPort))
	fmt.Fprintf(w, "Log in there as %s, with the password in %s.\n", adminUser, p.dir.join(adminFile))

	p.reportFsync(w)
	if len(p.after.Nodes) == 1 {
		fmt.Fprintf(w, "\nOne node has one copy of each record, so a lost disk loses records.\n")
	}
}

// reportFsync says what --fsync or --no-fsync means for a power loss.
func (p *plan) reportFsync(w io.Writer) {
	switch p.after.fsyncTopics() {
	case allTopics:
		fmt.Fprint(w, fsyncNotice)
	case noTopics:
		fmt.Fprint(w, noFsyncNotice)
		if len(p.after.Nodes) > 1 {
			fmt.Fprint(w, majorityNotice)
		}
	}
}

func (p *plan) reportStart(w io.Writer, nodes []node) {
	if nodes[0].isLoopback() {
		fmt.Fprintf(w, "\nStart each node in a terminal of its own:\n")
		for _, n := range nodes {
			fmt.Fprintf(w, "  (cd %s && barnabas start %s)\n", problem.Quote(p.dir.join(n.directory())), serverFile)
		}
	} else {
		fmt.Fprintf(w, "\nCopy each node's directory to its machine:\n")
		for _, n := range nodes {
			fmt.Fprintf(w, "  scp -rp %s %s\n", problem.Quote(p.dir.join(n.directory())), remote(n, ""))
		}
		fmt.Fprintf(w, "In that directory, start the node:\n  barnabas start %s\n", serverFile)
	}
	fmt.Fprintf(w, "Or, in the node's directory, install it as the service of the deb or rpm package:\n")
	fmt.Fprintf(w, "  %s\n", installProperties)
	fmt.Fprintf(w, "  %s\n", installData("*.pem", credentialsFile, uiFile, nodeClientFile))
	fmt.Fprintf(w, "  sudo systemctl enable barnabas\n")
	// The service may be running with the package's sample configuration, which a start would leave in force.
	fmt.Fprintf(w, "  sudo systemctl restart --no-block barnabas\n")
}

const installProperties = "sudo install -o root -g barnabas -m 640 " + serverFile + " /etc/barnabas/"

// installData returns the command that puts files into the service's working directory.
func installData(files ...string) string {
	return "sudo install -o barnabas -g barnabas -m 600 " + strings.Join(files, " ") + " /var/lib/barnabas/"
}

// remote returns a target of scp on a node's machine.
func remote(n node, path string) string {
	if strings.Contains(n.Host, ":") {
		return problem.Quote("[" + n.Host + "]:" + path)
	}
	return n.Host + ":" + path
}

// changedFiles returns the paths of the files of a node that match a pattern, and that this run has written.
func (p *plan) changedFiles(n node, pattern string) (paths []string) {
	for _, name := range p.dir.changed {
		if matches, _ := filepath.Match(filepath.Join(n.directory(), pattern), name); matches {
			paths = append(paths, problem.Quote(p.dir.join(name)))
		}
	}
	return paths
}

// reportNodeChanges prints the operator's steps after init has changed the nodes of an existing cluster.
func (p *plan) reportNodeChanges(w io.Writer) {
	var fresh, staying []node
	for _, n := range p.after.Nodes {
		old, existed := p.previous(n)
		if existed && old.address == n.address {
			staying = append(staying, n)
			continue
		}
		fresh = append(fresh, n)
		if existed {
			fmt.Fprintf(w, "\nStop node %d at %s for good, if it still runs. Its certificate stays valid until you change the CA and restart the nodes.\n",
				n.ID, old.address)
		}
	}
	for _, old := range p.before.Nodes {
		if !slices.ContainsFunc(p.after.Nodes, func(n node) bool { return n.ID == old.ID }) {
			if old.Voter {
				p.reportVoterRemoval(w, old)
			}
			fmt.Fprintf(w, "\nErase the files of node %d at %s. Its certificate gives full access until you change the CA and restart the nodes.\n",
				old.ID, old.address)
		}
	}
	p.reportDemotions(w)
	if len(fresh) > 0 {
		p.reportStart(w, fresh)
	}

	// The check asks for the outside listener too, which only the restart opens.
	addsListener := p.after.hasExternal() && !p.before.hasExternal()
	newCertificates := p.reportCopies(w, staying, "*.pem", "The nodes load new certificates within seconds, without a restart.", installData("*.pem"))
	if newCertificates && !addsListener {
		fmt.Fprintf(w, "To check that they have loaded them:\n  barnabas init --out %s --check\n", problem.Quote(p.out))
	}

	change := "The other nodes have a new list of voters."
	sameVoter := func(a, b node) bool { return a.ID == b.ID && a.address == b.address }
	if slices.EqualFunc(p.before.voters(), p.after.voters(), sameVoter) || len(p.promotions)+len(p.demotions) > 0 {
		change = "Nodes have a new server.properties."
	}
	change += " Restart them with it, one at a time."
	if len(p.before.Nodes) > 1 {
		change += "\nBefore each restart, wait until all replicas are in sync: barnabas status --wait=10m"
	}
	p.reportCopies(w, staying, serverFile, change, installProperties)
	if addsListener {
		fmt.Fprintf(w, "After the last restart, check the nodes:\n  barnabas init --out %s --check\n", problem.Quote(p.out))
	}

	p.reportPromotions(w)
	if len(p.before.Nodes) == 1 && len(p.after.Nodes) > 1 {
		fmt.Fprintf(w, "\nThe new nodes wait for that restart. Existing topics still have one replica, so then run:\n")
		fmt.Fprintf(w, "  barnabas protect --execute %s\n", p.connection())
	}
}

// reportCopies says how changed files get to running nodes, and reports whether there are any.
func (p *plan) reportCopies(w io.Writer, nodes []node, pattern, heading, install string) bool {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n node) bool { return len(p.changedFiles(n, pattern)) == 0 })
	if len(nodes) == 0 {
		return false
	}
	fmt.Fprintf(w, "\n%s\n", heading)
	if !nodes[0].isLoopback() {
		fmt.Fprintf(w, "Copy the files to each node's directory:\n")
		for _, n := range nodes {
			fmt.Fprintf(w, "  scp -p %s %s\n", strings.Join(p.changedFiles(n, pattern), " "), remote(n, n.directory()+"/"))
		}
	}
	fmt.Fprintf(w, "For the packaged service, run this in the node's directory:\n  %s\n", install)
	return true
}

// restartNotice ends a change of the nodes' CA, because a certificate is checked only when a connection opens.
const restartNotice = `Once every node has these files, restart the nodes, one at a time. Until then, a connection that was
opened with a certificate of the old CA, such as a removed node's, keeps full access.
Before each restart, wait until all replicas are in sync: barnabas status --wait=10m`

// dropsNodeCA reports whether this run ends the trust in the nodes' previous CA.
func (p *plan) dropsNodeCA() bool {
	return p.before != nil && p.before.NodeCA.Previous != nil && p.after.NodeCA.Previous == nil
}

// reportAuthorities prints what the operator must do next in a CA rotation, whose steps are trust,
// reissue and drop. After --renew it also prints when each CA expires, because the renewed
// certificates expire with it.
func (p *plan) reportAuthorities(w io.Writer) {
	next := func(step string) {
		fmt.Fprintf(w, "  barnabas init --out %s --rotate-ca %s\n", problem.Quote(p.out), step)
	}
	nodes := p.after.NodeCA
	clients := p.after.ClientCA
	if p.abandonsCA() {
		fmt.Fprintf(w, "\nThe CA that the last --rotate-ca trust added is abandoned. Whoever has the files of that run\n")
		fmt.Fprintf(w, "still trusts it, so replace them on the nodes, and in the applications that were given them.\n")
	}

	switch {
	case clients.Next != nil:
		fmt.Fprintf(w, "\nGive every application the new %s, which has both CAs. An application with the old file\n", p.dir.join(clientTrustFile))
		fmt.Fprintf(w, "cannot connect after the next step, and init cannot check that. A java.properties from \"users create\"\n")
		fmt.Fprintf(w, "has the old CA inline: replace both of its ssl.truststore.certificates settings with\n")
		fmt.Fprintf(w, "ssl.truststore.location and schema.registry.ssl.truststore.location, set to the path of the new file.\n")
		fmt.Fprintf(w, "A mirror link that reads this cluster needs the new file too: barnabas mirror update --source-config.\n")
		fmt.Fprintf(w, "Then run:\n")
		if clients.Next.External {
			next(stepReissue + " --client-cert FILE --client-key FILE")
		} else {
			next(stepReissue)
		}
	case nodes.Next != nil:
		fmt.Fprintf(w, "\nThe next step of the CA change is:\n")
		next(stepReissue)
	case nodes.changing() || clients.changing():
		fmt.Fprintf(w, "\nThe old CA is still trusted. The last step of the change is:\n")
		next(stepDrop)
	case p.stepTaken && !p.dropsNodeCA() && !p.abandonsCA():
		fmt.Fprintf(w, "\nThe CA change is complete once the nodes have these files.\n")
	}
	if p.dropsNodeCA() {
		fmt.Fprintf(w, "\n%s\n", restartNotice)
	}

	if !p.renew {
		return
	}
	for _, r := range p.after.roles() {
		ca, err := p.dir.caCertificates(r.name, r.authority.Current)
		if r.authority.Current.External {
			fmt.Fprintf(w, "\nThe certificates for clients are your own: renew them with --client-cert.\n")
		} else if err == nil {
			fmt.Fprintf(w, "\nThe certificates of the %s' CA expire with it, on %s. Use --rotate-ca before then.\n",
				r.name, ca[0].NotAfter.Format(time.DateOnly))
		}
	}
}
