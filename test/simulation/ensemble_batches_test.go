package simulation

import (
	"bufio"
	"encoding/binary"
	"io"
	"strings"

	"barnabas/internal/zk/jute"
)

// onOldServer is the broker whose ZooKeeper server has no multiRead.
const onOldServer host = 4

// serveVersion responds to the command srvr. If the connection is a session's, it returns its requests instead.
func serveVersion(c *conn) io.Reader {
	in := bufio.NewReader(c)
	if word, _ := in.Peek(4); string(word) != "srvr" {
		return in
	}

	version := "3.8.4"
	if c.peer.e.host == onOldServer {
		version = "3.5.9"
	}
	c.Write([]byte("Zookeeper version: " + version + "\n"))
	return nil
}

// batchOf returns the paths of a multiRead, or of a starting broker's transaction of states. Those of a
// controller begin with a check.
func batchOf(request []byte) (op jute.Op, paths []string) {
	var multi jute.MultiRequest
	op = jute.Op(binary.BigEndian.Uint32(request[8:]))
	if op != jute.OpMulti && op != jute.OpMultiRead || jute.Unmarshal(request[12:], &multi) != nil {
		return op, nil
	}

	for _, each := range multi.Ops {
		if get, ok := each.Request.(*jute.PathWatchRequest); ok {
			paths = append(paths, get.Path)
		} else if set, ok := each.Request.(*jute.SetDataRequest); ok && strings.HasSuffix(set.Path, "/state") {
			paths = append(paths, set.Path)
		} else {
			return op, nil
		}
	}
	return op, paths
}

// forwardBatch is forward for a batched request.
func (r *relay) forwardBatch(request []byte, op jute.Op, paths []string) bool {
	w, f := r.e.w, r.e.follower(r.host)
	if op == jute.OpMultiRead && r.host == onOldServer {
		w.history.violate(liveness, "broker %d has sent a multiRead to a server without it", r.host)
		return false
	}

	// Each write follows a read, which must leave some of these faults to it.
	lose := f.loseResponse && (op == jute.OpMulti || w.net.rng.chance(0.3))
	if f.beforeBatch != nil {
		lose = f.beforeBatch(op, paths)
	}
	response := r.roundTrip(request)
	if response == nil {
		return false
	}
	w.totals.countBatch(op, response)

	if lose {
		r.e.update(r.host, func(f *follower) { f.loseResponse = false })
		w.totals.lostBatches.Add(1)
		w.history.add("fault", "broker %d loses ZooKeeper's response to a %v of %d states", r.host, op, len(paths))
		return false
	}
	r.client.Write(response)
	return true
}

func (t *totals) countBatch(op jute.Op, response []byte) {
	if op == jute.OpMultiRead {
		t.batchedReads.Add(1)
		return
	}

	t.batchedWrites.Add(1)
	var multi jute.MultiResponse
	if jute.Unmarshal(response[4:], &jute.ReplyHeader{}, &multi) == nil && multi.Results[0].Op == jute.OpError {
		t.conflictingBatches.Add(1)
	}
}

// readBatch serves a multiRead from the snapshot.
func (l *lag) readBatch(request []byte) *jute.MultiResponse {
	var response jute.MultiResponse
	_, paths := batchOf(request)
	for _, path := range paths {
		result := jute.MultiResult{Op: jute.OpError, Err: jute.ErrNoNode}
		if n := l.tree.node(path); n != nil {
			result = jute.MultiResult{Op: jute.OpGetData, Data: n.Data, Stat: n.Stat}
		}
		response.Results = append(response.Results, result)
	}
	return &response
}
