package provision

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/java/keystore"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/security"
	"barnabas/internal/sys/pacing"
)

const (
	nodeTimeout = 15 * time.Second
	// reloadPatience lets files that were copied just now be loaded, which takes up to 5 seconds.
	reloadPatience = 8 * time.Second
	checkPause     = 250 * time.Millisecond
)

// requirement is how much of the directory a node must have loaded. Each includes those before it.
type requirement int

const (
	// currentIssuer is a certificate of the current CA. That is enough to abandon the next one, which
	// nobody should have to copy to the nodes first.
	currentIssuer requirement = iota
	trustedCAs
	exactFiles // also the certificates in the node's directory
)

// checker asks the running nodes which certificates they have loaded. It logs in as a node, so
// that it depends on no password. It only reads the directory.
type checker struct {
	dir     *directory
	cluster *cluster
	want    requirement
	dialer  peer.Dialer
}

// checkLoaded reports the nodes that do not respond, or do not have the state of the directory.
func checkLoaded(ctx context.Context, path string, c *cluster, want requirement) error {
	k := checker{dir: &directory{path: path}, cluster: c, want: want}
	nodes := c.roles()[0]
	trusted, err := k.dir.caCertificates(nodes.name, nodes.authority.trusted()...)
	if err != nil {
		return err
	}
	login, err := k.dir.issue(nodes, time.Now(), "init.invalid")
	if err != nil {
		return err
	}
	secure := &tls.Config{Certificates: []tls.Certificate{login}, RootCAs: pool(trusted)}
	k.dialer = peer.TLS{Dialer: peer.Plaintext{}, Config: secure}

	failures := make([]error, len(c.Nodes))
	var asking sync.WaitGroup
	for i, n := range c.Nodes {
		asking.Go(func() {
			if err := k.await(ctx, n); err != nil {
				failures[i] = fmt.Errorf("  node %d at %s %w", n.ID, n.at(internalPort), err)
			}
		})
	}
	asking.Wait()
	return errors.Join(failures...)
}

func (k *checker) await(ctx context.Context, n node) error {
	conn := peer.New(peer.Options{
		Address:  peer.FixedAddress(n.at(internalPort)),
		ClientID: "barnabas-init", Timeout: nodeTimeout, Dialer: k.dialer,
	})
	defer conn.Close()
	deadline := time.Now().Add(reloadPatience)
	for {
		var stores security.Stores
		if err := command.Call(ctx, conn.Request, security.DescribeStores, struct{}{}, &stores); err != nil {
			// Not wrapped, because a connection error would be printed alone, without the node and the step.
			return fmt.Errorf("could not be asked, so check that it runs: %v", err)
		}
		err := k.compare(n, stores)
		if err == nil || time.Now().After(deadline) {
			return err
		}
		if !pacing.Sleep(ctx, checkPause) {
			return ctx.Err()
		}
	}
}

func (k *checker) compare(n node, stores security.Stores) error {
	for _, r := range k.cluster.roles() {
		for _, listener := range r.listeners {
			loaded, reported := stores[listener]
			switch {
			case loaded.Rejected != "" && k.want >= trustedCAs:
				return fmt.Errorf("has rejected its files: %s", strings.ReplaceAll(loaded.Rejected, "\n", "; "))
			case listener == "CONTROLLER" && !n.Voter:
				continue
			case !reported && listener == externalListener:
				return fmt.Errorf("has no listener for outside clients yet: restart it with %s", k.dir.join(filepath.Join(n.directory(), serverFile)))
			case !reported:
				return fmt.Errorf("has no TLS listener %s", listener)
			}
			if err := k.compareListener(n, r, loaded); err != nil {
				return err
			}
		}
	}
	return nil
}

func (k *checker) compareListener(n node, r role, loaded security.LoadedStores) error {
	path := func(name string) string { return k.dir.join(filepath.Join(n.directory(), name)) }
	trusted, err := k.dir.caCertificates(r.name, r.authority.trusted()...)
	if err != nil {
		return err
	}
	if k.want >= trustedCAs && !sameCertificates(raw(trusted), loaded.Trusted) {
		return fmt.Errorf("has not loaded %s", path(r.trustFile))
	}
	ca, err := k.dir.caCertificates(r.name, r.authority.Current)
	if err != nil {
		return err
	}

	current := verify(loaded.Chain, ca, time.Now(), n.Host) == nil
	if current && verify(loaded.Chain, ca, time.Now(), r.hosts(n)...) != nil {
		return fmt.Errorf("has a certificate without its outside name %s", n.External.Host)
	}
	if current && k.want == exactFiles {
		pair, err := keystore.LoadPEM(path(r.keyFile), path(r.keyFile))
		if err != nil {
			return fmt.Errorf("cannot be compared with its files: %w", err)
		}
		current = sameCertificates(pair.Certificate, loaded.Chain) // an intermediate may be all that was renewed
	}
	if !current {
		return fmt.Errorf("has not loaded %s", path(r.keyFile))
	}
	return nil
}

func sameCertificates(a, b [][]byte) bool {
	set := func(ders [][]byte) [][]byte {
		return slices.CompactFunc(slices.SortedFunc(slices.Values(ders), bytes.Compare), bytes.Equal)
	}
	return slices.EqualFunc(set(a), set(b), bytes.Equal)
}
