package worklist

import (
	"slices"
	"testing"
)

func TestAWorkerGetsEveryItemInOrder(t *testing.T) {
	const items = 1000
	q := NewQueue[int]()
	go func() {
		for i := range items {
			q.Add(i)
		}
	}()
	for next := 0; next < items; {
		<-q.Ready()
		for _, item := range q.Take() {
			if item != next {
				t.Fatalf("next item = %d, want %d", item, next)
			}
			next++
		}
	}
}

func TestTheFirstItemStaysUntilItIsDropped(t *testing.T) {
	q := NewQueue[int]()
	q.Add(1, 2)
	first, _ := q.First()
	q.DropFirst()
	if rest := q.TakeAndReserve(); first != 1 || !slices.Equal(rest, []int{2}) {
		t.Errorf("first item = %d, rest = %v; want 1 and [2]", first, rest)
	}
	if item, ok := q.First(); ok {
		t.Errorf("first item = %d, want an empty queue", item)
	}
}

func TestASetHoldsAnItemOnce(t *testing.T) {
	s := NewSet[int]()
	s.Add(1)
	s.Add(1)
	<-s.Ready()
	for _, want := range []int{1, 0} {
		if got := s.Take(); len(got) != want {
			t.Errorf("got %v, want %d items", got, want)
		}
	}
}
