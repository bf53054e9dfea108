package tier

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/replica"
	"barnabas/internal/sys/wakeup"
)

// KAFKA-19763: parallel reads must neither exceed the bound nor keep memory.
func TestMoreReadersThanFitAllProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const readers, size, capacity = 100, 1 << 20, 5 << 20
		var work sync.WaitGroup
		var downloads atomic.Int32
		c := newCache(capacity, 10, work.Go)
		read := func(position, size int64) {
			ready := wakeup.NewSignal()
			q := lookup{key: cacheKey{position: position}, size: size, waiter: ready, download: func() (any, error) {
				downloads.Add(1)
				<-time.After(3 * reserveFor)
				return position, nil
			}}
			e, err := c.get(q)
			if position%10 == 1 {
				return // its client has left
			}
			for ; err != nil; e, err = c.get(q) {
				<-ready
				<-time.After(100 * time.Millisecond) // until the next fetch
			}
			<-time.After(2 * reserveFor) // a slow connection
			if e.value != position || c.size() > max(capacity, size+entrySize) {
				t.Errorf("reader %d got %v from a cache of %d bytes", position, e.value, c.size())
			}
			c.unpin(e, true)
		}
		for i := range int64(readers) {
			work.Go(func() { read(i, size) })
		}
		if work.Wait(); downloads.Load() > readers {
			t.Errorf("%d downloads for %d readers", downloads.Load(), readers)
		}
		read(readers, 2*capacity) // needs all others evicted
		work.Wait()
	})
}

func TestAFailedDownloadIsReportedAndRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, failure := newCache(1<<20, 1, func(f func()) { go f() }), errors.New("down")
		result := failure
		q := lookup{waiter: wakeup.NewSignal(), download: func() (any, error) { return "value", result }}
		expect := func(want error) {
			t.Helper()
			if _, err := c.get(q); err != want {
				t.Fatalf("cache read: error = %v, want %v", err, want)
			}
			synctest.Wait()
		}
		expect(replica.ErrPending)
		result = nil
		expect(failure)
		expect(failure)
		<-time.After(retryAfter)
		expect(failure) // starts the retry
		expect(nil)
	})
}

// A consumer of more partitions than fit takes a part of each chunk with each fetch, and is slow to return.
func TestAConsumerOfManyPartitionsDownloadsEachChunkOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions, chunks, parts, size = 120, 8, 4, 4 << 20
		var work sync.WaitGroup
		var downloads atomic.Int32
		c := newCache(60*size, 100, work.Go)
		c.keepUnread = keepUnreadFor
		get := func(partition, chunk int, w waiter) (*entry, error) {
			key := cacheKey{position: int64(partition*chunks + chunk)}
			return c.get(lookup{key: key, size: size, waiter: w, download: func() (any, error) {
				downloads.Add(1)
				<-time.After(50 * time.Millisecond)
				return key, nil
			}})
		}
		var read [partitions]int // in parts
		for left := partitions * chunks * parts; left > 0; <-time.After(3 * reserveFor) {
			for p := range read {
				chunk := read[p] / parts
				if chunk == chunks {
					continue
				}
				if e, err := get(p, chunk, wakeup.NewSignal()); err == nil {
					read[p]++
					left--
					c.unpin(e, read[p]%parts == 0)
				}
				for ahead := chunk + 1; ahead < min(chunk+1+chunksAhead, chunks); ahead++ {
					if e, err := get(p, ahead, nil); err == nil {
						c.unpin(e, false)
					}
				}
			}
		}
		work.Wait()
		if ratio := float64(downloads.Load()) / (partitions * chunks); ratio > 1.3 {
			t.Errorf("each chunk was downloaded %.1f times", ratio)
		}
	})
}

func TestChunksOfAReaderThatHasLeftDelayAnotherOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 1 << 20
		var work sync.WaitGroup
		defer work.Wait()
		c := newCache(size+entrySize, 10, work.Go)
		c.keepUnread = keepUnreadFor
		ready := wakeup.NewSignal()
		began := time.Now()
		for position := range int64(2) {
			q := lookup{key: cacheKey{position: position}, size: size, waiter: ready}
			q.download = func() (any, error) { return position, nil }
			e, err := c.get(q)
			for ; err != nil; e, err = c.get(q) {
				<-ready
			}
			c.unpin(e, false)
		}
		if waited := time.Since(began); waited > reserveFor+time.Second {
			t.Errorf("the second reader waited for %v", waited)
		}
	})
}
