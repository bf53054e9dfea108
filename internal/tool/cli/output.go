package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"barnabas/internal/sys/escape"
)

// PrintJSON writes one JSON document.
func (c *Call) PrintJSON(v any) error {
	c.printedJSON = true
	var document bytes.Buffer
	e := json.NewEncoder(&document)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return err
	}

	_, err := c.Out.Write(escape.JSON(document.Bytes()))
	return err
}

// Printf writes to standard output, unless that is JSON.
func (c *Call) Printf(format string, args ...any) {
	if !c.JSON {
		fmt.Fprintf(c.Out, format, args...)
	}
}

// Notef writes a line to standard error, except under the name of Kafka's script.
func (c *Call) Notef(format string, args ...any) {
	if !c.Script {
		fmt.Fprintln(c.Err, c.NameCluster(fmt.Sprintf(format, args...)))
	}
}

// Warnf is Notef for a warning.
func (c *Call) Warnf(format string, args ...any) {
	c.Notef("Warning: %s", fmt.Sprintf(format, args...))
}

// WarnOfRepeats warns of options that were given several times, although only the last value counts.
func (c *Call) WarnOfRepeats(names ...string) {
	for _, name := range names {
		if len(c.Args.All(name)) > 1 {
			c.Warnf("only the last --%s applies.", name)
		}
	}
}

// Progress is a progress bar. It appears only on a terminal, and not for short
// operations.
type Progress struct {
	c     *Call
	what  string
	Total int64
	next  time.Time // when it is drawn again
	drawn bool
}

// barEvery is the redraw interval of a progress bar.
const barEvery = 200 * time.Millisecond

func (c *Call) Progress(what string, total int64) *Progress {
	return &Progress{c: c, what: what, Total: total, next: time.Now().Add(barEvery)}
}

func (p *Progress) Show(done int64) {
	if p.Total < 1 || !p.startDrawing() {
		return
	}
	const width = 40
	full := int(width * done / p.Total)
	fmt.Fprintf(p.c.RawErr(), "\r[%s%s] %d of %d %s", strings.Repeat("#", full), strings.Repeat(".", width-full), done, p.Total, p.what)
}

// ShowCount is Show for an operation whose total is unknown.
func (p *Progress) ShowCount(done int64) {
	if p.startDrawing() {
		fmt.Fprintf(p.c.RawErr(), "\r%d %s", done, p.what)
	}
}

// startDrawing reports whether the bar is due, and then counts it as drawn.
func (p *Progress) startDrawing() bool {
	if !p.c.Screen || p.c.JSON {
		return false
	}
	now := time.Now()
	if now.Before(p.next) {
		return false
	}
	p.next, p.drawn = now.Add(barEvery), true
	return true
}

// End erases the bar.
func (p *Progress) End() {
	if p.drawn {
		fmt.Fprint(p.c.RawErr(), "\r\x1b[K")
		p.drawn = false
	}
}

// Bootstrap and CommandConfig are options of most commands.
var (
	Bootstrap     = Option{Name: "bootstrap-server", Arg: "host:port", Text: "The address of a broker of the cluster, or of several with commas between them."}
	CommandConfig = Option{Name: "command-config", Arg: "file", Text: "Client properties, such as those for TLS and SASL."}
)

// Counted returns a number with a noun, which gets an s unless the number is 1.
func Counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// Named returns a noun with the first few names, as in "topics a, b".
func Named(noun string, names []string) string {
	const most = 5
	switch {
	case len(names) == 1:
		return noun + " " + names[0]
	case len(names) > most:
		return fmt.Sprintf("%d %ss (%s, ...)", len(names), noun, strings.Join(names[:most], ", "))
	}
	return noun + "s " + strings.Join(names, ", ")
}
