package logburst

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// gatedOutput blocks writes until open is closed.
type gatedOutput struct {
	open chan struct{}
	text bytes.Buffer
}

func (o *gatedOutput) Write(b []byte) (int, error) {
	<-o.open
	return o.text.Write(b)
}

func TestStalledOutputDelaysOneLineAndKeepsABoundedBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, dropped := &gatedOutput{open: make(chan struct{})}, make(chan int, 1)
		w := NewWriter(out, func(lines int) { dropped <- lines })
		line := func(i int) string { return fmt.Sprintf("%1023d\n", i) }
		const kept = 1 + maxPending/1024
		var want strings.Builder
		start := time.Now()
		for i := range kept + 7 {
			if fmt.Fprint(w, line(i)); i < kept {
				want.WriteString(line(i))
			}
		}
		if waited := time.Since(start); waited != stallAfter {
			t.Errorf("waited for %v of virtual time", waited)
		}
		close(out.open)
		w.Flush(time.Minute)
		if n := <-dropped; n != 7 || out.text.String() != want.String() {
			t.Errorf("dropped %d lines and wrote %d bytes of %d", n, out.text.Len(), want.Len())
		}
		if fmt.Fprint(w, "later\n"); !strings.HasSuffix(out.text.String(), "later\n") {
			t.Error("after the stall, Write returned before the line was written")
		}
	})
}
