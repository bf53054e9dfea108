package seglist

import (
	"slices"
	"sync"
	"testing"

	"barnabas/internal/storage/segment"
)

func at(base int64) *segment.Segment { return segment.New(nil, base, 0) }

func listOf(bases ...int64) *List {
	l := new(List)
	for _, base := range bases {
		l.Roll(at(base))
	}
	return l
}

func basesOf(segs []*segment.Segment) (bases []int64) {
	for _, s := range segs {
		bases = append(bases, s.Base)
	}
	return bases
}

func TestAReaderKeepsItsSegmentsThroughEveryChange(t *testing.T) {
	for _, test := range []struct {
		change func(*List)
		want   []int64
	}{
		{func(l *List) { l.Reset(l.All()[:1], 0, 5) }, []int64{0, 30}},
		{func(l *List) { l.Replace(0, 2, at(5)) }, []int64{5, 20, 30}},
		{func(l *List) { l.DropFirst(2) }, []int64{20, 30}},
		{func(l *List) { l.TakeOver(listOf(0, 15)) }, []int64{0, 15, 30}},
	} {
		l := listOf(0, 10, 20)
		held := l.All()
		version := l.Version()
		test.change(l)
		if l.Version() == version {
			t.Errorf("%v: the version is the same", test.want)
		}
		l.Roll(at(30))
		if !slices.Equal(basesOf(l.All()), test.want) || !slices.Equal(basesOf(held), []int64{0, 10, 20}) {
			t.Errorf("the list has %v, want %v; the reader has %v", basesOf(l.All()), test.want, basesOf(held))
		}
	}
}

func TestTheStartIsRaisedOnlyInsideASegment(t *testing.T) {
	l := listOf(0, 10, 20)
	want := func(start int64, raised bool) {
		t.Helper()
		if l.Start() != start || l.StartRaised() != raised {
			t.Errorf("start %d, raised %v", l.Start(), l.StartRaised())
		}
	}
	l.RaiseStart(21) // beyond the end
	want(0, false)
	l.RaiseStart(15)
	l.DropFirst(1)
	want(15, true)
	l.DropFirst(1)
	want(20, false)
}

func TestAViewHasTheSegmentOfItsTail(t *testing.T) {
	const rolls = 2000
	l := listOf(0)
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		for base := range int64(rolls) {
			l.Roll(at(base + 1))
		}
	})
	for end := int64(0); end < rolls; {
		view, segs := l.View(-1, -1)
		if view.End != view.Base || segs[len(segs)-1].Base < view.Base {
			t.Fatalf("view = %+v with %d segments, want an empty tail whose segment is listed", view, len(segs))
		}
		end = view.End
	}
}
