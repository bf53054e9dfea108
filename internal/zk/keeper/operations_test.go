package keeper

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/zk/jute"
)

// loadedCore is a core with a client and nodes that are expensive to serve.
type loadedCore struct {
	*core
	client *client
}

func numberedACL(scheme string, n int) (acl []jute.ACL) {
	for i := range n {
		acl = append(acl, jute.ACL{Perms: jute.PermAll, ID: jute.ID{Scheme: scheme, ID: fmt.Sprint(i, ":h")}})
	}
	return acl
}

func newLoadedCore(t *testing.T, identities int) loadedCore {
	o, err := quiet().withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	now := time.Unix(1, 0)
	c := loadedCore{core: newCore(image{}, make([]byte, 32), o, now)}
	c.client = c.connected("127.0.0.1", "127.0.0.1:1", now)
	c.connect(c.client, &jute.ConnectRequest{Timeout: 10000}, now)
	c.committed(c.takeBatch(), now)
	for i := range identities {
		c.identify(c.client, digestID(fmt.Append(nil, strings.Repeat("u", 400), i, ":password")))
	}
	c.serve(t, 1, jute.OpCreate, &jute.CreateRequest{Path: "/big", Data: make([]byte, 1<<20), ACL: append(numberedACL("digest", 30_000), jute.WorldACL()...)})
	c.serve(t, 1, jute.OpCreate, create("/big/"+strings.Repeat("n", 1<<20), "", jute.Ephemeral))
	c.client.out = nil
	return c
}

// serve sends a request up to times times behind a pending write, as far as the
// connection would be read, and returns the bytes sent.
func (c loadedCore) serve(t *testing.T, times int, op jute.Op, body jute.Record) (sent int) {
	var e jute.Encoder
	(&jute.RequestHeader{Op: op}).Encode(&e)
	if body != nil {
		body.Encode(&e)
	}
	now := time.Unix(1, 0)
	c.request(c.client, incoming{Op: jute.OpSync, body: &jute.PathRequest{Path: "/"}}, now)
	for ; times > 0 && !c.full(c.client) && sent < 1<<20; times-- {
		in, err := decodeRequest(e.B)
		if err != nil || in.bad {
			t.Fatalf("%v does not decode: %v", op, err)
		}
		c.request(c.client, in, now)
		sent += len(e.B)
	}
	c.committed(c.takeBatch(), now)
	return sent
}

func processCPU() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// costlyRequests returns, for each operation, the requests that cost most for their size.
func costlyRequests() map[jute.Op][]jute.Record {
	multi := func(n int, op jute.Op, body jute.Record) jute.Record {
		return &jute.MultiRequest{Ops: slices.Repeat([]jute.MultiOp{{Op: op, Request: body}}, n)}
	}
	auth := []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: "auth"}}}
	deep, long := strings.Repeat("/a", 200_000), numberedACL("sasl", 30_000)
	paths := slices.Repeat([]string{"/big"}, 30_000)
	watches := jute.SetWatchesRequest{Data: paths, Exist: paths, Child: paths}
	creates := func(mode jute.CreateMode) []jute.Record {
		return []jute.Record{create(deep, "", mode), &jute.CreateRequest{Path: "/big/x", ACL: long, Mode: mode}}
	}
	reads := []jute.Record{&jute.PathWatchRequest{Path: "/big", Watch: true}, &jute.PathWatchRequest{Path: deep, Watch: true}}
	byPath := []jute.Record{&jute.PathRequest{Path: "/big"}, &jute.PathRequest{Path: deep}}
	versioned := []jute.Record{&jute.PathVersionRequest{Path: "/big", Version: -1}, &jute.PathVersionRequest{Path: deep}}
	byType := []jute.Record{&jute.WatchTypeRequest{Path: deep, Type: jute.WatchTypeAny}}
	return map[jute.Op][]jute.Record{
		jute.OpCreate:          append(creates(jute.Persistent), &jute.CreateRequest{Path: "/s", ACL: auth, Mode: jute.PersistentSequential}),
		jute.OpCreate2:         creates(jute.EphemeralSequential),
		jute.OpCreateContainer: creates(jute.Container),
		jute.OpCreateTTL:       {&jute.CreateTTLRequest{Path: "/big/x", ACL: long, Mode: jute.PersistentTTL, TTL: 1}},
		jute.OpDelete:          versioned, jute.OpCheck: versioned,
		jute.OpExists: reads, jute.OpGetData: reads, jute.OpGetChildren: reads, jute.OpGetChildren2: reads,
		jute.OpGetACL: byPath, jute.OpSync: byPath, jute.OpGetEphemerals: byPath, jute.OpGetAllChildrenNumber: byPath,
		jute.OpSetData: {&jute.SetDataRequest{Path: "/big", Version: -1}},
		jute.OpSetACL:  {&jute.SetACLRequest{Path: "/big", ACL: long, Version: -1}, &jute.SetACLRequest{Path: "/big", ACL: auth, Version: -1}},
		jute.OpMulti: {
			multi(30_000, jute.OpCheck, versioned[0]),
			multi(5_000, jute.OpCreate, &jute.CreateRequest{Path: "/s", ACL: auth, Mode: jute.PersistentSequential}),
		},
		jute.OpMultiRead:    {multi(30_000, jute.OpGetData, reads[0]), multi(30_000, jute.OpGetChildren, &jute.PathWatchRequest{Path: "/"})},
		jute.OpSetWatches:   {&watches},
		jute.OpSetWatches2:  {&jute.SetWatches2Request{SetWatchesRequest: watches, PersistentRecursive: paths}},
		jute.OpAddWatch:     {&jute.AddWatchRequest{Path: deep, Mode: jute.WatchPersistentRecursive}},
		jute.OpCheckWatches: byType, jute.OpRemoveWatches: byType,
		jute.OpReconfig: {&jute.ReconfigRequest{Members: deep}},
		jute.OpSASL:     {&jute.SASLToken{Token: []byte(deep)}},
		jute.OpAuth:     {&jute.AuthPacket{Scheme: "digest", Auth: []byte(deep)}},
		jute.OpPing:     {nil}, jute.OpWhoAmI: {nil}, jute.OpCloseSession: {nil},
	}
}

// The CPU bound is process time, not wall time. It is far above a linear cost and
// far below a quadratic one.
//
//tier:interop works through large inputs
//race:off measures its own cost
func TestEveryOperationHasABoundedCost(t *testing.T) {
	requests := costlyRequests()
	for op := jute.Op(-20); op < 200; op++ {
		if jute.NewRequest(op) != nil && requests[op] == nil {
			t.Errorf("add the costliest %v to costlyRequests", op)
		}
	}
	for op, bodies := range requests {
		for i, body := range bodies {
			for _, identities := range []int{0, 1000} {
				c := newLoadedCore(t, identities)
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				began := processCPU()
				sent := c.serve(t, 300, op, body)
				cpu := processCPU() - began
				runtime.ReadMemStats(&after)
				// A buffer that grows by append allocates five times its final size.
				allocated, limit := int(after.TotalAlloc-before.TotalAlloc), 100*sent+8*minMultiReadLimit
				if allocated > limit || cpu > 10*time.Second {
					t.Errorf("%v %d with %d identities: %d bytes cost %d bytes and %v", op, i, identities, sent, allocated, cpu)
				}
			}
		}
	}
}
