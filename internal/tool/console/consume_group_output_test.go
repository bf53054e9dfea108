package console

import (
	"testing"
	"testing/synctest"

	"barnabas/internal/tool/cli"
)

// countingPipe is an output that knows only how many bytes it holds.
type countingPipe struct {
	unread      int
	beforeCount func() // optional
}

func (p *countingPipe) Write(data []byte) (int, error) {
	p.unread += len(data)
	return len(data), nil
}

func (p *countingPipe) Unread() (int, bool) {
	if p.beforeCount != nil {
		p.beforeCount()
	}
	return p.unread, true
}

func TestAReaderThatHasTakenARecordMayStall(t *testing.T) {
	pipe := &countingPipe{}
	output := newGroupOutput(&cli.Call{Context: t.Context(), Out: pipe})
	m := member{sink: &groupSink{output: output, ledger: newLedger()}}
	if _, err := output.Write([]byte("1\n2\n")); err != nil {
		t.Fatal(err)
	}

	for _, step := range []struct {
		name   string
		unread int
		want   bool
	}{
		{"before any read", 4, false},
		{"after a record", 2, true},
		{"after another writer's line", 20, true},
	} {
		pipe.unread = step.unread
		m.sink.observe()
		if got := m.outlastsStall(); got != step.want {
			t.Errorf("outlasting a stall %s = %t, want %t", step.name, got, step.want)
		}
	}
}

func TestAPipeIsSharedOnlyAfterManyWritesOfAnotherProgram(t *testing.T) {
	for writes, want := range map[int]bool{mostForeignWrites: false, mostForeignWrites + 1: true} {
		synctest.Test(t, func(t *testing.T) {
			pipe := &countingPipe{}
			output := newGroupOutput(&cli.Call{Context: t.Context(), Out: pipe})
			if _, err := output.Write([]byte("1\n")); err != nil {
				t.Fatal(err)
			}

			// The other program adds a byte before each count, until the reader empties the pipe.
			counts := 0
			pipe.beforeCount = func() {
				pipe.unread++
				if counts++; counts > writes {
					pipe.unread = 0
				}
			}

			if err := output.awaitTaken(); err != nil || output.isShared != want {
				t.Errorf("after %d foreign writes, shared = %t with error %v, want %t", writes, output.isShared, err, want)
			}
		})
	}
}
