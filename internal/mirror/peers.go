package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"barnabas/internal/protocol/command"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxPart leaves room for what a request adds to a part of a list.
const maxPart = command.MaxRequest / 4

// split divides a list into parts whose JSON has at most maxPart bytes, or one item.
func split[T any](list []T) [][]T {
	if len(list) == 0 {
		return nil
	}
	if encoded, _ := json.Marshal(list); len(encoded) <= maxPart || len(list) == 1 { // command.Call reports errors
		return [][]T{list}
	}
	return append(split(list[:len(list)/2]), split(list[len(list)/2:])...)
}

// askAll is askEach with the same requests for every broker.
func askAll[Out, In any](ctx context.Context, m *Manager, name string, requests ...In) ([]Out, error) {
	return askEach[Out](ctx, m, name, func(int32) []In { return requests })
}

// askEach sends each live broker its requests until one fails, and returns the responses that came.
func askEach[Out, In any](ctx context.Context, m *Manager, name string, in func(broker int32) []In) ([]Out, error) {
	brokers := m.o.Brokers()
	outs, errs := make([][]Out, len(brokers)), make([]error, len(brokers))
	var calls sync.WaitGroup
	for i, broker := range brokers {
		send := func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
			ctx, cancel := context.WithTimeout(ctx, peerTimeout)
			defer cancel()
			return m.o.Send(ctx, broker, r)
		}
		calls.Go(func() {
			for _, request := range in(broker) {
				var out []Out
				if err := command.Call(ctx, send, name, request, &out); err != nil {
					errs[i] = fmt.Errorf("broker %d: %w", broker, err)
					return
				}
				outs[i] = append(outs[i], out...)
			}
		})
	}
	calls.Wait()
	return slices.Concat(outs...), errors.Join(errs...)
}
