package console

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"barnabas/internal/tool/cli"
)

func TestALastLineWithoutANewlineNeedsACleanEndOfInput(t *testing.T) {
	for name, c := range map[string]struct {
		end         error
		signalAfter time.Duration
		want        []string
		wantErr     error
	}{
		"the input ends":                  {io.EOF, time.Hour, []string{"a", "b", "c", "half"}, nil},
		"a read fails":                    {io.ErrNoProgress, time.Hour, []string{"a", "b", "c"}, io.ErrNoProgress},
		"a signal interrupts the read":    {context.Canceled, 0, []string{"a", "b", "c"}, context.Canceled},
		"the pipe ends before the signal": {io.EOF, 100 * time.Millisecond, []string{"a", "b", "c"}, context.Canceled},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer time.AfterFunc(c.signalAfter, cancel).Stop()
			in := io.MultiReader(strings.NewReader("a\r\nb\rc\nhalf"), iotest.ErrReader(c.end))
			lines := scanLines(&cli.Call{Context: ctx, Piped: true}, in)
			var got []string
			for lines.Scan() {
				got = append(got, lines.Text())
			}
			if !slices.Equal(got, c.want) || !errors.Is(lines.Err(), c.wantErr) {
				t.Errorf("%s: lines = %q, %v; want %q, %v", name, got, lines.Err(), c.want, c.wantErr)
			}
		})
	}
}
