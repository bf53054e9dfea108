package shares

import (
	"context"

	"barnabas/internal/coordinator/share"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"
	"barnabas/internal/service"
)

// Extents returns the offsets that the stored state of each share partition covers. It changes no state, and uses
// only requests that every release serves. With an error, the extents that could not be read are zero.
func (s *Service) Extents(ctx context.Context, keys []delivery.Key) ([]share.Extent, error) {
	extents := make([]share.Extent, len(keys))
	codes := make([]wire.Code, len(keys))
	apply := func(op *share.Op) share.Result { return s.Apply(ctx, op) }
	service.InParallel(len(keys), func(i int) {
		extents[i], codes[i] = share.ReadExtent(keys[i], apply)
		for codes[i] == wire.FencedLeaderEpoch && ctx.Err() == nil { // a leader has just stored a later epoch
			extents[i], codes[i] = share.ReadExtent(keys[i], apply)
		}
	})

	for _, code := range codes {
		if code != wire.None {
			return extents, code
		}
	}
	return extents, nil
}
