package segment

import "testing"

func TestTheTailCachesMoreBatchesOnceAReaderLags(t *testing.T) {
	var tail Tail
	const batchBytes = 100
	end := int64(0)
	put := func(n int) {
		for range n {
			tail.Put(end, end, end*batchBytes)
			end++
		}
	}
	cached := func(lag int64) bool {
		v := TailView{End: end, Size: end * batchBytes}
		if tail.Find(&v, end-lag, end); v.Pos >= 0 && v.Pos != (end-lag)*batchBytes {
			t.Fatalf("offset %d is at position %d", end-lag, v.Pos)
		}
		return v.Pos >= 0
	}
	if put(tailRing); !cached(smallRing) || cached(smallRing+1) {
		t.Fatal("a quiet log does not have the small ring")
	}
	if put(1); !cached(1) || cached(2) {
		t.Fatal("the new ring does not hold exactly the new batch")
	}
	if put(tailRing); !cached(tailRing) || cached(tailRing+1) {
		t.Fatal("the ring has not grown")
	}
}
