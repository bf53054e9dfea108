package coordinatorlog

import (
	"encoding/base64"
	"strconv"
	"strings"

	"barnabas/internal/java/jackson"
)

// object writes a JSON object as Jackson does: no blanks, fields in order, and
// characters beyond ASCII as they are.
type object struct{ fields []string }

func (o object) String() string { return "{" + strings.Join(o.fields, ",") + "}" }

func (o *object) raw(name, json string)       { o.fields = append(o.fields, quoted(name)+":"+json) }
func (o *object) number(name string, n int64) { o.raw(name, strconv.FormatInt(n, 10)) }
func (o *object) bytes(name string, b []byte) { o.raw(name, bytesText(b)) }

func (o *object) text(name string, s *string) {
	if s == nil {
		o.raw(name, "null")
		return
	}
	o.raw(name, quoted(*s))
}

func (o *object) list(name string, n int, item func(int) string) {
	items := make([]string, n)
	for i := range items {
		items[i] = item(i)
	}
	o.raw(name, "["+strings.Join(items, ",")+"]")
}

func bytesText(b []byte) string {
	if b == nil {
		return "null"
	}
	return `"` + base64.StdEncoding.EncodeToString(b) + `"`
}

func quoted(s string) string { return string(jackson.AppendQuote(nil, s)) }
