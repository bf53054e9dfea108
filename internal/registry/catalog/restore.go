package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Restore selects what is taken from the catalog of a backup.
type Restore struct {
	From *Catalog
	// Topic is the one whose subjects are restored, and As its name here. Without a Topic,
	// all subjects and settings are.
	Topic, As string
	// IgnoreConflicts gives new ids to the schemas whose ids name others here.
	IgnoreConflicts bool
}

// Restored is the result of a Restore.
type Restored struct {
	Conflicts  []string // one for each id of the backup that names another schema here
	Affected   []string // the selected subjects that have such an id, by their names in the backup
	Subjects   []string // by their names here
	LeftBehind []string // subjects with versions that this registry lacks
	Added      int
	Warnings   []string
}

// restoring is the state of one decision on a Restore.
type restoring struct {
	*Request
	Restore
	result Restored
	backup *Request

	conflicts map[ContextID]bool
	compared  map[[2]*version]bool
	placed    map[placement]int     // the version numbers here
	standIns  map[string][]*version // by subject here, the versions that stand for those of the backup
	written   map[SubjectVersion]bool
	opened    map[string]bool // subjects here
	brought   map[string]bool // subjects of the backup
	pending   pending
	newIDs    map[ContextID]int // by the id in the backup
	lastNewID map[string]int    // by context
}

// placement is a version of the backup in a subject here.
type placement struct {
	from    *version
	subject string
}

// Restore adds versions of a backup with their ids, and replaces nothing. It compares and reserves
// all of the backup's ids, because a record may carry the id of any subject. Unless the conflicts
// are ignored, a result that has any comes without records.
func (q *Request) Restore(what Restore) (Restored, error) {
	r := &restoring{
		Request: q, Restore: what, backup: &Request{Catalog: what.From, Interrupted: q.Interrupted},
		conflicts: map[ContextID]bool{}, compared: map[[2]*version]bool{}, placed: map[placement]int{},
		written: map[SubjectVersion]bool{}, opened: map[string]bool{}, brought: map[string]bool{},
		newIDs: map[ContextID]int{}, lastNewID: map[string]int{}, standIns: map[string][]*version{},
	}
	if err := r.findConflicts(); err != nil {
		return Restored{}, err
	}
	if len(r.conflicts) > 0 && !r.IgnoreConflicts {
		return r.result, nil
	}
	for _, context := range slices.Sorted(maps.Keys(r.From.highest)) {
		q.reserve(context, r.backup.lastID(context))
	}
	reservations := len(q.Records)
	if err := r.placeAll(); err != nil {
		return r.result, err
	}
	if reservations > 0 { // new ids are chosen once these are in the catalog
		q.Records = q.Records[:reservations]
		q.Incomplete = true
	}
	q.limitRecords()
	return r.result, nil
}

func (r *restoring) findConflicts() error {
	ids := slices.SortedFunc(maps.Keys(r.From.ids), func(a, b ContextID) int {
		return cmp.Or(cmp.Compare(a.Context, b.Context), cmp.Compare(a.ID, b.ID))
	})
	for _, id := range ids {
		if len(r.ids[id]) == 0 {
			continue
		}
		here := r.ids[id][0]
		there := r.From.ids[id][0]
		same, err := r.same(here, there)
		if err != nil {
			return err
		}
		if !same {
			r.conflicts[id] = true
			r.result.Conflicts = append(r.result.Conflicts,
				fmt.Sprintf("id %d is %s in the backup, but another schema here: %s", id.ID, there.describe(), here.describe()))
		}
	}
	conflicts := func(v *version) bool { return r.conflicts[v.contextID()] }
	for subject, versions := range r.From.subjects {
		if _, selected := r.nameHere(subject); selected && slices.ContainsFunc(versions, conflicts) {
			r.result.Affected = append(r.result.Affected, subject)
		}
	}
	slices.SortFunc(r.result.Affected, compareSubjects)
	return nil
}

// same compares imports by their content, since one subject and number may mean different
// schemas in the two registries.
func (r *restoring) same(here, there *version) (bool, error) {
	if here == nil || there == nil {
		return here == there, nil
	}
	pair := [2]*version{here, there}
	if same, known := r.compared[pair]; known {
		return same, nil
	}
	r.compared[pair] = true // ends a cycle of imports
	ours := sortedReferences(here.references)
	theirs := sortedReferences(there.references)
	same, err := r.sameText(here, r.backup, there)
	same = same && slices.EqualFunc(ours, theirs, func(a, b Reference) bool { return a.Name == b.Name })
	for i := 0; same && err == nil && i < len(ours); i++ {
		same, err = r.same(r.at(ours[i].target(here.Subject)), r.From.at(theirs[i].target(there.Subject)))
	}
	r.compared[pair] = same
	return same, err
}

func (r *restoring) placeAll() error {
	subjects := slices.SortedFunc(maps.Keys(r.From.subjects), compareSubjects)
	for _, subject := range subjects {
		name, selected := r.nameHere(subject)
		if !selected {
			continue
		}
		for _, v := range r.From.subjects[subject] {
			if _, err := r.place(v, name); err != nil {
				return err
			}
		}
	}

	for _, subject := range slices.SortedFunc(maps.Keys(r.opened), compareSubjects) {
		if err := r.keepLatest(subject); err != nil {
			return err
		}
	}
	if r.Topic == "" {
		r.restoreSettings()
	}

	r.result.Subjects = slices.SortedFunc(maps.Keys(r.opened), compareSubjects)
	for _, subject := range subjects {
		missing := func(v *version) bool { return r.conflicts[v.contextID()] || len(r.ids[v.contextID()]) == 0 }
		if !r.brought[subject] && slices.ContainsFunc(r.From.subjects[subject], missing) {
			r.result.LeftBehind = append(r.result.LeftBehind, subject)
		}
	}
	return nil
}

// nameHere selects the subjects that serializers derive from the topic's name: TOPIC-key,
// TOPIC-value, and TOPIC-RECORD for a record that the subject's schema defines.
func (r *restoring) nameHere(subject string) (name string, selected bool) {
	if r.Topic == "" {
		return subject, true
	}
	context, name := split(subject)
	suffix, prefixed := strings.CutPrefix(name, r.Topic+"-")
	if !prefixed || suffix == "" || strings.Contains(suffix, "-") {
		return "", false
	}
	record := suffix[strings.LastIndexByte(suffix, '.')+1:]
	defines := func(v *version) bool { return strings.Contains(v.text, record) }
	selected = suffix == "key" || suffix == "value" || slices.ContainsFunc(r.From.subjects[subject], defines)
	return join(context, r.As+"-"+suffix), selected
}

// place makes a version of the backup exist in a subject, after its imports, and returns its number.
func (r *restoring) place(from *version, subject string) (number int, err error) {
	if number, done := r.placed[placement{from, subject}]; done {
		return number, nil
	}
	r.placed[placement{from, subject}] = from.Version // ends a cycle of imports
	r.openSubject(from.Subject, subject)

	references := slices.Clone(from.references)
	for i, reference := range references {
		if imported := r.From.at(reference.target(from.Subject)); imported != nil {
			if references[i].Version, err = r.place(imported, imported.Subject); err != nil {
				return 0, err
			}
		}
	}

	v, err := r.existing(from, subject)
	switch {
	case err != nil:
		return 0, err
	case v == nil:
		v = r.newVersion(from, subject, references)
		err = r.store(v)
	case v.deleted && !from.deleted && !r.exists(subject, Live): // it was deleted along with its topic
		revived := *v
		revived.deleted = false
		err = r.store(&revived)
	}

	r.placed[placement{from, subject}] = v.Version
	r.standIns[subject] = append(r.standIns[subject], v)
	return v.Version, err
}

// keepLatest repeats a version that was registered after the snapshot, if restored ones have higher
// numbers. That happens after a loss, when the first registration begins again with version 1.
func (r *restoring) keepLatest(subject string) error {
	var newest *version
	for _, v := range Live.of(r.subjects[subject]) {
		if v.id > r.backup.lastID(contextOf(subject)) && !slices.Contains(r.standIns[subject], v) {
			newest = v
		}
	}
	if newest == nil {
		return nil
	}
	displaces := func(v *version) bool { return !v.deleted && v.Version > newest.Version }
	if !slices.ContainsFunc(r.standIns[subject], displaces) {
		return nil
	}
	repeated := *newest
	repeated.Version = r.latest(subject, WithDeleted).Version + 1
	for _, v := range r.standIns[subject] {
		repeated.Version = max(repeated.Version, v.Version+1)
	}
	r.warn("%s is newer than the backup, and is repeated as version %d to stay the latest", newest.describe(), repeated.Version)
	return r.store(&repeated)
}

// openSubject gives a subject that is new here the config that it had.
func (r *restoring) openSubject(from, subject string) {
	r.brought[from] = true
	if r.opened[subject] {
		return
	}
	r.opened[subject] = true
	config, had := r.From.configs[from]
	_, has := r.configs[subject]
	if r.Topic != "" && had && !has && !r.exists(subject, Live) {
		r.writeConfig(subject, config)
	}
}

func (r *restoring) taken(name SubjectVersion) bool { return r.at(name) != nil || r.written[name] }

// existing returns the version here that stands for one of the backup, or nil. It has the same
// number, unless that was taken.
func (r *restoring) existing(from *version, subject string) (*version, error) {
	own := r.at(SubjectVersion{subject, from.Version})
	if own == nil {
		return nil, nil
	}
	for _, v := range append([]*version{own}, r.subjects[subject]...) {
		if !r.conflicts[from.contextID()] {
			if v.id == from.id {
				return v, nil
			}
			continue
		}
		if same, err := r.same(v, from); same || err != nil {
			return v, err
		}
	}
	return nil, nil
}

func (r *restoring) newVersion(from *version, subject string, references []Reference) *version {
	v := &version{SubjectVersion: SubjectVersion{subject, from.Version}, id: from.id, deleted: from.deleted}
	// It keeps its GUID, which records may carry, even if an import has another number here.
	v.definition = &definition{format: from.format, text: from.text, references: references,
		metadata: from.metadata, rules: from.rules, guid: from.guid}
	if r.conflicts[from.contextID()] {
		v.id = r.newIDFor(from.contextID())
		r.warn("%s has id %d instead of %d in %s here", from.describe(), v.id, from.id, subject)
	} else if held := r.ids[from.contextID()]; len(held) > 0 {
		v.definition = held[0].definition // other registries reject two texts for one id
	}

	if !r.taken(v.SubjectVersion) {
		return v
	}
	v.Version = r.From.latest(from.Subject, WithDeleted).Version
	if last := r.latest(subject, WithDeleted); last != nil {
		v.Version = max(v.Version, last.Version)
	}
	for v.Version++; r.taken(v.SubjectVersion); {
		v.Version++
	}

	// An old schema must not become the latest. A soft-deleted one is still served by its id.
	superseded := r.Topic == "" || r.From.latest(from.Subject, Live) != from
	imported := len(r.From.referrers[from.SubjectVersion]) > 0
	v.deleted = v.deleted || (superseded && !imported)
	state := "version"
	if v.deleted {
		state = "the soft-deleted version"
	}
	r.warn("%s is %s %d of %s here, because its number was taken", from.describe(), state, v.Version, subject)
	return v
}

func (r *restoring) newIDFor(old ContextID) int {
	if id, assigned := r.newIDs[old]; assigned {
		return id
	}
	id := r.lastNewID[old.Context] + 1
	if id == 1 {
		id = max(r.newID(old.Context), r.backup.lastID(old.Context)+1)
	}
	r.lastNewID[old.Context] = id
	r.newIDs[old] = id
	return id
}

func (r *restoring) store(v *version) error {
	if err := cmp.Or(r.checkNotCopying(), r.checkWritable(v.Subject)); err != nil {
		return err
	}
	r.writeVersion(v, &r.pending)
	if err := r.checkBudget(r.pending.bytes); err != nil {
		return Errorf(StoreError, "%v", err) // unlike a read-only registry, this stops a restore
	}
	r.written[v.SubjectVersion] = true
	r.result.Added++
	return nil
}

func (r *restoring) warn(format string, args ...any) {
	r.result.Warnings = append(r.result.Warnings, fmt.Sprintf(format, args...))
}

// restoreSettings adds those that this registry lacks. Modes come last, since they may forbid the rest.
func (r *restoring) restoreSettings() {
	for _, scope := range slices.Sorted(maps.Keys(r.From.configs)) {
		if _, has := r.configs[scope]; !has {
			r.writeConfig(scope, r.From.configs[scope])
		}
	}
	for _, scope := range slices.Sorted(maps.Keys(r.From.modes)) {
		if _, has := r.modes[scope]; !has {
			r.writeMode(scope, r.From.modes[scope])
		}
	}
}
