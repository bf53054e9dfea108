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
	next    func() (struct{}, bool) // continues the coroutine; false once it has ended
	stop    func()                  // makes yield return false, and waits for the end
	yield   func(struct{}) bool     // returns control to the caller of next
	waiting bool                    // a handler is suspended in await
	result  Event                   // passed from resume to await
}

// termEnded is the value of the panic that unwinds a handler.
type termEnded struct{}

// start runs body in a new coroutine, until it ends or suspends.
func (m *Machine) start(body func(*Machine)) {
	m.handler.next, m.handler.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer recoverTermEnded()
		m.handler.yield = yield
		body(m)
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

// advance runs the coroutine until it ends or suspends. It starts one if there is none.
func (m *Machine) advance() {
	if m.handler.next == nil {
		m.start((*Machine).handleAll)
		return
	}
	_, suspended := m.handler.next()
	if !suspended {
		m.handler = coroutine{}
	}
}

// suspend lets Step return, and waits for the next advance. If the term ends first, it does not return.
func (m *Machine) suspend() {
	resumed := m.handler.yield(struct{}{})
	if !resumed {
		panic(termEnded{})
	}
}

// resume passes the handler the ReadsDone or WritesDone that it waits for.
func (m *Machine) resume(tag Tag, result Event) {
	if !m.handler.waiting || tag != m.lastTag {
		return // of a term that has ended
	}
	m.handler.result = result
	m.advance()
}

// unwind ends the coroutine, if any, without running the rest of a handler that waits.
func (m *Machine) unwind() {
	if m.handler.stop != nil {
		m.handler.stop()
		m.handler = coroutine{}
	}
}

// await emits a Reads or Writes, and returns the result that a later Step receives.
func (m *Machine) await(request Effect) Event {
	m.emit(request)
	m.handler.waiting = true
	m.suspend()
	m.handler.waiting = false
	result := m.handler.result
	m.handler.result = nil // it may hold the state of every partition
	return result
}

// resign ends the term from within a handler. It does not return.
func (m *Machine) resign(reason string) {
	m.endTerm(reason)
	panic(termEnded{})
}
