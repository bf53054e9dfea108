package catalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/schema"
	"barnabas/internal/security/acl"
)

// Subjects returns the readable subjects that begin with one of the prefixes, in order.
func (q *Request) Subjects(prefixes []string, f Filter) []string {
	var found []string
	for subject := range q.subjects {
		listed := f == WithDeleted || q.exists(subject, Live) == (f == Live)
		matches := func(prefix string) bool { return hasPrefix(subject, prefix) }
		if listed && slices.ContainsFunc(prefixes, matches) && q.mayRead(subject) {
			found = append(found, subject)
		}
	}
	slices.SortFunc(found, compareSubjects)
	return found
}

// compareSubjects puts the default context first.
func compareSubjects(a, b string) int {
	return cmp.Or(cmp.Compare(contextOf(a), contextOf(b)), cmp.Compare(a, b))
}

// Schemas returns the versions of those subjects.
func (q *Request) Schemas(prefixes []string, f Filter, latestOnly bool) []Schema {
	var found []Schema
	for _, subject := range q.Subjects(prefixes, WithDeleted) {
		versions := f.of(q.subjects[subject])
		if latestOnly {
			versions = versions[max(len(versions)-1, 0):]
		}
		for _, v := range versions {
			found = append(found, q.response(v))
		}
	}
	return found
}

// Contexts returns the contexts that begin with prefix, in order. WithDeleted adds those that
// are gone, and whose ids records may still have.
func (q *Request) Contexts(prefix string, f Filter) ([]string, error) {
	all := union([]string{defaultContext}, q.sortedContexts())
	if f == WithDeleted {
		all = union(all, slices.Sorted(maps.Keys(q.highest)))
	}
	return slices.DeleteFunc(all, func(c string) bool { return !strings.HasPrefix(c, prefix) }), q.authorize(acl.Describe, "")
}

// Versions returns the version numbers of a subject.
func (q *Request) Versions(subject string, f Filter) ([]int, error) {
	subject, err := q.open(acl.Describe, subject)
	if err != nil {
		return nil, err
	}
	if !q.exists(subject, min(f, WithDeleted)) {
		return nil, subjectNotFound(subject)
	}
	return numbers(f.of(q.subjects[subject])), nil
}

func numbers(versions []*version) []int {
	list := make([]int, len(versions))
	for i, v := range versions {
		list[i] = v.Version
	}
	return list
}

// openInAnyContext opens an existing subject for reading. Serializers know nothing of
// contexts, so a subject that the default context lacks is sought in the others.
func (q *Request) openInAnyContext(subject string, f Filter) (string, error) {
	subject, err := q.open(acl.Describe, subject)
	if err != nil {
		return subject, err
	}
	subject = q.inAnyContext(subject, f)
	if !q.exists(subject, f) {
		return "", subjectNotFound(subject)
	}
	return subject, nil
}

func (c *Catalog) inAnyContext(subject string, f Filter) string {
	if contextOf(subject) == defaultContext && !c.exists(subject, WithDeleted) {
		for _, context := range c.sortedContexts() {
			if c.exists(join(context, subject), f) {
				return join(context, subject)
			}
		}
	}
	return subject
}

// numbered returns a version of an opened subject.
func (q *Request) numbered(subject string, number int, f Filter) (*version, error) {
	v := q.at(SubjectVersion{subject, number})
	if number == Latest {
		v = q.latest(subject, f)
	}
	if v == nil || !f.has(v) {
		return nil, versionNotFound(number)
	}
	return v, nil
}

func (q *Request) openVersion(subject string, number int, f Filter) (*version, error) {
	subject, err := q.openInAnyContext(subject, f)
	if err != nil {
		return nil, err
	}
	return q.numbered(subject, number, f)
}

// Version returns a version of a subject.
func (q *Request) Version(subject string, number int, f Filter, how Rendering) (Schema, error) {
	v, err := q.openVersion(subject, number, f)
	if isForbidden(err) {
		v, err = q.readableVersion(subject, number, f, err)
	}
	if err != nil {
		return Schema{}, err
	}
	return q.render(v, how)
}

// LatestWith returns the last version of a subject whose metadata has these properties.
func (q *Request) LatestWith(subject string, properties map[string]string, f Filter, how Rendering) (Schema, error) {
	subject, err := q.openInAnyContext(subject, f)
	if err != nil {
		return Schema{}, err
	}
	for _, v := range slices.Backward(f.of(q.subjects[subject])) {
		matches := v.metadata != nil
		for name, value := range properties {
			matches = matches && v.metadata.property(name) == value
		}
		if matches {
			return q.render(v, how)
		}
	}
	return Schema{}, Errorf(SchemaNotFound, "Schema not found")
}

// ReferencedBy returns the ids of the readable schemas that import a version.
func (q *Request) ReferencedBy(subject string, number int, f Filter) ([]int, error) {
	own := WithDeleted
	if number == Latest {
		own = Live
	}
	v, err := q.openVersion(subject, number, own)
	if err != nil {
		return nil, err
	}
	var ids []int
	for _, referrer := range q.referrers[v.SubjectVersion] {
		if f.has(referrer) && q.mayRead(referrer.Subject) {
			ids = append(ids, referrer.id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// holders returns the versions that have an id. subject selects the context; if it names
// none, the context in which that subject has the id is preferred to the default one.
func (q *Request) holders(id int, subject string) (versions []*version, certain bool, err error) {
	subject = q.resolveAlias(subject)
	context, name := split(subject)
	versions = q.ids[ContextID{context, id}]
	holds := func(context string) bool {
		return slices.ContainsFunc(q.subjects[join(context, name)], func(v *version) bool { return v.id == id })
	}
	certain = context != defaultContext || name == "" || holds(context)
	if !certain {
		contexts := q.sortedContexts()
		if i := slices.IndexFunc(contexts, holds); i >= 0 {
			versions = q.ids[ContextID{contexts[i], id}]
		} else {
			hasSubject := func(context string) bool { return q.exists(join(context, name), WithDeleted) }
			q.Tentative = slices.ContainsFunc(contexts, hasSubject)
		}
	}

	if len(versions) == 0 && id > 0 && id <= q.highest[context] {
		return nil, certain, Errorf(SchemaNotFound, "Schema %d not found; %s", id, schema.MayBeDeleted)
	}
	return versions, certain, q.authorizeAny(versions, id)
}

// authorizeAny requires that one of the versions with an id or GUID is readable.
func (q *Request) authorizeAny(versions []*version, id any) error {
	if len(versions) == 0 {
		return schemaNotFound(id)
	}
	if slices.ContainsFunc(versions, q.mayReadVersion) {
		return nil
	}
	q.Access.Denied(acl.Describe, schema.TopicOfSubject(versions[0].Subject))
	return Errorf(Forbidden, "Not authorized: schema %v needs Describe on the topic of one of its subjects", id)
}

// anonymous renders a schema without the version that it was found in.
func (q *Request) anonymous(v *version, how Rendering) (Schema, error) {
	s, err := q.render(v, how)
	s.Subject, s.Version, s.ID, s.Deleted = "", 0, nil, false
	return s, err
}

// ByID returns the schema with an id, even if it is soft-deleted.
func (q *Request) ByID(id int, subject string, withMaxID bool, how Rendering) (Schema, error) {
	versions, certain, err := q.holders(id, subject)
	if err != nil {
		return Schema{}, err
	}
	s, err := q.anonymous(versions[0], how)
	if withMaxID {
		s.MaxID = q.lastID(contextOf(versions[0].Subject))
	}
	q.Settled = certain && !withMaxID && err == nil
	return s, err
}

// VersionsByID returns the readable versions that have an id, in order.
func (q *Request) VersionsByID(id int, subject string, f Filter) ([]SubjectVersion, error) {
	versions, _, err := q.holders(id, subject)
	if err != nil {
		return nil, err
	}
	var found []SubjectVersion
	for _, v := range versions {
		if f.has(v) && q.mayReadVersion(v) {
			found = append(found, v.SubjectVersion)
		}
	}
	slices.SortFunc(found, func(a, b SubjectVersion) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
	})
	return found, nil
}

func (q *Request) withGUID(text string) ([]*version, error) {
	guid, ok := parseGUID(text)
	if !ok {
		return nil, schemaNotFound(text)
	}
	return q.guids[guid], q.authorizeAny(q.guids[guid], text)
}

// ByGUID returns the schema with a GUID.
func (q *Request) ByGUID(guid string, how Rendering) (Schema, error) {
	versions, err := q.withGUID(guid)
	if err != nil {
		return Schema{}, err
	}
	v := versions[slices.IndexFunc(versions, q.mayReadVersion)]
	how.Qualified = true // the sender knows no context
	s, err := q.anonymous(v, how)
	q.Settled = err == nil
	return s, err
}

// IDsByGUID returns the ids of the schema with a GUID.
func (q *Request) IDsByGUID(guid string) ([]ContextID, error) {
	versions, err := q.withGUID(guid)
	if err != nil {
		return nil, err
	}
	var ids []ContextID
	for _, v := range versions {
		if q.mayReadVersion(v) && !slices.Contains(ids, v.contextID()) {
			ids = append(ids, v.contextID())
		}
	}
	return ids, nil
}
