package manifest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// content describes files with one byte for each offset, unless ends says otherwise.
type content struct {
	ends    map[int64]int64
	foreign int64 // base offset, or 0
	swapped bool
}

func (c content) End(f File) int64 {
	if end, ok := c.ends[f.Base]; ok {
		return end
	}
	return f.Base + f.Size
}

func (c content) Foreign(f File, spans Spans) bool { return f.Base == c.foreign && len(spans) > 0 }
func (c content) Matches(f File, s Spans) bool     { return c.swapped && f.Size == s.Size() }

func segment(base, end int64) Segment {
	return Segment{Base: base, End: end, Spans: Spans{{End: end, Size: end - base, Hashed: true}}}
}

// listed has the segments 10, 20 and 30, of ten offsets each.
func listed() *Manifest {
	return &Manifest{Owner: "id", Cleaned: -1, Segments: []Segment{segment(10, 20), segment(20, 30), segment(30, 40)}}
}

// directory parses files such as "10 20:5". The size is 10 unless it is given.
func directory(files string) Directory {
	d := Directory{Owned: true, Cleaned: -1, FirstEpoch: 10, Content: content{}}
	for word := range strings.FieldsSeq(files) {
		f := File{Size: 10}
		_, _ = fmt.Sscanf(word, "%d:%d", &f.Base, &f.Size)
		d.Files = append(d.Files, f)
	}
	return d
}

func (p Plan) String() string {
	var words []string
	for _, s := range p.Steps {
		word := fmt.Sprint(s.Base, " ", []string{"serve", "accept", "inspect", "restore", "skip", "quarantine", "remove", "lose"}[s.Action])
		if s.State == Optional && s.InLog() {
			word += "?"
		}
		words = append(words, word)
	}
	return strings.Join(words, ", ")
}

func TestPlan(t *testing.T) {
	imported := func(_ *Manifest, d *Directory) { d.Owned = false }
	skipping := func(m *Manifest, _ *Directory) { m.Segments[0].State, m.Segments[1].State = Skipped, Skipped }
	swapping := func(swapped bool) func(*Manifest, *Directory) {
		return func(m *Manifest, d *Directory) {
			m.Replacement, d.Content = &Segment{Base: 10, End: 30, Spans: Spans{{End: 14, Size: 4}}}, content{swapped: swapped}
		}
	}
	deleting := func(c content) func(*Manifest, *Directory) {
		return func(m *Manifest, d *Directory) { m.Deleted, d.Content = 20, c }
	}
	for _, c := range []struct {
		name, files string
		change      func(*Manifest, *Directory)
		want        string
	}{
		{"unchanged", "10 20 30", nil, "10 serve, 20 serve, 30 serve"},
		{"active segment has grown", "10 20 30:15", nil, "10 serve, 20 serve, 30 serve"},
		{"first missing", "20 30", nil, "10 restore, 20 serve, 30 serve"},
		{"middle missing", "10 30", nil, "10 serve, 20 restore, 30 serve"},
		{"last missing", "10 20", nil, "10 serve, 20 serve, 30 lose"},
		{"all missing", "", nil, "10 lose, 20 lose, 30 lose"},
		{"shorter", "10 20:5 30", nil, "10 serve, 20 inspect, 30 serve"},
		{"longer", "10 20:11 30", nil, "10 serve, 20 inspect, 30 serve"},
		{"last shorter", "10 20 30:5", nil, "10 serve, 20 serve, 30 accept"},
		{"last foreign", "10 20 30", func(_ *Manifest, d *Directory) { d.Content = content{foreign: 30} }, "10 serve, 20 serve, 30 quarantine"},
		{"known damage", "10 20 30", func(m *Manifest, _ *Directory) { m.Segments[1].State = Damaged }, "10 serve, 20 inspect, 30 serve"},
		{"newer segments", "10 20 30:15 45 55:0", nil, "10 serve, 20 serve, 30 serve, 45 accept, 55 accept"},
		{"gap before a newer one", "10 20 30 45", nil, "10 serve, 20 serve, 30 inspect?, 45 accept"},
		{"the same after a power loss", "10 20 30 45", func(_ *Manifest, d *Directory) { d.PowerLoss = true }, "10 serve, 20 serve, 30 serve, 45 accept"},
		{"older segment", "0 10 20 30", nil, "0 accept, 10 serve, 20 serve, 30 serve"},
		{"gap after an older one", "0:5 10 20 30", nil, "0 inspect?, 10 serve, 20 serve, 30 serve"},
		{"older one that was deleted", "0 10 20 30", func(m *Manifest, _ *Directory) { m.Deleted = 10 }, "0 quarantine, 10 serve, 20 serve, 30 serve"},
		{"older one that overlaps", "5 10 20 30", nil, "5 quarantine, 10 serve, 20 serve, 30 serve"},
		{"renamed", "10 30 90", func(_ *Manifest, d *Directory) { d.Content = content{ends: map[int64]int64{90: 30}} }, "10 serve, 20 restore, 30 serve, 90 quarantine"},
		{"added within", "10 20 25 30 35:0", nil, "10 serve, 20 serve, 25 quarantine, 30 serve, 35 remove"},
		{"interrupted retention", "20 30", func(m *Manifest, _ *Directory) { m.Deleted = 30 }, "20 serve, 30 serve"},
		{"deleted and shorter", "10:5 20 30", deleting(content{}), "10 accept, 20 serve, 30 serve"},
		{"deleted and foreign", "10:5 20 30", deleting(content{foreign: 10}), "10 quarantine, 20 serve, 30 serve"},
		{"deleted, with later offsets", "10:25", deleting(content{}), "10 quarantine, 20 lose, 30 lose"},
		{"deleted by the checkpoint", "20 30", func(_ *Manifest, d *Directory) { d.Start = 20 }, "20 serve, 30 serve"},
		{"skipped", "30", skipping, "10 skip, 20 skip, 30 serve"},
		{"skipped ones put back", "10 20 30", skipping, "10 inspect?, 20 inspect?, 30 serve"},
		{"the later one put back", "20 30", skipping, "10 skip, 20 inspect?, 30 serve"},
		{"the earlier one put back", "10 30", skipping, "10 inspect?, 20 restore?, 30 serve"},
		{"before a swap", "10 20 30", swapping(false), "10 serve, 20 serve, 30 serve"},
		{"during a swap", "10:4 20 30", swapping(true), "10 serve, 20 remove, 30 serve"},
		{"after a swap", "10:4 30", swapping(true), "10 serve, 30 serve"},
		{"import", "10 20 30:3 33", imported, "10 accept, 20 accept, 30 accept, 33 accept"},
		{"import of a truncated log", "10 20:3", imported, "10 accept, 20 accept"},
		{"import without the first", "20 30", imported, "10 restore?, 20 accept, 30 accept"},
		{"import after retention", "20 30", func(_ *Manifest, d *Directory) { d.Owned, d.FirstEpoch = false, 20 }, "20 accept, 30 accept"},
		{"import without the middle", "10 30", imported, "10 accept, 20 restore?, 30 accept"},
		{"import of a shorter one", "10 20:5 30", imported, "10 accept, 20 inspect?, 30 accept"},
		{"import after a swap", "10:4 30", func(m *Manifest, d *Directory) { swapping(true)(m, d); imported(m, d) }, "10 accept, 30 accept"},
		{"import after a merge", "10:15 30", imported, "10 accept, 30 accept"},
		{"import after compaction", "10:2 30", func(_ *Manifest, d *Directory) { d.Owned, d.Cleaned = false, 30 }, "10 accept, 30 accept"},
		{"import of known damage", "10 20:0 30", func(m *Manifest, d *Directory) { d.Owned, m.Segments[1].State = false, Damaged }, "10 accept, 20 inspect, 30 accept"},
	} {
		m, d := listed(), directory(c.files)
		if c.change != nil {
			c.change(m, &d)
		}
		if got := NewPlan(m, d).String(); got != c.want {
			t.Errorf("%s: plan = %s, want %s", c.name, got, c.want)
		}
	}
}

func TestWithoutItsJournalALogStillMissesItsOldestSegments(t *testing.T) {
	for firstEpoch, want := range map[int64]string{10: "10 restore?, 30 accept", 30: "30 accept", -1: "30 accept"} {
		d := directory("30")
		d.Owned = false
		d.FirstEpoch = firstEpoch
		if got := NewPlan(&Manifest{Owner: "id", Cleaned: -1}, d).String(); got != want {
			t.Errorf("with epochs from %d: got %q, want %q", firstEpoch, got, want)
		}
	}
}

// Each of seven names is absent or has one of four sizes, under each kind of manifest.
func TestEveryPlanKeepsAllBytesAndHidesNoListedSegment(t *testing.T) {
	bases, sizes := []int64{0, 10, 15, 20, 30, 40, 45}, []int64{-1, 0, 5, 10, 12}
	for n := range 78125 { // 5^7
		d := directory("")
		for i, rest := 0, n; i < len(bases); i, rest = i+1, rest/len(sizes) {
			if size := sizes[rest%len(sizes)]; size >= 0 {
				d.Files = append(d.Files, File{bases[i], size})
			}
		}
		for kind := range 4 {
			m := listed()
			if d.Owned = kind < 2; kind == 1 {
				m.Deleted = 20
			} else if kind == 3 {
				m = nil
			}
			if problem := check(m, d, NewPlan(m, d)); problem != "" {
				t.Fatalf("files %v, kind %d: %s; plan: %s", d.Files, kind, problem, NewPlan(m, d))
			}
		}
	}
}

func check(m *Manifest, d Directory, p Plan) string {
	steps := map[int64]Step{}
	for _, s := range p.Steps {
		if _, twice := steps[s.Base]; twice {
			return "two steps for one name"
		}
		steps[s.Base] = s
	}
	last := int64(-1)
	for _, f := range d.Files {
		switch s, ok := steps[f.Base]; {
		case !ok || s.Size != f.Size || s.Action == Restore:
			return "a file is ignored"
		case s.Action == Remove && f.Size > 0:
			return "bytes are removed"
		case !d.Owned && !s.InLog():
			return "an import rejects a file"
		case d.Owned && s.InLog() && f.Base == 10 && p.Deleted >= 20 && d.Content.End(f) > 20:
			return "a deleted segment adds offsets"
		case s.InLog():
			last = f.Base
		}
	}
	if slices.ContainsFunc(p.Steps, func(s Step) bool { return s.InLog() && s.Base > last }) {
		return "the log ends with a missing file"
	}
	for i := 0; d.Owned && i < len(m.Segments); i++ {
		want := m.Segments[i]
		s := steps[want.Base]
		differs := s.Size < want.Spans.Size() || (s.Size > want.Spans.Size() && want.End < m.End())
		if differs && want.Base < last && want.End > p.Deleted && s.Action != Inspect && s.Action != Restore {
			return "a listed segment differs unnoticed"
		}
	}
	return ""
}
