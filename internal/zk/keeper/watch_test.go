package keeper

import (
	"testing"

	"barnabas/internal/zk/jute"
)

func TestAPersistentWatchIsRemovedByItsOwnType(t *testing.T) {
	c := connect(t, open(t, quiet()))
	for mode, types := range map[jute.WatchMode]struct{ own, other jute.WatchType }{
		jute.WatchPersistent:          {jute.WatchTypePersistent, jute.WatchTypePersistentRecursive},
		jute.WatchPersistentRecursive: {jute.WatchTypePersistentRecursive, jute.WatchTypePersistent},
	} {
		call(t, c, jute.OpAddWatch, &jute.AddWatchRequest{Path: "/a", Mode: mode}, jute.OK)
		call(t, c, jute.OpRemoveWatches, &jute.WatchTypeRequest{Path: "/a", Type: types.other}, jute.ErrNoWatcher)
		call(t, c, jute.OpCheckWatches, &jute.WatchTypeRequest{Path: "/a", Type: types.own}, jute.OK)
		call(t, c, jute.OpRemoveWatches, &jute.WatchTypeRequest{Path: "/a", Type: types.own}, jute.OK)
		call(t, c, jute.OpCheckWatches, &jute.WatchTypeRequest{Path: "/a", Type: jute.WatchTypeAny}, jute.ErrNoWatcher)
	}
}
