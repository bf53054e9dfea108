package console

import (
	"testing"

	"barnabas/internal/tool/cli"
)

// countingPipe is an output that knows only how many bytes it holds.
type countingPipe struct{ unread int }

func (p *countingPipe) Write(data []byte) (int, error) {
	p.unread += len(data)
	return len(data), nil
}

func (p *countingPipe) Unread() (int, bool) { return p.unread, true }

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
