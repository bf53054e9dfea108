package ui

import (
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"

	"barnabas/internal/operation"
	"barnabas/internal/operation/users"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The results of a change that has failed (invariant 9).
const (
	notDone       = "not-done"
	partlyDone    = "partly-done"
	unknownResult = "unknown"
)

// failedChange is the error of an action. Its result is empty unless the action knows more than the error shows.
type failedChange struct {
	error
	result string
}

func (f *failedChange) Unwrap() error { return f.error }

// unsent marks the failure of a step that only reads, such as a timeout. It returns nil for nil.
func unsent(err error) error {
	if err == nil {
		return nil
	}
	return &failedChange{err, notDone}
}

// unansweredCommits counts the offset commits whose response a client has lost. Unlike other changes, the client
// repeats those, and a broker may reject the repetition although the first has taken effect.
type unansweredCommits struct{ count atomic.Int64 }

// OnBrokerE2E implements [kgo.HookBrokerE2E].
func (u *unansweredCommits) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	// A request that has waited behind the one whose read failed has no error of its own.
	hasResponse := e.ReadErr == nil && e.BytesRead > 0
	if kmsg.Key(key) == kmsg.OffsetCommit && !hasResponse && e.BytesWritten > 0 {
		u.count.Add(1)
	}
}

// changedSincePreview asks again, because the change would not be the one that was confirmed.
func changedSincePreview(format string, args ...any) error {
	return &problem{http.StatusConflict, fmt.Sprintf(format, args...) + " since the preview.", "Open the preview again."}
}

// previewed is a value that a dialog has shown. A nil Value is one that was not set.
type previewed[T comparable] struct{ Value *T }

func (p *previewed[T]) differsFrom(current *T) bool {
	if p.Value == nil || current == nil {
		return p.Value != current
	}
	return *p.Value != *current
}

// sendFailure responds with a problem. For the error of an action, it adds what has become of the change.
func sendFailure(w http.ResponseWriter, p *problem, err error) {
	if !errors.As(err, new(*failedChange)) {
		p.send(w)
		return
	}

	response := struct {
		*problem
		Result string `json:"result"`
		Done   string `json:"done"`
	}{problem: p, Result: resultOf(p, err)}
	if partial, ok := errors.AsType[*operation.PartialError](err); ok {
		response.Result = partlyDone
		response.Done = partial.Done
	}
	sendJSON(w, p.status, response)
}

// resultOf takes a change for not done only if it was rejected. After a timeout, a lost connection
// or an error that a client would retry, the cluster may have made it.
func resultOf(p *problem, err error) string {
	if failed, _ := errors.AsType[*failedChange](err); failed.result != "" {
		return failed.result
	}

	isRejected := p.status < http.StatusInternalServerError || p.status == http.StatusNotImplemented
	if !isRejected || errors.Is(err, kerr.UnknownServerError) || errors.Is(err, users.ErrMayHaveChanged) {
		return unknownResult
	}
	return notDone
}
