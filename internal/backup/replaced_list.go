package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"barnabas/internal/bucket"
)

// A list hands the replacedObjects of a sweep to the next controller:
//
//	key       replaced/RANDOM-CRC
//	content   a line with the key of the last result, and then one for each source
//
// Without it nothing is lost, since the next sweep then merges the sources again.

const replacedPrefix = "replaced/"

func listSuffix(content []byte) string { return fmt.Sprintf("-%08x", checksum(content)) }

// setReplaced begins the grace period of a sweep's sources, even if their list cannot be written.
func (a *archive) setReplaced(ctx context.Context, keys []string, lastResult string) error {
	content := []byte(lastResult + "\n" + strings.Join(keys, "\n"))
	list := replacedPrefix + rand.Text()[:runIDLength] + listSuffix(content)
	a.replaced = replacedObjects{keys: keys, lastResult: lastResult, since: time.Now(), list: list}
	_, err := bucket.Write(ctx, a.store, list, content, bucket.Condition{})
	return err
}

// deleteListed deletes the merge sources that earlier controllers have listed in the store. It stops at a list that is
// still in its grace period, and leaves that in a.replaced to be deleted later. It deletes nothing if a.replaced
// already has keys.
func (a *archive) deleteListed(ctx context.Context) error {
	var lists []bucket.Object
	for object, err := range a.store.List(ctx, replacedPrefix) {
		if err != nil {
			return err
		}
		lists = append(lists, object)
	}
	for _, list := range lists {
		if len(a.replaced.keys) > 0 {
			return nil
		}
		listed, err := a.readList(ctx, list)
		switch {
		case errors.Is(err, bucket.ErrNotFound): // the listing lags
			continue
		case errors.Is(err, errCorrupt):
			err = a.store.Delete(ctx, list.Key)
		case err == nil:
			a.replaced = listed
			err = a.deleteReplaced(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readList reads a stored list of merge sources. Its keys will be deleted, so it returns errCorrupt if the checksum
// is wrong or a line names neither a chunk nor a pack.
func (a *archive) readList(ctx context.Context, list bucket.Object) (replacedObjects, error) {
	content, _, err := bucket.Read(ctx, a.store, list.Key)
	if err != nil {
		return replacedObjects{}, err
	}
	if !strings.HasSuffix(list.Key, listSuffix(content)) {
		return replacedObjects{}, errCorrupt
	}
	lines := strings.Split(string(content), "\n")
	for _, key := range lines {
		if _, isChunk := parseChunk(key); !isChunk && parsePack(key) == nil {
			return replacedObjects{}, errCorrupt
		}
	}
	since := list.Modified
	if since.After(time.Now()) { // a store's clock that is ahead must not stop the merges
		since = time.Now()
	}
	return replacedObjects{keys: lines[1:], lastResult: lines[0], since: since, list: list.Key}, nil
}
