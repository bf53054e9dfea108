package keeper

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/zk/jute"
)

func TestMultiReadResponseIsBounded(t *testing.T) {
	c := connect(t, open(t, quiet()))
	call(t, c, jute.OpCreate, create("/big", strings.Repeat("x", 1<<20), jute.Persistent), jute.OK)
	call(t, c, jute.OpCreate, create("/big/"+strings.Repeat("n", 1<<20), "", jute.Persistent), jute.OK)
	for _, op := range []jute.Op{jute.OpGetData, jute.OpGetChildren} {
		read := []jute.MultiOp{{Op: op, Request: &jute.PathWatchRequest{Path: "/big"}}}
		call(t, c, jute.OpMultiRead, &jute.MultiRequest{Ops: slices.Repeat(read, 400)}, jute.ErrBadArguments)
		f := call(t, c, jute.OpMultiRead, &jute.MultiRequest{Ops: slices.Repeat(read, 8)}, jute.OK)
		if n := len(f.Body.(*jute.MultiResponse).Results); n != 8 {
			t.Errorf("%v: results = %d, want 8", op, n)
		}
	}
}

// Reads that wait behind a write are all served when it commits, so their
// responses must count against the connection's limit before they exist.
func TestReadsBehindAWriteCountTheirResponses(t *testing.T) {
	o, err := quiet().withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	read := &jute.PathWatchRequest{Path: "/big"}
	for op, body := range map[jute.Op]jute.Record{
		jute.OpGetData:   read,
		jute.OpMultiRead: &jute.MultiRequest{Ops: []jute.MultiOp{{Op: jute.OpGetData, Request: read}}},
	} {
		now := time.Unix(1, 0)
		c := newCore(image{}, make([]byte, 32), o, now)
		cl := c.connected("127.0.0.1", "127.0.0.1:1", now)
		c.connect(cl, &jute.ConnectRequest{Timeout: 10000}, now)
		c.committed(c.takeBatch(), now)
		c.request(cl, incoming{Op: jute.OpCreate, body: create("/big", strings.Repeat("x", 1<<20), jute.Persistent)}, now)
		for i := 0; i < 50 && !c.full(cl); i++ {
			c.request(cl, incoming{Op: op, body: body, size: 20}, now)
		}
		c.committed(c.takeBatch(), now)
		if n := len(cl.out); n < 1<<20 || n > 2*maxOutstandingBytes || c.bytes != 0 {
			t.Errorf("%v: %d bytes of output, %d outstanding", op, n, c.bytes)
		}
	}
}

// With a quadratic search for duplicates this takes minutes.
//
//race:off has one goroutine
func TestLongACLsAreDeduplicated(t *testing.T) {
	var acl []jute.ACL
	for i := range 200_000 {
		acl = append(acl, jute.ACL{Perms: jute.PermAll, ID: jute.ID{Scheme: "sasl", ID: fmt.Sprint(i)}})
	}
	if got, err := fixACL(slices.Concat(acl, acl), nil, new(int)); err != jute.OK || !slices.Equal(got, acl) {
		t.Fatalf("deduplicated ACL = %d entries, %v; want the %d distinct ones", len(got), err, len(acl))
	}
}

func TestExpansionOfAuthEntriesIsBounded(t *testing.T) {
	var acl []jute.ACL
	var ids []jute.ID
	for i := range 1000 {
		acl = append(acl, jute.ACL{Perms: int32(i), ID: jute.ID{Scheme: "auth"}})
		ids = append(ids, digestID(fmt.Append(nil, "user", i, ":password")))
	}
	if got, err := fixACL(acl[:2], ids, new(int)); err != jute.OK || len(got) != 2000 {
		t.Errorf("expanded ACL = %d entries, %v; want 2000", len(got), err)
	}
	if got, err := fixACL(acl, ids, new(int)); err != jute.ErrInvalidACL {
		t.Errorf("ACL expanded beyond the limit = %d entries, %v; want ErrInvalidACL", len(got), err)
	}
}

func TestRestoredWatchesRequireReadPermission(t *testing.T) {
	s := open(t, quiet())
	owner, other := connect(t, s), connect(t, s)
	call(t, owner, jute.OpAuth, &jute.AuthPacket{Scheme: "digest", Auth: []byte("u:p")}, jute.OK)
	private := []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: "auth"}}}
	call(t, owner, jute.OpCreate, &jute.CreateRequest{Path: "/secret", ACL: private}, jute.OK)
	paths := []string{"/secret"}
	watches := jute.SetWatchesRequest{Data: paths, Exist: paths, Child: paths}
	for op, body := range map[jute.Op]jute.Record{
		jute.OpSetWatches:  &watches,
		jute.OpSetWatches2: &jute.SetWatches2Request{SetWatchesRequest: watches},
	} {
		if _, events, err := owner.Call(op, body); err != nil || len(events) != 3 {
			t.Errorf("events of the owner's %v = %v, %v; want 3", op, events, err)
		}
		if _, events, err := other.Call(op, body); err != nil || len(events) != 0 {
			t.Errorf("%v of another client: %v, %v", op, events, err)
		}
	}
	call(t, owner, jute.OpSetData, &jute.SetDataRequest{Path: "/secret", Version: -1}, jute.OK)
	if _, events, err := other.Call(jute.OpPing, nil); err != nil || len(events) != 0 {
		t.Errorf("the other client's events after a change = %v, %v; want none", events, err)
	}
}

func TestLongACLsGrantOnlyMatchingIdentities(t *testing.T) {
	acl := append(numberedACL("digest", 100), jute.ACL{Perms: jute.PermRead, ID: jute.ID{Scheme: "ip", ID: "10.0.0.0/8"}})
	for _, id := range []jute.ID{acl[7].ID, {Scheme: "sasl", ID: "7:h"}, {Scheme: "ip", ID: "10.1.2.3"}, {Scheme: "ip", ID: "11.1.2.3"}, superID, saslSuperID} {
		cl := &client{auth: []jute.ID{id}}
		for _, perm := range []int32{jute.PermRead, jute.PermWrite, jute.PermRead} {
			if got, want := cl.may(acl, perm), allowed(acl, perm, cl.auth); got != want {
				t.Errorf("%v, permission %d: %v, want %v", id, perm, got, want)
			}
		}
	}
}

func TestClientThatHasNotAuthenticatedHoldsLittleMemory(t *testing.T) {
	o := quiet()
	o.Auth = Authentication{Passwords: map[string]string{"u": "p"}, RequiredSchemes: []string{"sasl"}}
	s := open(t, o)
	for _, size := range []int{1 << 20, 1 << 10} {
		c, accepted := connect(t, s), 0
		for i := range 300 {
			f, _, err := c.Call(jute.OpAuth, &jute.AuthPacket{Scheme: "digest", Auth: fmt.Append(make([]byte, size), i)})
			if err != nil || f.Err != jute.OK {
				break
			}
			accepted += size
		}
		if accepted > unauthenticatedBytes || accepted == 0 && size < unauthenticatedBytes {
			t.Errorf("identities of %d bytes: %d bytes were accepted", size, accepted)
		}
	}
}
