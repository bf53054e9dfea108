package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/protocol/problem"
	"barnabas/internal/zk/jute"
)

// sessionRenewalBackoff is the delay before an expired session is tried again.
const sessionRenewalBackoff = 100 * time.Millisecond

// confirmAccess applies the changes to credentials, listeners and ACLs that were
// made since they were loaded. Recovering logs and rejoining can take minutes,
// and clients are waiting in the backlog by then.
func (b *Broker) confirmAccess(ctx context.Context) error {
	for {
		err := b.configs.CatchUp(ctx)
		if err == nil && b.authorizer != nil {
			err = b.authorizer.CatchUp(ctx)
		}
		if err == nil && b.tokens != nil {
			err = b.tokens.CatchUp(ctx)
		}
		if err == nil {
			b.warnIfNoUsers()
			return b.unappliedAccess()
		}
		if !errors.Is(err, jute.ErrSessionExpired) {
			return fmt.Errorf("reading changes to access settings from ZooKeeper: %w", err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-b.failed:
			return err
		case <-time.After(sessionRenewalBackoff): // watch renews the session
		}
	}
}

// unappliedAccess reports the stored access settings that are not in effect.
func (b *Broker) unappliedAccess() (err error) {
	for _, w := range b.config.Load().UnappliedAccess() {
		err = errors.Join(err, fmt.Errorf("dynamic config %s controls access but is invalid (%s); remove it with: "+
			"barnabas configs --zookeeper HOST:PORT --alter --broker %d --delete-config %[1]s", problem.Quote(w.Key), w.Text, b.info.ID))
	}
	return err
}

func (b *Broker) warnIfNoUsers() {
	for _, l := range b.config.Load().Listeners() {
		if b.security.Listener(l.Name).OnlySCRAM() && b.security.Users.Empty() {
			b.log.Warn("listener accepts only SCRAM, but no SCRAM user exists; see docs/operate/security/sasl.md for the first one", "listener", l.Name)
		}
	}
}
