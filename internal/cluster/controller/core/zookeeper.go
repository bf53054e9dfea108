package core

import (
	"barnabas/internal/zk/jute"
)

// This file has the calls with which a handler waits for ZooKeeper. None of them returns if the
// term ends meanwhile (invariant 14).

// read performs reads in one round trip, and returns their results in order.
func (m *Machine) read(ops []Read) []ReadResult {
	if len(ops) == 0 {
		return nil
	}
	m.lastTag++
	done := m.await(Reads{m.lastTag, ops}).(ReadsDone)
	return done.Results
}

func (m *Machine) readOne(op Read) ReadResult { return m.read([]Read{op})[0] }

// namedRead is a read, and the variable that receives its result.
type namedRead struct {
	result *ReadResult
	op     Read
}

// readInto is read for znodes of different kinds, whose results need names.
func (m *Machine) readInto(reads []namedRead) {
	ops := make([]Read, len(reads))
	for i, r := range reads {
		ops[i] = r.op
	}
	results := m.read(ops)
	for i, result := range results {
		*reads[i].result = result
	}
}

// readAdminRequest reads and watches a znode that exists only while a request is pending.
func (m *Machine) readAdminRequest(path string) ReadResult {
	var watch, request ReadResult
	m.readInto([]namedRead{
		{&watch, Read{Kind: ReadExists, Path: path, Watch: true}}, // no other read watches a missing znode
		{&request, Read{Kind: ReadData, Path: path}},
	})
	return request
}

// write applies units, and returns their results in order. It resigns if the epoch check fails.
func (m *Machine) write(units []Unit) []UnitResult {
	if len(units) == 0 {
		return nil
	}
	m.lastTag++
	done := m.await(Writes{m.lastTag, units}).(WritesDone)
	if done.Moved {
		m.resign("the controller has moved: /controller_epoch changed")
	}
	return done.Results
}

// writeOne applies ops atomically.
func (m *Machine) writeOne(ops ...Op) UnitResult { return m.write([]Unit{ops})[0] }

// deleteOp deletes a znode, whatever its version.
func deleteOp(path string) Op { return Op{Kind: OpDelete, Path: path, Version: -1} }

// deleteFailed reports whether a znode that was to be deleted may still exist.
func deleteFailed(r UnitResult) bool { return r.Err != jute.OK && r.Err != jute.ErrNoNode }

// createFailed reports whether a znode that was to be created may still be missing.
func createFailed(r UnitResult) bool { return r.Err != jute.OK && r.Err != jute.ErrNodeExists }
