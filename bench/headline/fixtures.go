//go:build linux

package main

import (
	"fmt"
	"math/rand/v2"
	"sync"
)

const recordSize = 1024

var events = sync.OnceValue(func() (events [][]byte) {
	random := rand.New(rand.NewPCG(1, 2))
	actions := []string{"view", "search", "add_to_cart", "checkout", "refund"}
	for range 2048 {
		var e []byte
		for len(e) < recordSize {
			e = fmt.Appendf(e, `{"id":"%016x","time":%d,"user":%d,"action":%q,"path":"/products/%d","price":%.2f,"currency":"EUR"},`,
				random.Uint64(), 1_700_000_000_000+random.Int64N(1e7), random.IntN(1e6), actions[random.IntN(len(actions))], random.IntN(5000), 200*random.Float64())
		}
		events = append(events, e[:recordSize])
	}
	return events
})

// event returns recordSize bytes of JSON-like text. No batch holds the same one twice.
func event(i int) []byte { return events()[i%len(events())] }

// must is for calls that fail only on a programming error.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
