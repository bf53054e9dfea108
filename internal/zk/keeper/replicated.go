package keeper

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"barnabas/internal/zk/jute"
)

// A replicated core either leads, and then works as a single server's, or follows, and
// then only replays the leader's batches. A batch is
//
//	long digest of the tree before the batch
//	the transaction log entries of its writes (txnlog.go); a sync has none
const (
	// MaxBatch bounds an encoded batch.
	MaxBatch = 64 << 20
	// batchTarget is the size at which a batch takes no further transaction.
	batchTarget = 1 << 20
	// entryOverhead bounds a log entry or multi operation without its path, data and ACL.
	entryOverhead = 64
)

// newFollowerCore returns a core with replicated state only.
func newFollowerCore(img image, h Header) *core {
	c := &core{tree: img.tree, lastZxid: h.Zxid, secret: h.Secret, lastSession: h.LastSession, sessions: map[int64]*session{}}
	c.tree.addFirstRecords()
	c.tree.startDigest()
	for id, timeout := range img.sessions {
		c.addSession(id, timeout)
	}
	for _, id := range h.Imported {
		if s := c.sessions[id]; s != nil {
			s.imported = true
		}
	}
	return c
}

func (c *core) addSession(id int64, timeout int32) {
	c.sessions[id] = &session{id: id, timeout: time.Duration(timeout) * time.Millisecond}
	c.lastSession = max(c.lastSession, id)
}

func (c *core) header() Header {
	h := Header{Zxid: c.lastZxid, Secret: c.secret, LastSession: c.lastSession}
	for id, s := range c.sessions {
		if s.imported {
			h.Imported = append(h.Imported, id)
		}
	}
	slices.Sort(h.Imported)
	return h
}

// restore replaces the replicated state of a follower with that of from.
func (c *core) restore(from *core) {
	c.tree, c.sessions, c.secret, c.lastZxid, c.lastSession = from.tree, from.sessions, from.secret, from.lastZxid, from.lastSession
}

func (c *core) skipEpochs(n int64) { c.lastZxid = (c.lastZxid>>32 + n) << 32 }

// lead makes a follower accept clients. Every session gets its full timeout again.
func (c *core) lead(now time.Time) {
	c.following, c.zxid = false, c.lastZxid
	c.lastSession = max(c.lastSession, firstSession(now)-1)
	clear(c.tree.quotas)
	c.tree.loadQuotas()
	for _, s := range c.sessions {
		c.expiry.touch(s, now, s.timeout)
	}
}

// follow discards all prepared writes and closes the connections that the core serves.
// A batch in flight may still be committed, and is then replayed.
func (c *core) follow(now time.Time) {
	if c.following {
		return
	}
	c.following = true
	if c.inFlight != nil {
		c.pending = slices.Concat(c.inFlight.txns, c.pending)
	}
	c.abortPending(now)
	for cl := range c.clients {
		if cl.timeout != 0 { // it has sent its connect request
			c.unwatchAll(cl)
			c.close(cl)
		}
	}
	for _, s := range c.sessions {
		c.expiry.remove(s)
	}
}

// takeReplicated returns the next batch. Unlike a single server's, every batch must be
// committed, because only that proves that this core still leads.
func (c *core) takeReplicated() *batch {
	if c.inFlight != nil || len(c.pending) == 0 {
		return nil
	}
	n, size := 1, c.pending[0].encodedSize()
	for ; n < len(c.pending); n++ {
		if size += c.pending[n].encodedSize(); size > batchTarget {
			break
		}
	}
	c.inFlight = &batch{txns: c.pending[:n:n]}
	if c.pending = c.pending[n:]; len(c.pending) == 0 {
		c.pending = nil
	}
	return c.inFlight
}

// encodedSize is an upper bound of the transaction's size in a batch.
func (t *txn) encodedSize() int {
	size := entryOverhead
	if t.op == jute.OpCloseSession {
		return size
	}
	for _, st := range t.steps {
		size += entryOverhead + len(st.path)
		if len(st.writes) == 0 || st.writes[0].r == nil {
			continue
		}
		size += len(st.writes[0].r.data)
		for _, a := range st.writes[0].r.acl {
			size += 12 + len(a.ID.Scheme) + len(a.ID.ID)
		}
	}
	return size
}

func encodeBatch(b *batch, digest uint64) []byte {
	out := binary.BigEndian.AppendUint64(make([]byte, 0, 256), digest)
	for _, t := range b.txns {
		if t.op == jute.OpCloseSession { // its paths are unbounded, and implied by the session
			short := *t
			short.steps, t = nil, &short
		}
		if t.zxid != 0 {
			out = appendEntry(out, t, nil)
		}
	}
	return out
}

// replay applies a batch of another core, and reports whether that core's tree was the
// same before it.
func (c *core) replay(batch []byte) (same bool, err error) {
	if len(batch) < 8 {
		return false, fmt.Errorf("%w: batch of %d bytes", ErrCorrupt, len(batch))
	}
	same = binary.BigEndian.Uint64(batch) == c.tree.digest
	img := image{tree: c.tree}
	for rest := batch[8:]; len(rest) > 0; {
		body := validEntry(rest)
		h, t, ok := decodeEntry(body)
		if !ok || h.zxid <= c.lastZxid {
			return same, fmt.Errorf("%w: invalid transaction %#x of type %d after %#x", ErrCorrupt, h.zxid, h.op, c.lastZxid)
		}
		rest, c.lastZxid = rest[len(body)+entryFixed:], h.zxid
		switch t.op {
		case jute.OpCreateSession:
			c.addSession(h.session, t.timeout)
			continue
		case jute.OpCloseSession:
			delete(c.sessions, h.session)
		}
		img.replay(h, t)
	}
	return same, nil
}

// startDigest makes the tree maintain its digest, the sum of the digests of its records.
func (t *tree) startDigest() {
	t.digested, t.digest = true, 0
	for _, n := range t.nodes {
		t.digest += t.digestOf(n.record)
	}
}

// digestOf hashes a record, or returns 0 if the tree has no digest. It omits the usage
// of quotas, which only the leader maintains. Batches store the result, so it must not
// change between versions.
func (t *tree) digestOf(r *record) uint64 {
	if !t.digested {
		return 0
	}
	h := uint64(14695981039346656037) // FNV-1a, over bytes of text and whole numbers
	mix := func(v int64) { h = (h ^ uint64(v)) * 1099511628211 }
	text := func(s string) {
		for i := range len(s) {
			mix(int64(s[i]))
		}
	}
	text(r.path)
	if r.data != nil && !(strings.HasPrefix(r.path, quotaPath) && nameOf(r.path) == statName) {
		mix(int64(crc32.ChecksumIEEE(r.data)))
	}
	for _, a := range r.acl {
		mix(int64(a.Perms))
		text(a.ID.Scheme)
		text(a.ID.ID)
	}
	for _, v := range [...]int64{r.czxid, r.mzxid, r.pzxid, r.ctime, r.mtime, int64(r.version), int64(r.cversion), int64(r.aversion), r.owner} {
		mix(v)
	}
	return h
}

// apachePassword is the password that Apache ZooKeeper gives a session: the first bytes
// of a java.util.Random that is seeded with the id (ZooKeeperServer.generatePasswd).
func apachePassword(id int64) []byte {
	const multiplier, mask = 0x5DEECE66D, 1<<48 - 1
	seed := (uint64(id) ^ 0xB3415C00 ^ multiplier) & mask
	password := make([]byte, 0, jute.PasswordSize)
	for len(password) < jute.PasswordSize {
		seed = (seed*multiplier + 11) & mask
		password = binary.LittleEndian.AppendUint32(password, uint32(seed>>16))
	}
	return password
}
