package replica

import "sync"

// maxSyncedAppends is how many fsyncs a fetcher has in progress.
const maxSyncedAppends = 8

// syncedAppend is a partition of a Fetch response whose append waits for an fsync.
type syncedAppend struct {
	c    *followed
	data partitionData
	at   position
	err  error
}

// appendSynced completes the appends that handleData has deferred. They run concurrently, so that a
// response takes about one fsync, and not one per partition. Their goroutines do not use the fetcher.
func (f *fetcher) appendSynced() {
	workers := min(len(f.synced), maxSyncedAppends)
	if workers == 0 {
		return
	}
	appends := f.synced
	f.synced = nil
	work := func(first int) {
		for i := first; i < len(appends); i += workers {
			a := &appends[i]
			a.at, a.err = a.c.p.appendFetched(a.c.epoch, &a.data)
		}
	}
	var running sync.WaitGroup
	for first := 1; first < workers; first++ {
		running.Go(func() { work(first) })
	}
	work(0)
	running.Wait()
	for i := range appends {
		a := &appends[i]
		a.c.appending = false
		f.appended(a.c, &a.data, a.at, a.err)
	}
}
