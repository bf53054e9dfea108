package clients

import (
	"cmp"
	"context"
	"slices"
	"time"

	table "barnabas/internal/service/clients"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kgo"
)

// connectedTimeout is short, because the result is only for a warning.
const connectedTimeout = 2 * time.Second

// Connected returns a sentence for each principal that has a connection now, besides those of k. It names the
// client that was active last. User:* stands for everybody. Kafka, and a caller that may not list clients, get none.
func Connected(ctx context.Context, k *kgo.Client, principals ...string) (sentences []string) {
	if len(principals) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*connectedTimeout)
	defer cancel()

	listing, _ := List(ctx, k, table.Selection{}, connectedTimeout)
	slices.SortStableFunc(listing.Clients, func(a, b Client) int { return cmp.Compare(a.IdleMs, b.IdleMs) })
	own := k.OptValue(kgo.ClientID)

	for _, principal := range slices.Compact(slices.Sorted(slices.Values(principals))) {
		found := slices.DeleteFunc(slices.Clone(listing.Clients), func(c Client) bool {
			isMeant := c.Principal == principal || principal == "User:*" && !c.Broker
			return !isMeant || c.Connections == 0 || c.Unauthenticated || c.Outside || c.ClientID == own
		})
		switch {
		case len(found) == 1:
			sentences = append(sentences, found[0].Name()+" is connected now.")
		case len(found) > 1:
			sentences = append(sentences, found[0].Name()+" and "+prose.Count(len(found)-1, "other client")+" are connected now.")
		}
	}
	return sentences
}
