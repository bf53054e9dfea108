package catalog

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
)

// filled has segments of ten offsets. Epoch 3 begins at offset 25.
func filled(t *testing.T, segments int64) (c Catalog, pages map[string][]Entry) {
	c.LeaderEpoch, pages = 3, map[string][]Entry{}
	for i := range segments {
		c = c.Append(Entry{Name: Name(10*i, 3, 1), Base: 10 * i, End: 10*i + 10, Size: 100}, []Epoch{{1, 0}, {3, 25}})
		if c.NeedsPage() {
			name := Name(c.Segments[0].Base, 3, 2)
			next, data := c.MoveToPage(name)
			var page []Entry
			if err := json.Unmarshal(data, &page); err != nil {
				t.Fatal(err)
			}
			c, pages[name] = next, page
		}
	}
	return c, pages
}

func TestEveryFlippedBitIsNoticed(t *testing.T) {
	c, _ := filled(t, 3)
	data := c.Encode()
	if got, err := Decode(data); err != nil || !reflect.DeepEqual(got, c) {
		t.Fatalf("decoded catalog = %+v, %v; want %+v", got, err, c)
	}
	for bit := range 8 * len(data) {
		changed := slices.Clone(data)
		changed[bit/8] ^= 1 << (bit % 8)
		if _, err := Decode(changed); err != ErrCorrupt {
			t.Fatalf("bit %d flipped: error = %v, want ErrCorrupt", bit, err)
		}
	}
}

func TestDivergence(t *testing.T) {
	full, _ := filled(t, 5)
	for name, c := range map[string]struct {
		local                     []Epoch
		deleted, start, end, want int64
	}{
		"the same log":            {[]Epoch{{1, 0}, {3, 25}, {4, 50}}, 0, 0, 60, -1},
		"its tail":                {[]Epoch{{3, 40}}, 0, 40, 60, -1},
		"a prefix":                {[]Epoch{{1, 0}, {4, 20}}, 0, 0, 20, -1},
		"appended to a prefix":    {[]Epoch{{1, 0}, {4, 20}}, 0, 0, 21, 20},
		"a longer earlier epoch":  {[]Epoch{{1, 0}, {4, 30}}, 0, 0, 30, 25},
		"another epoch":           {[]Epoch{{1, 0}, {2, 22}}, 0, 0, 30, 22},
		"deleted records":         {[]Epoch{{1, 0}, {3, 25}}, 40, 0, 50, -1},
		"appended below deletion": {[]Epoch{{4, 0}}, 40, 0, 5, 0},
	} {
		got, found := full.RaiseStart(c.deleted).Divergence(c.local, c.start, c.end)
		if found != (c.want >= 0) || (found && got != c.want) {
			t.Errorf("%s: divergence = %d, %t; want %d", name, got, found, c.want)
		}
	}
}

func TestTruncateWithinAPage(t *testing.T) {
	full, pages := filled(t, 4*PageSize)
	const offset = 10*PageSize + 15
	c := full.Truncate(offset, pages[From(full.Pages, offset)[0].Name], 0)
	if len(c.Pages) != 1 || len(c.Segments) != 2 || c.Segments[1].End != offset || c.Bytes != 100*(PageSize+2) {
		t.Errorf("truncated catalog = %+v, want 1 page and 2 segments up to offset %d, with their bytes", c, offset)
	}
	for name, want := range map[string]bool{
		c.Segments[0].Name: false, c.Segments[1].Name: true, full.Segments[0].Name: true, Name(offset, 4, 1): false,
	} {
		if c.IsSetAside(name) != want {
			t.Errorf("%s is set aside: %t", name, !want)
		}
	}
}
