package authorizer

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/security/acl"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/zookeeper"
	"barnabas/test/support/testseed"
)

// storedSlash is spelled out here, because stored data depends on it.
const storedSlash = "\u2afd"

var everyACL = acl.Filter{Resource: acl.AnyResource, Type: acl.AnyPattern, Operation: acl.AnyOperation, Permission: acl.AnyPermission}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startZooKeeper(t *testing.T) *zookeeper.Client {
	server, err := keeper.Open(keeper.Options{Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	t.Cleanup(func() { server.Close() })

	dial := func(ctx context.Context, _ string) (net.Conn, error) { return server.Dial(ctx) }
	zk, err := zookeeper.New(zookeeper.Options{Connect: "embedded", Dial: dial})
	must(t, err)
	must(t, zk.Start(t.Context()))
	t.Cleanup(zk.Close)
	return zk
}

func openAuthorizer(t *testing.T, zk *zookeeper.Client) *Authorizer {
	supported := func(context.Context) error { return nil }
	a, err := Open(t.Context(), Options{ZooKeeper: zk, Logger: slog.New(slog.DiscardHandler), CheckSlashes: supported})
	must(t, err)
	return a
}

func allowRead(user string, p acl.Pattern) acl.Binding {
	return acl.Binding{Pattern: p, Entry: acl.Entry{Principal: "User:" + user, Host: acl.Wildcard, Operation: acl.Read, Permission: acl.Allow}}
}

func group(name string) acl.Pattern {
	return acl.Pattern{Resource: acl.Group, Type: acl.Literal, Name: name}
}

func wantACLs(t *testing.T, whose string, a *Authorizer, want ...acl.Binding) {
	t.Helper()
	got := a.Policy().Find(everyACL)
	if len(got) != len(want) || slices.ContainsFunc(want, func(b acl.Binding) bool { return !slices.Contains(got, b) }) {
		t.Fatalf("ACLs of %s = %v, want %v", whose, got, want)
	}
}

func randomPattern(rng *rand.Rand) acl.Pattern {
	parts := []string{"/", "/", "/", ".", "..", "a", ":", `"`, "%2F", "ü", storedSlash}
	p := acl.Pattern{
		Resource: []acl.ResourceType{acl.Topic, acl.Group, acl.TransactionalID}[rng.IntN(3)],
		Type:     []acl.PatternType{acl.Literal, acl.Prefixed}[rng.IntN(2)],
	}
	for range 1 + rng.IntN(3) {
		p.Name += parts[rng.IntN(len(parts))]
	}
	return p
}

func TestRandomNamesSurviveStorageNotificationAndRestart(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	zk := startZooKeeper(t)
	writer, follower := openAuthorizer(t, zk), openAuthorizer(t, zk)
	model := map[acl.Binding]bool{}

	for range 600 {
		b := allowRead([]string{"alice", "bob"}[rng.IntN(2)], randomPattern(rng))
		name := b.Pattern.Name
		if rng.IntN(2) == 0 {
			err := writer.Create(t.Context(), []acl.Binding{b})[0]
			_, rejected := errors.AsType[InvalidError](err)
			if want := name == "." || name == ".." || strings.Contains(name, storedSlash); rejected != want || (err != nil && !want) {
				t.Fatalf("creating %v: error = %v, want a rejection: %t", b, err, want)
			}
			if !rejected {
				model[b] = true
			}
		} else {
			f := everyACL
			f.Name, f.Principal = &name, &b.Entry.Principal
			if rng.IntN(2) == 0 { // such a filter names its znode, and the others search
				f.Resource, f.Type = b.Pattern.Resource, b.Pattern.Type
			}
			before := len(model)
			maps.DeleteFunc(model, func(b acl.Binding, _ bool) bool { return f.MatchesPattern(b.Pattern) && f.MatchesEntry(b.Entry) })
			if d := writer.Delete(t.Context(), []acl.Filter{f})[0]; d.Err != nil || len(d.Deleted) != before-len(model) {
				t.Fatalf("deleting %v = %+v, want %d ACLs", b, d, before-len(model))
			}
		}

		want := slices.Collect(maps.Keys(model))
		must(t, follower.CatchUp(t.Context()))
		wantACLs(t, "the writer", writer, want...)
		wantACLs(t, "a notified broker", follower, want...)
	}
	wantACLs(t, "a restarted broker", openAuthorizer(t, zk), slices.Collect(maps.Keys(model))...)
}

func TestAnOlderACLWithTheReservedCharacterIsReadWithASlash(t *testing.T) {
	zk := startZooKeeper(t)
	b := allowRead("alice", group("a/b"))
	_, _, err := zk.CreateRecursive(t.Context(), "/kafka-acl/Group/a"+storedSlash+"b", acl.Encode([]acl.Entry{b.Entry}), zookeeper.Persistent)
	must(t, err)
	a := openAuthorizer(t, zk)
	wantACLs(t, "an upgraded broker", a, b)

	f := everyACL
	f.Resource, f.Type, f.Name = acl.Group, acl.Literal, new("a"+storedSlash+"b")
	must(t, a.Delete(t.Context(), []acl.Filter{f})[0].Err)
	wantACLs(t, "a broker after a deletion by the stored name", openAuthorizer(t, zk), b)

	f.Name = new("a/b")
	must(t, a.Delete(t.Context(), []acl.Filter{f})[0].Err)
	wantACLs(t, "a broker after a deletion by the listed name", openAuthorizer(t, zk))
}

func TestOnlyCreatingASlashNeedsSupport(t *testing.T) {
	zk := startZooKeeper(t)
	early, late, plain := allowRead("alice", group("a/b")), allowRead("alice", group("c/d")), allowRead("alice", group("e"))
	must(t, openAuthorizer(t, zk).Create(t.Context(), []acl.Binding{early})[0])

	unsupported := errors.New("an older broker is live")
	check := func(context.Context) error { return unsupported }
	a, err := Open(t.Context(), Options{ZooKeeper: zk, Logger: slog.New(slog.DiscardHandler), CheckSlashes: check})
	must(t, err)
	if errs, want := a.Create(t.Context(), []acl.Binding{late, plain}), []error{unsupported, nil}; !slices.Equal(errs, want) {
		t.Fatalf("errors beside an older broker = %v, want %v", errs, want)
	}
	wantACLs(t, "a broker beside an older one", a, early, plain)

	f := everyACL
	f.Name = &early.Pattern.Name
	must(t, a.Delete(t.Context(), []acl.Filter{f})[0].Err)
	wantACLs(t, "a broker after a deletion", a, plain)
}
