package broker

import (
	"errors"
	"slices"
	"testing"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestOneRequestCreatesOnlyTheFirstOfTwoCollidingNames(t *testing.T) {
	c := startCluster(t, 1, nil)
	ctx, admin, creator := t.Context(), kadm.NewClient(c.client()), c.brokers[0].api.Creator

	results, err := admin.CreateTopics(ctx, 1, 1, nil, "a.b", "a_b", "a-b")
	const want = "Topic 'a_b' collides with existing topics: a.b"
	if got := results["a_b"]; err != nil || !errors.Is(got.Err, kerr.InvalidTopicException) || got.ErrMessage != want {
		t.Errorf("creation of a_b = %v, %v, want %q", got, err, want)
	}

	if codes := creator.CreateAutomatically(ctx, []string{"c_d", "c.d"}); codes[1] != wire.InvalidTopicException {
		t.Errorf("automatic creation of c.d = %v, want %v", codes[1], wire.InvalidTopicException)
	}

	names, err := creator.StoredNames(ctx)()
	slices.Sort(names)
	if want := []string{"a-b", "a.b", "c_d"}; err != nil || !slices.Equal(names, want) {
		t.Errorf("topics = %v, %v, want %v", names, err, want)
	}
}
