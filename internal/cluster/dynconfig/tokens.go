package dynconfig

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"log/slog"
	"math"
	"slices"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// Tokens keeps delegation tokens in Kafka's znodes, and a cache current with
// them. Only its Follower writes the cache. A token and its notification change
// in one transaction. Errors that a client caused are of type [wire.Code].
type Tokens struct {
	*Follower
	zk     *zookeeper.Client
	log    *slog.Logger
	config *config.Broker // the token properties need a restart
	cache  *security.Tokens
	now    func() time.Time // the cluster's clock
}

// OpenTokens loads all tokens into cache. The caller then runs Run and Purge.
func OpenTokens(ctx context.Context, zk *zookeeper.Client, c *config.Broker, cache *security.Tokens, now func() time.Time,
	log *slog.Logger) (*Tokens, error) {
	t := &Tokens{zk: zk, log: log, config: c, cache: cache, now: now}
	t.Follower = NewFollower(FollowerOptions{
		ZooKeeper: zk, Logger: log, Path: znode.DelegationTokenChanges, Prefix: znode.DelegationTokenChangePrefix,
		Reload: t.reload, Changed: t.changed,
	})
	// One by one, because with zookeeper.set.acl they get different ACLs.
	for _, path := range znode.TokenBootPaths() {
		if err := zk.EnsurePaths(ctx, path); err != nil {
			return nil, err
		}
	}
	return t, t.CatchUp(ctx)
}

func (t *Tokens) reload(ctx context.Context) error {
	ids, err := NewStore(t.zk).Children(ctx, znode.DelegationTokens)
	if err != nil && !errors.Is(err, jute.ErrNoNode) {
		return err
	}
	for _, cached := range t.cache.All() {
		ids = append(ids, cached.ID)
	}
	return t.load(ctx, ids)
}

func (t *Tokens) changed(ctx context.Context, notifications [][]byte) error {
	var ids []string
	for _, id := range notifications {
		if zookeeper.ValidatePath(znode.DelegationTokenPath(string(id))) == nil {
			ids = append(ids, string(id))
		}
	}
	return t.load(ctx, ids)
}

func (t *Tokens) load(ctx context.Context, ids []string) error {
	slices.Sort(ids)
	ids = slices.Compact(ids)
	paths := make([]string, len(ids))
	for i, id := range ids {
		paths[i] = znode.DelegationTokenPath(id)
	}
	reads, err := t.zk.GetMany(ctx, paths, false)
	if err != nil {
		return err
	}
	for i, r := range reads {
		var token *security.Token
		if err = r.Err; err == nil {
			token, err = t.decode(ids[i], r.Data)
		}
		if err != nil && !errors.Is(err, jute.ErrNoNode) {
			t.log.Error("ignoring unreadable delegation token", "path", paths[i], "err", err)
		}
		t.cache.Set(ids[i], token)
	}
	return nil
}

func (t *Tokens) decode(id string, data []byte) (*security.Token, error) {
	info, err := znode.DecodeDelegationToken(data)
	if err != nil {
		return nil, err
	}
	if info.ID != id {
		return nil, errors.New("tokenId differs from the name of the znode")
	}
	return security.NewToken(info, t.config.TokenSecret()), nil
}

// commit applies op with its notification, and waits for the cache to show it.
func (t *Tokens) commit(ctx context.Context, id string, op zookeeper.Op) error {
	notify := zookeeper.CreateOp(znode.DelegationTokenChanges+"/"+znode.DelegationTokenChangePrefix, []byte(id), zookeeper.PersistentSequential)
	err := t.zk.Retry(ctx, func() error {
		_, err := t.zk.Multi(ctx, op, notify)
		return err
	})
	if err != nil && !errors.Is(err, jute.ErrNodeExists) { // ids are random: an earlier attempt created it
		return err
	}
	return t.CatchUp(ctx)
}

// millisAfter adds a period that may be as large as a client likes.
func millisAfter(now time.Time, period int64) int64 {
	return now.UnixMilli() + min(period, math.MaxInt64-now.UnixMilli())
}

// Create issues a token. A lifetime of 0 or less is the longest allowed.
func (t *Tokens) Create(ctx context.Context, owner, requester string, renewers []string, lifetimeMs int64) (*security.Token, error) {
	if limit := t.config.Int64("delegation.token.max.lifetime.ms"); lifetimeMs <= 0 || lifetimeMs > limit {
		lifetimeMs = limit
	}
	var id [16]byte
	rand.Read(id[:])
	id[0] &= 0x7f // so that it does not start with a dash, like a flag
	now := t.now()
	info := znode.DelegationToken{
		Version: 3, ID: base64.RawURLEncoding.EncodeToString(id[:]), Owner: owner, Requester: requester, Renewers: renewers,
		IssueTimestamp: now.UnixMilli(), MaxTimestamp: millisAfter(now, lifetimeMs),
		ExpiryTimestamp: millisAfter(now, min(lifetimeMs, t.config.Int64("delegation.token.expiry.time.ms"))),
	}
	if owner == requester {
		info.Version = 1 // the only one that Kafka before 3.3 reads
	}
	if err := t.commit(ctx, info.ID, zookeeper.CreateOp(znode.DelegationTokenPath(info.ID), info.Encode(), zookeeper.Persistent)); err != nil {
		return nil, err
	}
	t.log.Info("created delegation token", "token_id", info.ID, "owner", owner, "requester", requester)
	return security.NewToken(info, t.config.TokenSecret()), nil
}

// All returns the current tokens.
func (t *Tokens) All(ctx context.Context) ([]*security.Token, error) {
	err := t.CatchUp(ctx)
	return t.cache.All(), err
}

// Renew is Expire, but a negative period means delegation.token.expiry.time.ms.
func (t *Tokens) Renew(ctx context.Context, principal string, hmac []byte, periodMs int64) (expiry int64, err error) {
	if periodMs < 0 {
		periodMs = t.config.Int64("delegation.token.expiry.time.ms")
	}
	return t.Expire(ctx, principal, hmac, periodMs)
}

// IDOf returns the id of the token with an HMAC, or "" if this broker knows none.
func (t *Tokens) IDOf(hmac []byte) string {
	if token := t.cache.ByHMAC(hmac); token != nil {
		return token.ID
	}
	return ""
}

// Expire makes a token expire after a period. A negative period deletes it.
func (t *Tokens) Expire(ctx context.Context, principal string, hmac []byte, periodMs int64) (expiry int64, err error) {
	if err := t.CatchUp(ctx); err != nil {
		return 0, err
	}
	cached := t.cache.ByHMAC(hmac)
	if cached == nil {
		return 0, wire.DelegationTokenNotFound
	}
	if !cached.MayRenew(principal) {
		return 0, wire.DelegationTokenOwnerMismatch
	}
	err = t.update(ctx, cached.ID, func(token *security.Token) ([]byte, error) {
		now, info := t.now(), token.DelegationToken
		if expiry = now.UnixMilli(); periodMs < 0 {
			return nil, nil
		}
		if token.Expiry().Before(now) {
			return nil, wire.DelegationTokenExpired
		}
		expiry = min(info.MaxTimestamp, millisAfter(now, periodMs))
		info.ExpiryTimestamp = expiry
		return info.Encode(), nil
	})
	if err == nil {
		t.log.Info("changed delegation token expiry", "token_id", cached.ID, "principal", principal, "expiry", time.UnixMilli(expiry))
	}
	return expiry, err
}

// update stores what change returns, or deletes the token if that is nil. It is
// conditional, so a concurrent renewal cannot bring back a deleted token.
func (t *Tokens) update(ctx context.Context, id string, change func(*security.Token) ([]byte, error)) error {
	path := znode.DelegationTokenPath(id)
	attempt := func() error {
		data, stat, err := NewStore(t.zk).Get(ctx, path)
		if err != nil {
			return err
		}
		token, err := t.decode(id, data)
		if err != nil {
			return err
		}
		if data, err = change(token); err != nil {
			return err
		}
		if data == nil {
			return t.commit(ctx, id, zookeeper.DeleteOp(path, stat.Version))
		}
		return t.commit(ctx, id, zookeeper.SetOp(path, data, stat.Version))
	}
	for {
		if err := attempt(); errors.Is(err, jute.ErrNoNode) {
			return wire.DelegationTokenNotFound
		} else if !errors.Is(err, jute.ErrBadVersion) {
			return err
		}
	}
}

// Delete deletes a token, unless it is gone already.
func (t *Tokens) Delete(ctx context.Context, id string) error {
	err := t.commit(ctx, id, zookeeper.DeleteOp(znode.DelegationTokenPath(id), zookeeper.AnyVersion))
	if errors.Is(err, jute.ErrNoNode) {
		return nil
	}
	return err
}

// DeleteOlder deletes the tokens that a principal owns or has requested, and that were created
// before a ZooKeeper transaction. Several brokers may do so at once.
func (t *Tokens) DeleteOlder(ctx context.Context, principal string, zxid int64) error {
	tokens, err := t.All(ctx)
	if err != nil {
		return err
	}
	for _, token := range tokens {
		if token.Owner != principal && token.Requester != principal {
			continue
		}
		stat, exists, err := NewStore(t.zk).Exists(ctx, znode.DelegationTokenPath(token.ID))
		if err != nil {
			return err
		}
		if !exists || stat.Czxid > zxid {
			continue
		}
		if err := t.Delete(ctx, token.ID); err != nil {
			return err
		}
		t.log.Info("deleted revoked delegation token", "token_id", token.ID, "owner", token.Owner)
	}
	return t.CatchUp(ctx) // for those that another broker has deleted
}

var errRenewed = errors.New("the token has been renewed")

// Purge deletes expired tokens while this broker is the controller, until ctx ends.
// trustsClock reports whether anything may be deleted by a time.
func (t *Tokens) Purge(ctx context.Context, isController func() bool, trustsClock func(time.Time) bool) {
	for {
		if !pacing.Sleep(ctx, t.config.Duration("delegation.token.expiry.check.interval.ms")) {
			return
		}

		now := t.now()
		if !trustsClock(now) {
			continue
		}
		for _, cached := range t.cache.All() {
			if cached.Expiry().After(now) || !isController() {
				continue
			}
			err := t.update(ctx, cached.ID, func(token *security.Token) ([]byte, error) {
				if token.Expiry().After(now) {
					return nil, errRenewed
				}
				return nil, nil
			})
			if err == nil {
				t.log.Info("deleted expired delegation token", "token_id", cached.ID, "owner", cached.Owner)
			} else if ctx.Err() == nil && !errors.Is(err, errRenewed) && !errors.Is(err, wire.DelegationTokenNotFound) {
				t.log.Warn("failed to delete expired delegation token", "token_id", cached.ID, "err", err)
			}
		}
	}
}
