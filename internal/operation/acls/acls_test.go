package acls

import (
	"context"
	"errors"
	"testing"

	"barnabas/internal/operation"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fixedResponse is a broker that has one response to every request.
type fixedResponse struct{ response kmsg.Response }

func (f fixedResponse) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return f.response, nil
}

func TestAMissingResultIsAnError(t *testing.T) {
	for results, want := range []error{operation.ErrNoResult, operation.ErrNoResult, nil} {
		created := &kmsg.CreateACLsResponse{Results: make([]kmsg.CreateACLsResponseResult, results)}
		if err := Create(t.Context(), fixedResponse{created}, make([]acl.Binding, 2)); !errors.Is(err, want) {
			t.Errorf("Create of 2 ACLs with %d results = %v, want %v", results, err, want)
		}

		deleted := &kmsg.DeleteACLsResponse{Results: make([]kmsg.DeleteACLsResponseResult, results)}
		if _, err := Delete(t.Context(), fixedResponse{deleted}, []acl.Filter{All(), All()}); !errors.Is(err, want) {
			t.Errorf("Delete of 2 filters with %d results = %v, want %v", results, err, want)
		}
	}
}
