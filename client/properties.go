package client

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/java/properties"
	"barnabas/internal/java/textfile"
)

// ReadProperties reads up to 16 MiB in the format of java.util.Properties: lines
// of name=value, # and ! for comments, a trailing backslash to continue a line.
// The encoding may be UTF-8, UTF-16 or ISO 8859-1, with or without \uXXXX escapes.
func ReadProperties(r io.Reader) (map[string]string, error) {
	props, err := properties.Read(r)
	if errors.Is(err, properties.ErrEscape) || errors.Is(err, textfile.ErrTooLarge) || errors.Is(err, textfile.ErrEncoding) {
		return nil, badOption("properties: %v", err)
	}
	return props, err
}

// propertyReader reads properties and collects their errors.
type propertyReader struct {
	props map[string]string
	known map[string]bool
	errs  []error
}

func newPropertyReader(props map[string]string) *propertyReader {
	return &propertyReader{props: props, known: map[string]bool{}}
}

// text returns the value of the first of names that is set.
func (r *propertyReader) text(names ...string) (name, value string, ok bool) {
	for _, n := range names {
		r.known[n] = true
	}
	for _, n := range names {
		if v, ok := r.props[n]; ok {
			return n, strings.TrimSpace(v), true
		}
	}
	return "", "", false
}

func (r *propertyReader) bad(name, value, want string) {
	r.errs = append(r.errs, badOption("%s=%s: write %s", name, value, want))
}

func (r *propertyReader) string(to *string, names ...string) {
	if _, v, ok := r.text(names...); ok {
		*to = v
	}
}

func (r *propertyReader) int(to *int, least int64, names ...string) {
	if name, v, ok := r.text(names...); ok {
		n, err := strconv.ParseInt(v, 10, 64)
		if err != nil || n < least {
			r.bad(name, v, fmt.Sprintf("an integer of at least %d", least))
			return
		}
		*to = int(n)
	}
}

// ms reads milliseconds. A negative value, if least allows it, means no limit.
func (r *propertyReader) ms(to *time.Duration, least int64, names ...string) {
	n := -1 << 40
	r.int(&n, least, names...)
	if n > -1<<40 {
		*to = time.Duration(min(n, 1<<40)) * time.Millisecond // 34 years
	}
}

func (r *propertyReader) bool(to *bool, names ...string) {
	if name, v, ok := r.text(names...); ok {
		switch strings.ToLower(v) {
		case "true":
			*to = true
		case "false":
			*to = false
		default:
			r.bad(name, v, "true or false")
		}
	}
}

func (r *propertyReader) list(to *[]string, names ...string) {
	if _, v, ok := r.text(names...); ok {
		*to = nil
		for part := range strings.SplitSeq(v, ",") {
			if part = strings.TrimSpace(part); part != "" {
				*to = append(*to, part)
			}
		}
	}
}

func (r *propertyReader) has(names ...string) bool {
	_, _, ok := r.text(names...)
	return ok
}

// logIgnored logs the properties that were not applied. Those in noEffect are left to franz-go.
func (r *propertyReader) logIgnored(logger *slog.Logger, noEffect ...string) {
	for _, name := range slices.Sorted(maps.Keys(r.props)) {
		// Java programs keep their serializers' settings in the same file.
		forSerializers := strings.HasPrefix(name, "schema.registry.") || strings.HasPrefix(name, "basic.auth.")
		switch {
		case r.known[name]:
		case forSerializers:
			logger.Debug("property has no effect", "name", name)
		case slices.Contains(noEffect, name):
			logger.Info("property has no effect", "name", name)
		default:
			logger.Warn("ignoring unknown property", "name", name)
		}
	}
}
