package registry

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"barnabas/internal/registry/catalog"
)

// call is the arguments of a request.
type call struct {
	context   string // of a path that begins with /contexts/NAME
	query     url.Values
	clusterID string

	// From the path. Without {subject}, subject is the context.
	subject     string
	version, id int
	name        string

	offset, limit int // limit is negative for none

	submission catalog.Submission
	settings   catalog.Config
	copy       catalog.Copy
}

func (c *call) parse(route *route, segments []string) error {
	c.subject = catalog.Qualify(c.context, "")
	i := 0
	for pattern := range strings.SplitSeq(route.path, "/") {
		var err error
		switch pattern {
		case "{subject}":
			c.subject = catalog.Qualify(c.context, segments[i])
		case "{name}":
			c.name = segments[i]
		case "{version}":
			c.version, err = parseVersion(segments[i])
		case "{id}":
			if c.id, err = strconv.Atoi(segments[i]); err != nil {
				err = statusError(http.StatusNotFound)
			}
		}
		if err != nil {
			return err
		}
		i++
	}

	c.limit = -1
	for name, into := range map[string]*int{"offset": &c.offset, "limit": &c.limit} {
		if text := c.query.Get(name); text != "" {
			var err error
			if *into, err = strconv.Atoi(text); err != nil || c.offset < 0 {
				return catalog.Errorf(http.StatusBadRequest, "Invalid %s: %.100s", name, text)
			}
		}
	}
	return nil
}

func parseVersion(text string) (int, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32)
	switch {
	case strings.EqualFold(strings.TrimSpace(text), "latest") || n == catalog.Latest:
		return catalog.Latest, nil
	case err != nil || n <= 0:
		return 0, catalog.Errorf(catalog.InvalidVersion, "The specified version '%.100s' is not a valid version id. "+
			`Allowed values are between [1, 2^31-1] and the string "latest"`, text)
	}
	return int(n), nil
}

func (c *call) flag(name string) bool { return strings.EqualFold(c.query.Get(name), "true") }

func (c *call) deleted() catalog.Filter {
	if c.flag("deleted") {
		return catalog.WithDeleted
	}
	return catalog.Live
}

func (c *call) deletedOrOnly() catalog.Filter {
	if c.flag("deletedOnly") {
		return catalog.OnlyDeleted
	}
	return c.deleted()
}

func (c *call) rendering() catalog.Rendering {
	return catalog.Rendering{Format: strings.ToLower(c.query.Get("format")), Qualified: c.query.Get("referenceFormat") == "qualified"}
}

func (c *call) schema() catalog.Submission {
	s := c.submission
	s.Normalize = c.flag("normalize")
	s.AllowInvalid = c.flag("allowInvalid")
	return s
}

// subjectHint returns the subject or context in which an id is sought.
func (c *call) subjectHint() string { return catalog.Qualify(c.context, c.query.Get("subject")) }

// prefixes returns the values of subjectPrefix. otherwise applies without them and without a context.
func (c *call) prefixes(otherwise string) (prefixes []string) {
	for _, prefix := range c.query["subjectPrefix"] {
		if c.context != "" {
			prefix = strings.TrimPrefix(prefix, catalog.AllContexts)
		}
		prefixes = append(prefixes, catalog.Qualify(c.context, prefix))
	}
	switch {
	case prefixes != nil:
		return prefixes
	case c.context != "":
		return []string{c.subject}
	}
	return []string{otherwise}
}

// page applies offset and limit. The result is never nil, which JSON would show as null.
func page[T any](c *call, list []T) []T {
	list = list[min(c.offset, len(list)):]
	if c.limit > 0 {
		list = list[:min(c.limit, len(list))]
	}
	if list == nil {
		return []T{}
	}
	return list
}
