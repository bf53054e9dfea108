package core

import (
	"fmt"
	"iter"
	"runtime/debug"
)

// coroutine runs handlers, so that one can wait for ZooKeeper in the middle of a function. It
// runs only while the caller of Step or Stop is blocked in that call, so the machine needs no
// lock. See docs/decisions/controller-coroutine.md.
type coroutine struct {
	next   func() (struct{}, bool) // continues the handler; false once it has ended
	stop   func()                  // makes yield return false, and waits for the end
	yield  func(struct{}) bool     // returns control to the caller of next
	result Event                   // passed from resume to await
}

// termEnded is the value of the panic that unwinds a handler.
type termEnded struct{}

// start runs handler in a new coroutine, until it ends or waits for ZooKeeper.
func (m *Machine) start(handler func(*Machine)) {
	m.handler.next, m.handler.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer recoverTermEnded()
		m.handler.yield = yield
		handler(m)
	})
	m.advance()
}

func recoverTermEnded() {
	switch value := recover(); value.(type) {
	case nil, termEnded:
	default:
		// A bug. iter.Pull raises it again in Step, whose stack does not show where it happened.
		panic(fmt.Sprintf("%v\n\n%s", value, debug.Stack()))
	}
}

// advance runs the handler until it ends or waits for ZooKeeper.
func (m *Machine) advance() {
	_, waiting := m.handler.next()
	if !waiting {
		m.handler = coroutine{}
	}
}

// handling reports whether a handler has begun and not ended.
func (m *Machine) handling() bool { return m.handler.next != nil }

// resume passes the handler the ReadsDone or WritesDone that it waits for.
func (m *Machine) resume(tag Tag, result Event) {
	if !m.handling() || tag != m.lastTag {
		return // of a term that has ended
	}
	m.handler.result = result
	m.advance()
}

// unwind ends the handler that waits for ZooKeeper, if any, without running the rest of it.
func (m *Machine) unwind() {
	if m.handling() {
		m.handler.stop()
		m.handler = coroutine{}
	}
}

// await emits a Reads or Writes, lets Step return, and returns the result that a later Step
// receives. If the term ends first, it does not return.
func (m *Machine) await(request Effect) Event {
	m.emit(request)
	resumed := m.handler.yield(struct{}{})
	if !resumed {
		panic(termEnded{})
	}
	result := m.handler.result
	m.handler.result = nil // it may hold the state of every partition
	return result
}

// resign ends the term from within a handler. It does not return.
func (m *Machine) resign(reason string) {
	m.endTerm(reason)
	panic(termEnded{})
}
