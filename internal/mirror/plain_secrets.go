package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/mirror/state"
)

// This file keeps the credentials of links from being stored in clear text, and encrypts those that are.

// encryptionInterval is how often the controller asks whether all brokers could decrypt such credentials.
const encryptionInterval = 5 * time.Second

var errPlainSecret = errors.New("ZooKeeper would store the link's credentials in clear text; " +
	"set the same password.encoder.secret on all brokers of this cluster, and restart them first")

// replaceSecrets sets a link's credentials, unless they would be stored in clear text. A link that has such
// credentials already, as old shows, may still follow again or get a new password.
func (m *Manager) replaceSecrets(link *state.LinkNode, old state.LinkNode, secrets map[string]string) error {
	if err := link.SetSecrets(m.o.Broker.Config.Load(), secrets); err != nil {
		return err
	}
	if link.StoresPlainSecret() && !old.StoresPlainSecret() {
		return errPlainSecret
	}
	return nil
}

// CheckImport returns an error if [Manager.Import] would store credentials in clear text.
func (m *Manager) CheckImport(data []byte) error {
	list, err := decodeLinks(data)
	for _, e := range list {
		if err := m.replaceSecrets(&state.LinkNode{}, state.LinkNode{}, e.Secrets); err != nil {
			return importError(e.Link.Name, err)
		}
	}
	return err
}

// LinkWithLogin returns the name of an exported link that only brokers with password.encoder.secret import, or "".
func LinkWithLogin(data []byte) (string, error) {
	list, err := decodeLinks(data)
	for _, e := range list {
		if state.NeedEncryption(e.Secrets) {
			return e.Link.Name, nil
		}
	}
	return "", err
}

// PlainImportError returns the error of [Manager.CheckImport] for such a link.
func PlainImportError(link string) error { return importError(link, errPlainSecret) }

func importError(link string, err error) error {
	return fmt.Errorf("the backup has the link %s: %w", link, err)
}

// encryption is the state of the attempts to encrypt credentials. It belongs to supervise.
type encryption struct {
	tried   time.Time
	failure string // the last one that was logged
}

// encryptSecrets encrypts the credentials that are stored in clear text, once every broker can decrypt them.
// It reports whether it should be called again.
func (m *Manager) encryptSecrets(e *encryption) (pending bool) {
	plain := slices.DeleteFunc(slices.Collect(maps.Values(m.state().Links)), func(l state.LinkNode) bool { return !l.StoresPlainSecret() })
	if len(plain) == 0 || !m.o.Broker.Config.Load().Has("password.encoder.secret") {
		return false
	}
	if !m.o.Controller.IsActive() || time.Since(e.tried) < encryptionInterval {
		return true
	}

	// A controller that has only just started may not know the other brokers yet.
	isFirst := e.tried.IsZero()
	e.tried = time.Now()
	if isFirst || !m.allBrokersServe() {
		return true
	}

	ctx, cancel := context.WithTimeout(m.ctx, sourceTimeout)
	defer cancel()
	for _, link := range plain {
		err := m.encryptSecretsOf(ctx, link)
		if err == nil {
			m.log.Info("encrypted the credentials of a link", "link", link.Name)
			continue
		}
		if err.Error() != e.failure {
			e.failure = err.Error()
			m.log.Info("cannot encrypt the credentials of links yet", "err", err)
		}
		break
	}
	return true
}

// allBrokersServe is false while a broker is down that has replicas, or that this one has seen alive. It may
// return without the secret, and could then copy no partition.
func (m *Manager) allBrokersServe() bool {
	cluster := m.o.Broker.Metadata.Cluster()
	others := cluster.Others(m.o.Broker.ID).Brokers
	return len(m.o.Brokers()) == len(others)+1 && len(m.o.Broker.Metadata.Fenced(cluster)) == 0
}

func (m *Manager) encryptSecretsOf(ctx context.Context, link state.LinkNode) error {
	c := m.o.Broker.Config.Load()
	secrets, err := link.DecodeSecrets(c)
	if err != nil {
		return err
	}
	var probe checkRequest
	if err := probe.SetSecrets(c, secrets); err != nil {
		return err
	}
	if _, err := askAll[struct{}](ctx, m, checkCommand, probe); err != nil {
		return err
	}

	return m.store.update(ctx, func(next *state.Tree) error {
		stored := next.Links[link.Name]
		if stored.ID != link.ID || stored.Secrets != link.Secrets {
			return errLinkChanged
		}
		stored.Secrets, stored.Encrypted = probe.Secrets, probe.Encrypted
		next.Links[link.Name] = stored
		return nil
	})
}
