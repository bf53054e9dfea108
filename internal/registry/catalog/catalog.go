package catalog

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
)

// Catalog is the result of applying a topic's records.
type Catalog struct {
	subjects  map[string][]*version // in order of number; never empty
	ids       map[ContextID][]*version
	guids     map[GUID][]*version
	twins     map[GUID][]*version           // see definition.twin
	referrers map[SubjectVersion][]*version // by the version that they import
	versions  int
	bytes     int64 // see Bytes

	idFloor       int   // see idFloorSubject
	idFloorOffset int64 // of its record

	copySource       string // see copySubject
	copyBegun        bool   // there is such a record, perhaps of the cutover
	foreign, lastOwn bool   // see Usage

	highest  map[string]int // id, by context
	skipped  map[string]int // likewise, of earlier catalogs
	contexts map[string]bool
	configs  map[string]Config // by subject or context
	modes    map[string]string
	// spellings has, by a key as this package writes it, the other forms in the topic.
	spellings map[string][]string
}

// ContextID is an id with the context that assigned it.
type ContextID struct {
	Context string `json:"context"`
	ID      int    `json:"id"`
}

// SubjectVersion names a version.
type SubjectVersion struct {
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

type version struct {
	SubjectVersion
	*definition
	id      int
	deleted bool
	own     bool                       // see Record.Own
	unknown map[string]json.RawMessage // further fields of its record
}

func (v *version) contextID() ContextID { return ContextID{contextOf(v.Subject), v.id} }

// target returns the version that a reference in a subject's schema names.
func (r Reference) target(subject string) SubjectVersion {
	return SubjectVersion{Qualify(contextOf(subject), r.Subject), r.Version}
}

// New returns the catalog of an empty topic.
func New() *Catalog {
	return &Catalog{
		subjects: map[string][]*version{}, ids: map[ContextID][]*version{}, guids: map[GUID][]*version{},
		referrers: map[SubjectVersion][]*version{}, highest: map[string]int{}, contexts: map[string]bool{},
		configs: map[string]Config{}, modes: map[string]string{}, spellings: map[string][]string{},
		twins: map[GUID][]*version{},
	}
}

// Size returns the numbers of subjects and versions, soft-deleted ones included.
func (c *Catalog) Size() (subjects, versions int) { return len(c.subjects), c.versions }

// SkipIDsOf makes c assign none of the ids of an earlier catalog, whose records the topic
// may have lost.
func (c *Catalog) SkipIDsOf(earlier *Catalog) {
	c.skipped = maps.Clone(earlier.highest)
	for context, id := range earlier.skipped {
		c.skipped[context] = max(c.skipped[context], id)
	}
}

func (c *Catalog) noteID(id ContextID) { c.highest[id.Context] = max(c.highest[id.Context], id.ID) }

func search(versions []*version, number int) (int, bool) {
	return slices.BinarySearchFunc(versions, number, func(v *version, n int) int { return cmp.Compare(v.Version, n) })
}

// at returns a version, soft-deleted or not, or nil.
func (c *Catalog) at(name SubjectVersion) *version {
	versions := c.subjects[name.Subject]
	if i, ok := search(versions, name.Version); ok {
		return versions[i]
	}
	return nil
}

// Filter selects versions by whether they are soft-deleted.
type Filter int8

// The filters.
const (
	Live Filter = iota
	WithDeleted
	OnlyDeleted
)

func (f Filter) has(v *version) bool { return f == WithDeleted || v.deleted == (f == OnlyDeleted) }

// of returns a new list.
func (f Filter) of(versions []*version) []*version {
	return slices.DeleteFunc(slices.Clone(versions), func(v *version) bool { return !f.has(v) })
}

func (c *Catalog) exists(subject string, f Filter) bool {
	return slices.ContainsFunc(c.subjects[subject], f.has)
}

// latest returns the last version that passes the filter, or nil.
func (c *Catalog) latest(subject string, f Filter) *version {
	for _, v := range slices.Backward(c.subjects[subject]) {
		if f.has(v) {
			return v
		}
	}
	return nil
}

func (c *Catalog) sortedContexts() []string { return slices.Sorted(maps.Keys(c.contexts)) }

// put adds a version, or replaces the one with its number.
func (c *Catalog) put(v *version) {
	if same := c.guids[v.guid]; len(same) > 0 && same[0].equal(v.definition) {
		v.definition = same[0].definition // one copy of the text
	}
	if old := c.at(v.SubjectVersion); old != nil && old.id == v.id && old.definition == v.definition {
		*old = *v // it keeps its place among the holders of the id (invariant 2)
		return
	}
	c.remove(v.SubjectVersion)
	c.bytes += c.growth(v)
	i, _ := search(c.subjects[v.Subject], v.Version)
	c.subjects[v.Subject] = slices.Insert(c.subjects[v.Subject], i, v)
	id := v.contextID()
	c.ids[id] = append(c.ids[id], v)
	c.guids[v.guid] = append(c.guids[v.guid], v)
	if v.twin != (GUID{}) {
		c.twins[v.twin] = append(c.twins[v.twin], v)
	}
	for _, r := range v.references {
		c.referrers[r.target(v.Subject)] = append(c.referrers[r.target(v.Subject)], v)
	}
	c.versions++
	if id.Context != defaultContext {
		c.contexts[id.Context] = true
	}
}

func (c *Catalog) remove(name SubjectVersion) {
	v := c.at(name)
	if v == nil {
		return
	}
	unlist(c.subjects, v.Subject, v)
	unlist(c.ids, v.contextID(), v)
	unlist(c.guids, v.guid, v)
	unlist(c.twins, v.twin, v)
	for _, r := range v.references {
		unlist(c.referrers, r.target(v.Subject), v)
	}
	c.versions--
	c.bytes -= c.growth(v)
}

func unlist[K comparable](index map[K][]*version, key K, v *version) {
	if index[key] = slices.DeleteFunc(index[key], func(o *version) bool { return o == v }); len(index[key]) == 0 {
		delete(index, key)
	}
}
