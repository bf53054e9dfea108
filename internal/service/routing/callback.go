package routing

import (
	"context"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
)

// Callback is a coordinator.Caller. Exactly one of its functions is called, once.
type Callback struct {
	OnResponse func(response any)
	OnFailure  func(code wire.Code)
}

// Respond calls OnResponse.
func (c *Callback) Respond(response any) { c.OnResponse(response) }

// Fail calls OnFailure.
func (c *Callback) Fail(code wire.Code) { c.OnFailure(code) }

// TimeoutAs replaces a coordinator's REQUEST_TIMED_OUT, which means that its records
// were not replicated in time, with a code that clients retry.
func TimeoutAs(code, as wire.Code) wire.Code {
	if code == wire.RequestTimedOut {
		return as
	}
	return code
}

// Await runs a coordinator call and waits for its outcome.
func Await(ctx context.Context, call func(coordinator.Caller)) (any, wire.Code) {
	return Start(call)(ctx)
}

// Start runs a coordinator call and returns the function that waits for its outcome.
func Start(call func(coordinator.Caller)) func(context.Context) (any, wire.Code) {
	type outcome struct {
		response any
		code     wire.Code
	}
	done := make(chan outcome, 1)
	call(&Callback{
		OnResponse: func(r any) { done <- outcome{response: r} },
		OnFailure:  func(code wire.Code) { done <- outcome{code: code} },
	})
	return func(ctx context.Context) (any, wire.Code) {
		select {
		case o := <-done:
			return o.response, TimeoutAs(o.code, wire.CoordinatorNotAvailable)
		case <-ctx.Done():
			return nil, wire.CoordinatorNotAvailable
		}
	}
}
