package users

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/cluster/revocation"
	"barnabas/internal/operation"
	"barnabas/internal/protocol/command"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// brokerTimeout is how long a broker has to store or to confirm a revocation.
	brokerTimeout = 10 * time.Second
	// surveyGrace is how long a hung broker may delay a revocation, once another has responded.
	surveyGrace  = 2 * time.Second
	loginBackoff = 100 * time.Millisecond
)

// Revocation ends the connections that used an earlier password of a user, and deletes the delegation
// tokens that it owns or has requested. Plan it before the password changes, and apply it afterwards.
type Revocation struct {
	user    string
	brokers []int32
	able    []int32 // those that have responded, and can revoke

	// Obstacle says why the access cannot be revoked, and what to do about that. It is "" if it can.
	Obstacle string
	// isOfBrokers means that brokers log in to each other as the user.
	isOfBrokers bool
}

// Revoked says where a user's access has ended, by broker id.
type Revoked struct {
	Confirmed []int32 `json:"confirmed,omitempty"`
	// Unreachable brokers end it when they reach ZooKeeper again.
	Unreachable []int32 `json:"unreachable,omitempty"`
	// Unsupported brokers are Kafka, and keep their connections.
	Unsupported []int32 `json:"unsupported,omitempty"`
}

// Warnings returns a sentence, without its capital, for each place where the access may remain.
func (r Revoked) Warnings(user string) (warnings []string) {
	for _, id := range r.Unsupported {
		warnings = append(warnings, fmt.Sprintf("broker %d is Kafka, so the open connections of %s remain there until it restarts.", id, user))
	}
	nobodyRevokes := len(r.Unsupported) > 0 && len(r.Confirmed) == 0
	for _, id := range r.Unreachable {
		outlook := "It ends the access of " + user + " when it returns."
		if nobodyRevokes {
			outlook = "The open connections of " + user + " may remain there."
		}
		warnings = append(warnings, fmt.Sprintf("broker %d is unreachable. %s", id, outlook))
	}
	if nobodyRevokes {
		warnings = append(warnings, fmt.Sprintf(`any delegation tokens of %s remain. "barnabas delegation-tokens" expires them.`, user))
	}
	return warnings
}

// PlanRevocation is for a change of the password, which may go ahead alone if the result has an Obstacle.
func PlanRevocation(ctx context.Context, client *kgo.Client, name string) (*Revocation, error) {
	r, err := surveyBrokers(ctx, client, name)
	if err != nil {
		return nil, err
	}
	_, err = awaitController(ctx, client) // for the change of the password, which follows
	return r, err
}

// PlanRevocationIfSupported is for the removal of a password, which goes ahead where no broker can
// revoke. It rejects a user that brokers log in with.
func PlanRevocationIfSupported(ctx context.Context, client *kgo.Client, name string) (*Revocation, error) {
	r, err := surveyBrokers(ctx, client, name)
	if err == nil && r.isOfBrokers {
		return nil, reject("%s", r.Obstacle)
	}
	return r, err
}

func surveyBrokers(ctx context.Context, client *kgo.Client, name string) (*Revocation, error) {
	cluster, err := operation.DescribeBrokers(ctx, client)
	if err != nil {
		return nil, err
	}
	r := &Revocation{user: name}
	for _, b := range cluster.Brokers {
		r.brokers = append(r.brokers, b.NodeID)
	}
	var failures []error
	for _, reply := range r.askAll(ctx, client, surveyGrace) {
		switch {
		case reply.InterBroker:
			r.isOfBrokers = true
			r.Obstacle = fmt.Sprintf("Broker %d logs in to the others as %s, so ending that user's access would cut them off from each other. "+
				"Give the brokers another user first.", reply.broker, name)
			return r, nil
		case reply.err == nil:
			r.able = append(r.able, reply.broker)
		case !reply.unsupported():
			failures = append(failures, fmt.Errorf("broker %d: %w", reply.broker, reply.err))
		}
	}
	if len(failures) == len(r.brokers) {
		return nil, errors.Join(errors.New("no broker has said whether it can revoke access"), errors.Join(failures...))
	}
	if len(r.able) == 0 {
		r.Obstacle = "The brokers are Kafka, which cannot revoke access. A restart of each closes its connections, " +
			`and "barnabas delegation-tokens" expires tokens.`
	}
	return r, nil
}

// Tokens returns the ids of the delegation tokens that the revocation deletes, as far as the caller
// may describe them.
func (r *Revocation) Tokens(ctx context.Context, client *kgo.Client) (ids []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	tokens, err := clientconn.Ask(ctx, client, func(ctx context.Context) (kadm.DelegationTokens, error) {
		return kadm.NewClient(client).DescribeDelegationTokens(ctx)
	})

	user := kadm.Principal{Type: "User", Name: r.user}
	for _, token := range tokens {
		if token.Owner == user || token.TokenRequesterPrincipal == user {
			ids = append(ids, token.TokenID)
		}
	}
	slices.Sort(ids)
	return ids, err
}

// Apply stores the revocation, and waits for the brokers. If the user is the caller's own, client
// must have the new password.
func (r *Revocation) Apply(ctx context.Context, client *kgo.Client) (Revoked, error) {
	var revoked Revoked
	// The password has changed, so an interruption must not leave the work half done.
	if err := r.store(context.WithoutCancel(ctx), client); err != nil {
		// Not wrapped: commands print only the cause of a network error, and this text matters more.
		return revoked, fmt.Errorf("the connections and tokens of %s may remain: %v", r.user, err)
	}
	unreachable := map[int32]bool{}
	for _, reply := range r.askAll(ctx, client, brokerTimeout) {
		switch {
		case reply.err == nil && len(r.able) > 0: // or else nothing was stored
			revoked.Confirmed = append(revoked.Confirmed, reply.broker)
		case reply.unsupported():
			revoked.Unsupported = append(revoked.Unsupported, reply.broker)
		default:
			unreachable[reply.broker] = true
		}
		for _, id := range reply.Unregistered {
			if !slices.Contains(r.brokers, id) {
				unreachable[id] = true
			}
		}
	}
	slices.Sort(revoked.Confirmed)
	slices.Sort(revoked.Unsupported)
	revoked.Unreachable = slices.Sorted(maps.Keys(unreachable))
	return revoked, nil
}

// store needs any one broker. The others learn of it from ZooKeeper.
func (r *Revocation) store(ctx context.Context, client *kgo.Client) (err error) {
	for _, id := range r.able {
		err = r.call(ctx, client, id, revocation.RevokeCommand, &struct{}{})
		if err == nil {
			break
		}
	}
	return err
}

type statusReply struct {
	revocation.Status
	broker int32
	err    error
}

func (s statusReply) unsupported() bool {
	return errors.Is(s.err, command.ErrUnsupported)
}

// askAll returns a reply for each broker, the fastest first. After a success, the others have only
// the grace period. Its goroutines end before it returns.
func (r *Revocation) askAll(ctx context.Context, client *kgo.Client, grace time.Duration) (all []statusReply) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	replies := make(chan statusReply)
	for _, id := range r.brokers {
		go func() {
			reply := statusReply{broker: id}
			reply.err = r.call(ctx, client, id, revocation.StatusCommand, &reply.Status)
			replies <- reply
		}()
	}
	var expired <-chan time.Time
	for len(all) < len(r.brokers) {
		select {
		case <-expired:
			cancel()
		case reply := <-replies:
			all = append(all, reply)
			if reply.err == nil && expired == nil {
				expired = time.After(grace)
			}
		}
	}
	return all
}

// call retries a failed login, since the broker may not yet know the caller's own new password.
func (r *Revocation) call(ctx context.Context, client *kgo.Client, broker int32, name string, response any) error {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	for {
		var err error
		if len(client.DiscoveredBrokers()) == 0 { // franz-go would ask one seed, which may hang
			_, err = operation.DescribeBrokers(ctx, client)
		}
		if err == nil {
			err = command.Call(ctx, client.Broker(int(broker)).RetriableRequest, name, revocation.Request{User: r.user}, response)
		}
		if !errors.Is(err, kerr.SaslAuthenticationFailed) {
			return err
		}
		if !pacing.Sleep(ctx, loginBackoff) {
			return err
		}
	}
}
