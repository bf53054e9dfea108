package catalog

import (
	"slices"

	"barnabas/internal/security/acl"
)

// DeleteVersion deletes a version and returns its number. A permanent deletion must
// follow a soft one.
func (q *Request) DeleteVersion(subject string, number int, permanent bool) (int, error) {
	subject, err := q.openToDelete(subject)
	if err != nil {
		return 0, err
	}

	among := WithDeleted
	if number == Latest && !permanent && q.exists(subject, Live) {
		among = Live
	}
	v, err := q.numbered(subject, number, among)
	switch {
	case err != nil:
		return 0, err
	case v.deleted && !permanent:
		return 0, Errorf(VersionSoftDeleted, "Subject '%s' Version %d was soft deleted. Set permanent=true to delete permanently",
			subject, v.Version)
	case !v.deleted && permanent:
		return 0, Errorf(VersionNotSoftDeleted, "Subject '%s' Version %d was not deleted first before being permanently deleted",
			subject, v.Version)
	}
	if err := q.checkUnreferenced([]*version{v}, permanent); err != nil {
		return 0, err
	}

	remaining := Live.of(q.subjects[subject])
	if permanent {
		remaining = q.subjects[subject]
		q.keepHighestID(subject)
		q.tombstone(v.key())
	} else {
		deleted := *v
		deleted.deleted = true
		q.write(v.key(), deleted.encode())
	}

	if len(remaining) == 1 {
		q.deleteSettings(subject)
	}
	return v.Version, nil
}

// DeleteSubject deletes the versions and the settings of a subject, and returns the
// versions' numbers. A permanent deletion must follow a soft one.
func (q *Request) DeleteSubject(subject string, permanent bool) ([]int, error) {
	subject, err := q.openToDelete(subject)
	if err != nil {
		return nil, err
	}

	versions := Live.of(q.subjects[subject])
	switch {
	case len(versions) == 0 && !permanent:
		return nil, subjectSoftDeleted(subject)
	case len(versions) > 0 && permanent:
		return nil, Errorf(SubjectNotSoftDeleted, "Subject '%s' was not deleted first before being permanently deleted", subject)
	case permanent:
		versions = q.subjects[subject]
	}
	if err := q.checkUnreferenced(versions, permanent); err != nil {
		return nil, err
	}

	if permanent {
		q.keepHighestID(subject)
		for _, v := range slices.Backward(versions) {
			q.tombstone(v.key())
		}
	} else {
		// Compaction keeps only the last such record, so it covers earlier deletions too.
		last := q.latest(subject, WithDeleted).Version
		q.write(key{Type: deleteSubjectKey, Subject: subject}, marshal(markValue{Subject: subject, Version: last}))
	}
	q.deleteSettings(subject)
	return numbers(versions), nil
}

func (q *Request) openToDelete(subject string) (string, error) {
	subject, err := q.open(acl.Delete, subject)
	switch {
	case err != nil:
		return "", err
	case !q.exists(subject, WithDeleted):
		return "", subjectNotFound(subject)
	}
	return subject, q.checkWritable(subject)
}

// checkUnreferenced requires that no other version imports one of these. A soft-deleted
// schema is still served by its id, so it prevents a permanent deletion.
func (q *Request) checkUnreferenced(versions []*version, permanent bool) error {
	for _, v := range versions {
		for _, referrer := range q.referrers[v.SubjectVersion] {
			if (permanent || !referrer.deleted) && !slices.Contains(versions, referrer) {
				return referenceExists(v.SubjectVersion)
			}
		}
	}
	return nil
}

func (q *Request) deleteSettings(subject string) {
	if _, ok := q.configs[subject]; ok {
		q.tombstone(key{Type: configKey, Subject: subject})
	}
	if _, ok := q.modes[subject]; ok {
		q.tombstone(key{Type: modeKey, Subject: subject})
	}
}

// DeleteContext removes a context that has no versions. Its ids stay used.
func (q *Request) DeleteContext(name string) error {
	scope := Qualify(name, "")
	if err := q.authorize(acl.AlterConfigs, ""); err != nil {
		return err
	}
	for subject := range q.subjects {
		if inScope(subject, scope) {
			return Errorf(ContextNotEmpty, "The context '%s' is not empty", contextOf(scope))
		}
	}
	if q.contexts[contextOf(scope)] {
		q.tombstone(key{Type: contextKey, Context: contextOf(scope)})
	}
	return nil
}
