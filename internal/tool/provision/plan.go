package provision

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"barnabas/internal/cluster/bootstrap"
	"barnabas/internal/java/keystore"
	"barnabas/internal/security"
)

const ownCASteps = "to move clients to another CA, run --rotate-ca trust --client-ca FILE, " +
	"then --rotate-ca reissue --client-cert FILE, and then --rotate-ca drop; before reissue, another trust corrects the first"

// plan is one run: the cluster before and after it, and the files that follow.
type plan struct {
	request
	dir    *directory
	now    time.Time
	before *cluster // nil if the cluster is new
	after  cluster

	stepTaken bool     // a CA change has advanced
	rewritten int      // how many existing nodes had no server.properties
	byHand    []string // changes to lines that the operator has edited
	notes     []string // what the operator must know before copying files
}

// newPlan reads the directory, and writes nothing.
func newPlan(r request, now time.Time) (*plan, error) {
	p := &plan{request: r, dir: &directory{path: r.out}, now: now}
	var err error
	p.before, err = p.dir.load()
	if err != nil {
		return nil, err
	}
	decide := p.changeCluster
	if p.before == nil {
		decide = p.createCluster
	}
	for _, step := range []func() error{decide, p.putAuthorities, p.checkOwnCertificates, p.putAdmin, p.putNodes} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return p, p.dir.putState(p.after)
}

func (p *plan) createCluster() (err error) {
	if len(p.nodes) == 0 || p.changesExisting() {
		return fmt.Errorf("%s has no cluster: check --out, or create one with only --nodes", p.out)
	}
	if len(p.ownCertificates) > 0 && len(p.ownCA) == 0 {
		return errors.New("--client-cert needs --client-ca, the CA that clients and the web UI are to trust")
	}
	p.after, err = newCluster(p.nodes)
	if err != nil {
		return err
	}

	p.after.setFsync(p.fsync)
	p.after.ClientCA.Current.External = len(p.ownCA) > 0
	return p.after.setExternal(p.nodes, p.external)
}

// changeCluster computes p.after by applying the requested changes to a copy of p.before. Nodes are
// added before roles change, and a step of a CA rotation comes last.
func (p *plan) changeCluster() (err error) {
	p.after = *p.before
	p.after.Nodes = slices.Clone(p.before.Nodes)
	p.after.setFsync(p.fsync)
	for _, r := range p.replacements {
		if err := p.after.replace(r.old, r.next); err != nil {
			return err
		}
	}
	for _, a := range p.removals {
		if err := p.after.remove(a); err != nil {
			return err
		}
	}
	if len(p.nodes) > 0 {
		if err := p.after.add(p.nodes); err != nil {
			return err
		}
	}
	if err := p.after.setExternal(p.nodes, p.external); err != nil {
		return err
	}
	for _, a := range p.promotions {
		if err := p.after.promote(a); err != nil {
			return err
		}
	}
	for _, a := range p.demotions {
		if err := p.after.demote(a); err != nil {
			return err
		}
	}
	if p.step == "" {
		return nil
	}

	if err := p.abandonOtherClientCA(); err != nil {
		return err
	}
	p.stepTaken, err = p.after.rotate(p.step, p.onlyCA, len(p.ownCA) > 0)
	return err
}

// abandonOtherClientCA lets a second trust with another --client-ca correct the first.
func (p *plan) abandonOtherClientCA() error {
	pending := p.after.ClientCA.Next
	if p.step != stepTrust || p.onlyCA == nodesCA || len(p.ownCA) == 0 || pending == nil {
		return nil
	}

	trusted, err := p.dir.caCertificates(clientsCA, *pending)
	if err == nil && !sameCertificates(raw(trusted), raw(p.ownCA)) {
		p.after.ClientCA.abandon()
	}
	return err
}

// abandonsCA reports whether this run ends the trust in a CA that has issued no certificate yet.
func (p *plan) abandonsCA() bool {
	if p.before == nil {
		return false
	}
	return p.after.NodeCA.Abandoned > p.before.NodeCA.Abandoned || p.after.ClientCA.Abandoned > p.before.ClientCA.Abandoned
}

// putAuthorities adds the generations that this run has introduced, and the file that clients trust.
func (p *plan) putAuthorities() error {
	for i, r := range p.after.roles() {
		for _, g := range r.authority.trusted() {
			switch {
			case p.before != nil && slices.Contains(p.before.roles()[i].authority.trusted(), g):
			case g.External:
				if err := checkRoots(p.ownCA); err != nil {
					return err
				}
				p.dir.put(caFile(r.name, g, "crt"), encodeCertificates(raw(p.ownCA)))
			default:
				if err := p.dir.createCA(r.name, g, p.now); err != nil {
					return err
				}
			}
		}
	}
	trusted, err := p.dir.caCertificates(clientsCA, p.after.ClientCA.trusted()...)
	if err != nil {
		return err
	}
	for _, given := range p.ownCA {
		if !slices.ContainsFunc(trusted, given.Equal) {
			return errors.New("--client-ca is not the CA that clients trust: " + ownCASteps)
		}
	}
	p.dir.put(clientTrustFile, encodeCertificates(raw(trusted)))
	return nil
}

// checkOwnCertificates rejects one that no node could use.
func (p *plan) checkOwnCertificates() error {
	if len(p.ownCertificates) == 0 {
		return nil
	}
	if !p.after.ClientCA.Current.External {
		return errors.New("clients trust the CA that init has made, and would reject --client-cert: " + ownCASteps)
	}
	ca, err := p.dir.caCertificates(clientsCA, p.after.ClientCA.Current)
	if err != nil {
		return err
	}
	for _, own := range p.ownCertificates {
		i := slices.IndexFunc(p.after.Nodes, func(n node) bool { return keystore.VerifyHost(own.Leaf, n.Host) == nil })
		if i < 0 {
			return fmt.Errorf("%s has the host name or address of no node", own.file)
		}
		if own.Leaf.NotAfter.Before(p.now) {
			return fmt.Errorf("%s expired on %s", own.file, own.Leaf.NotAfter.Format(time.DateOnly))
		}
		if err := verify(own.Certificate.Certificate, ca, p.now, p.after.Nodes[i].Host); err != nil {
			advice := "it needs the whole chain up to the CA that they trust"
			if p.step == stepReissue {
				advice += "; if that is the wrong CA, repeat --rotate-ca trust with the right --client-ca, or run --rotate-ca abandon"
			}
			return fmt.Errorf("clients would reject %s: %w; %s", own.file, err, advice)
		}
	}
	return nil
}

func (p *plan) putAdmin() error {
	if p.before != nil {
		if !p.dir.lacks(adminFile) {
			return p.putProperties(adminFile, p.before.adminProperties("", ""), p.after.adminProperties("", ""))
		}
		return nil
	}
	trustFile, err := filepath.Abs(p.dir.join(clientTrustFile))
	if err != nil {
		return err
	}
	password := rand.Text()
	i := slices.IndexFunc(security.SCRAMs, func(m *security.SCRAM) bool { return m.Name == mechanism })
	credential, err := security.SCRAMs[i].FromPassword(password, []byte(rand.Text()))
	if err != nil {
		return err
	}
	first := bootstrap.Credentials{adminUser: {mechanism: credential.String()}}
	p.dir.put(adminFile, []byte(p.after.adminProperties(trustFile, password)))
	p.dir.put(credentialsFile, bootstrap.File{Credentials: first}.Encode())
	return nil
}

func (p *plan) putNodes() error {
	credentials, err := p.dir.read(credentialsFile)
	if err != nil {
		return err
	}
	edited, err := p.readEdits()
	if err != nil {
		return err
	}

	for _, n := range p.after.Nodes {
		for _, r := range p.after.roles() {
			if err := p.putStores(n, r); err != nil {
				return err
			}
		}

		in := func(name string) string { return filepath.Join(n.directory(), name) }
		if p.dir.lacks(in(credentialsFile)) {
			p.dir.put(in(credentialsFile), credentials)
		}

		oldCluster := &p.after
		oldNode, existed := p.previous(n)
		if existed {
			oldCluster = p.before
		}
		isNewFile := p.lacksProperties(n)
		if existed && isNewFile {
			p.rewritten++
		}

		var err error
		if isNewFile {
			p.putNewProperties(n, edited)
		} else {
			err = p.putProperties(in(serverFile), oldCluster.serverProperties(oldNode), p.after.serverProperties(n))
		}
		err = errors.Join(
			err,
			p.putProperties(in(nodeClientFile), nodeClientProperties(oldNode), nodeClientProperties(n)),
			p.putProperties(in(uiFile), uiProperties(), uiProperties()),
		)

		if err == nil && !isNewFile && n.External != oldNode.External {
			err = p.putExternal(n)
		}
		if err == nil && n.Voter && !oldNode.Voter {
			err = p.putControllerAuth(in(serverFile))
		}
		// Only the option itself brings back a line that the operator has removed.
		if err == nil && p.fsync != "" {
			err = p.putFsync(in(serverFile))
		}
		if err == nil {
			err = p.putNotify(in(serverFile))
		}
		if err != nil {
			return err
		}
	}

	p.remindOfMachines()
	return nil
}

// previous returns a node as it was before this run, or as it is if it is new.
func (p *plan) previous(n node) (old node, existed bool) {
	if p.before != nil {
		for _, old := range p.before.Nodes {
			if old.ID == n.ID {
				return old, true
			}
		}
	}
	return n, false
}

// putProperties implements invariant 4.
func (p *plan) putProperties(name, before, after string) error {
	existing, err := p.dir.read(name)
	if errors.Is(err, fs.ErrNotExist) {
		p.dir.put(name, []byte(after))
		return nil
	}
	if err != nil {
		return err
	}
	updated, unplaced := carryOver(string(existing), before, after)
	p.dir.put(name, []byte(updated))
	if len(unplaced) > 0 {
		p.leaveToOperator(name, unplaced...)
	}
	return nil
}

func (p *plan) leaveToOperator(name string, lines ...string) {
	p.byHand = append(p.byHand, p.dir.join(name)+" has been edited, so set this there yourself:\n  "+strings.Join(lines, "\n  "))
}

// putStores gives a node the trust store and the key store of a role.
func (p *plan) putStores(n node, r role) error {
	trusted, err := p.dir.caCertificates(r.name, r.authority.trusted()...)
	if err != nil {
		return err
	}
	p.dir.put(filepath.Join(n.directory(), r.trustFile), encodeCertificates(raw(trusted)))
	ca, err := p.dir.caCertificates(r.name, r.authority.Current)
	if err != nil {
		return err
	}
	pair, err := p.newKeyPair(n, r, ca)
	if pair == nil || err != nil {
		return err
	}
	key, err := encodeKey(*pair)
	if err != nil {
		return err
	}
	p.dir.put(filepath.Join(n.directory(), r.keyFile), append(key, encodeCertificates(pair.Certificate)...))
	return nil
}

// newKeyPair returns nil if the node keeps the one that it has.
func (p *plan) newKeyPair(n node, r role, ca []*x509.Certificate) (*tls.Certificate, error) {
	external := r.authority.Current.External
	hosts := r.hosts(n)
	if external {
		own, err := p.ownKeyPair(n, hosts)
		if own != nil || err != nil {
			return own, err
		}
	}

	if external || !p.renew {
		path := p.dir.join(filepath.Join(n.directory(), r.keyFile))
		old, err := keystore.LoadPEM(path, path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%s: %w; remove it to get a new one", path, err)
		}
		if verify(old.Certificate, ca, p.now, hosts...) == nil {
			return nil, nil
		}

		// Nothing but a change of CA or address explains a file of ours that does not fit.
		previous, _ := p.previous(n)
		if err == nil && !external && p.step == "" && slices.Equal(r.hosts(previous), hosts) {
			return nil, fmt.Errorf("%s is not of this cluster's CA, or not for %s: move it away, or replace it with --renew; "+
				"give a certificate of your own with --client-cert", path, strings.Join(hosts, " and "))
		}
	}

	if external {
		return nil, fmt.Errorf("node %d needs a certificate of your CA for %s: give it with --client-cert", n.ID, strings.Join(hosts, " and "))
	}
	pair, err := p.dir.issue(r, p.now, hosts...)
	return &pair, err
}

// ownKeyPair returns the first --client-cert with all names of a node, or nil if none is meant for that node.
func (p *plan) ownKeyPair(n node, hosts []string) (*tls.Certificate, error) {
	var incomplete error
	for _, own := range p.ownCertificates {
		switch {
		case verifyHosts(own.Leaf, hosts) == nil:
			return &own.Certificate, nil
		case keystore.VerifyHost(own.Leaf, n.Host) == nil:
			incomplete = fmt.Errorf("%s is for %s, but lacks %s, which is that node's outside name", own.file, n.Host, n.External.Host)
		}
	}
	return nil, incomplete
}
