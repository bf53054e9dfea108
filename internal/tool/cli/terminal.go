package cli

import (
	"io"

	"barnabas/internal/sys/escape"
)

// terminal is a writer that escapes control characters other than newline and tab. Any client can
// choose the name of a group, a client id or a transactional id, and with it send escape sequences
// to an operator's terminal.
type terminal struct{ raw io.Writer }

// Write implements io.Writer.
func (t terminal) Write(p []byte) (int, error) {
	if _, err := io.WriteString(t.raw, escape.Controls(string(p), "\n\t")); err != nil {
		return 0, err
	}
	return len(p), nil
}

// guardTerminals makes Out and Err escape control characters if they are terminals.
func (c *Call) guardTerminals() {
	if c.Scrolls {
		c.Out = terminal{c.RawOut()}
	}
	if c.Screen {
		c.Err = terminal{c.RawErr()}
	}
}

// RawOut returns Out without the escaping of control characters.
func (c *Call) RawOut() io.Writer { return unguarded(c.Out) }

// RawErr returns Err without the escaping of control characters.
func (c *Call) RawErr() io.Writer { return unguarded(c.Err) }

func unguarded(w io.Writer) io.Writer {
	if t, ok := w.(terminal); ok {
		return t.raw
	}
	return w
}

// Escape returns a name as a terminal should show it: on one line, and without control characters.
// Pipes, files and Kafka's scripts get it unchanged.
func (c *Call) Escape(name string) string {
	if c.Script || !c.Scrolls {
		return name
	}
	return escape.Controls(name, "")
}
