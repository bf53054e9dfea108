// Package journal gives lines their priority if systemd's journal reads them. Without
// that, the journal files every line as information. See sd-daemon(3) and systemd.exec(5).
//
// It has no state, and changes no output that goes elsewhere.
package journal

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"syscall"
)

const errorPrefix = "<3>"

// prefixes are syslog's priorities, by the name of slog's level.
var prefixes = map[string]string{"ERROR": errorPrefix, "WARN": "<4>", "INFO": "<6>", "DEBUG": "<7>"}

// reads reports whether w is the journal's stream. A process also inherits
// the variable if a script has redirected its output.
func reads(w io.Writer) bool {
	stream := os.Getenv("JOURNAL_STREAM")
	file, isFile := w.(*os.File)
	if stream == "" || !isFile {
		return false
	}

	info, err := file.Stat()
	if err != nil {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stream == fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)
}

// PrintError writes a message, of which each line is an error to the journal.
func PrintError(w io.Writer, message string) {
	if reads(w) {
		message = errorPrefix + strings.ReplaceAll(message, "\n", "\n"+errorPrefix)
	}
	fmt.Fprintln(w, message)
}

// ForLog returns the writer for one of slog's handlers whose lines reach stream through out.
func ForLog(out, stream io.Writer) io.Writer {
	if !reads(stream) {
		return out
	}
	return logWriter{out, regexp.MustCompile(`^(?:time=\S+ level=|\{"time":"[^"]+","level":")([A-Z]+)`)}
}

// logWriter relies on slog's handlers, which write one whole line at a time.
type logWriter struct {
	out   io.Writer
	level *regexp.Regexp
}

func (w logWriter) Write(line []byte) (int, error) {
	var prefix string
	if match := w.level.FindSubmatch(line); match != nil {
		prefix = prefixes[string(match[1])]
	}

	if _, err := w.out.Write(append([]byte(prefix), line...)); err != nil {
		return 0, err
	}
	return len(line), nil
}
