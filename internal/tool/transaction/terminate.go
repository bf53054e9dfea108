package transaction

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// terminate takes over a transactional id as a new producer would. Its coordinator then aborts the
// open transaction, and fences the producer that had the id.
func (r *transactionsRun) terminate() error {
	id := r.Args.Text("transactionalId")

	// The takeover would create an id that is mistyped, and report success. Describing the id would
	// create __transaction_state, which a dry run must not do.
	all, err := r.listed(nil, -1)
	if err != nil {
		return failed(err, "list the transactions")
	}
	if !slices.ContainsFunc(all, func(t listedTransaction) bool { return t.ID == id }) {
		return cli.Errorf("The transactional id %q does not exist.", id)
	}

	if r.DryRun() {
		r.Would("fence the producer of %q, and abort its open transaction", id)
		return r.EndDryRun(nil)
	}
	if err := r.Confirm(fmt.Sprintf("This fences the producer of %q, which must then be restarted, and aborts its open transaction.", id)); err != nil {
		return err
	}

	if err := r.fence(id); err != nil {
		return failed(err, "terminate the transaction of %q", id)
	}
	if r.JSON {
		return r.PrintJSON(map[string]any{"transactionalId": id, "terminated": true})
	}
	return nil
}

func (r *transactionsRun) fence(id string) error {
	ctx, cancel := context.WithTimeout(r.Context, cli.RequestTimeout)
	defer cancel()

	for {
		request := kmsg.NewPtrInitProducerIDRequest()
		request.TransactionalID = &id
		request.TransactionTimeoutMillis = int32(cli.RequestTimeout.Milliseconds())
		response, err := request.RequestWith(ctx, r.kafka)
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}

		// The coordinator reports that while it writes the markers of the abort.
		if !errors.Is(err, kerr.ConcurrentTransactions) || !pacing.Sleep(ctx, 100*time.Millisecond) {
			return err
		}
	}
}
