package catalog

import (
	"maps"
	"slices"
)

// idGap is how many ids of each context are left to the origin of a copied topic. It may have
// assigned them after the last copied record, and clients and records may still have them.
const idGap = 100_000

// SkippedSince reports whether ids were skipped by a record at or after an offset.
func (c *Catalog) SkippedSince(offset int64) bool { return c.idFloor > 0 && c.idFloorOffset >= offset }

func (c *Catalog) lastID(context string) int { return max(c.highest[context], c.idFloor) }

// newID returns an unused id. With SkipIDs, it records the gap in all contexts at once: those
// that the copy has, and by the floor those that it lacks.
func (q *Request) newID(context string) int {
	if !q.SkipIDs {
		return q.lastID(context) + 1
	}
	for _, known := range slices.Sorted(maps.Keys(q.highest)) {
		q.writeID(join(known, highestIDSubject), q.lastID(known)+idGap)
	}
	q.writeID(idFloorSubject, q.idFloor+idGap)
	return q.lastID(context) + idGap + 1
}

// keepHighestID must accompany the removal of a subject's versions (invariant 1).
func (q *Request) keepHighestID(subject string) {
	context := contextOf(subject)
	q.writeID(join(context, highestIDSubject), q.highest[context])
}

func (q *Request) writeID(subject string, id int) {
	q.write(key{Type: noopKey, Subject: subject}, marshal(markValue{ID: id}))
}
