package console

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"barnabas/internal/operation/records"
	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// maxRenewInterval also keeps the connection from being closed as idle, which would end its locks.
const maxRenewInterval = 5 * time.Second

// shareWorker runs the command of --exec for one job of a queue at a time.
type shareWorker struct {
	job     *jobRunner
	decoder records.Decoder
	search  *jobSearch
	// fetched is the newest job that the client has locked. As a poll returns, the client may fetch
	// one more, which waits for the running job. The client's goroutines set it.
	fetched atomic.Pointer[lockedJob]
}

type lockedJob struct {
	record        *kgo.Record
	renewInterval time.Duration
}

// newShareWorker returns nil without --exec. client has the properties of the Kafka client.
func newShareWorker(c *cli.Call, client map[string]string) (*shareWorker, error) {
	job, err := newJobRunner(c.Args, "reject", "release", "reject-message-on-error", "formatter", "key-deserializer", "value-deserializer")
	if job == nil {
		return nil, err
	}
	props, err := readFormatterProperties(c)
	if err != nil {
		return nil, err
	}
	registry, err := newRegistry(c, props, client)
	if err != nil {
		return nil, err
	}

	w := &shareWorker{job: job, search: newJobSearch()}
	if w.decoder.Key, err = newDecoder(props, "key", registry); err != nil {
		return nil, err
	}
	w.decoder.Value, err = newDecoder(props, "value", registry)
	return w, err
}

// options make the client lock single jobs, since a crash costs each locked job an attempt.
func (w *shareWorker) options() []kgo.Opt {
	return append(w.search.options(), kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict(), kgo.WithHooks(w))
}

// OnFetchRecordBuffered implements kgo.HookFetchRecordBuffered.
func (w *shareWorker) OnFetchRecordBuffered(r *kgo.Record) {
	lockDuration := time.Until(r.AcquisitionDeadline())
	w.fetched.Store(&lockedJob{r, min(max(lockDuration/4, 100*time.Millisecond), maxRenewInterval)})
}

// work accepts a job if its command succeeds, and releases it if that fails. After an error the caller
// must stop, because the fault is not this job's and would use up the attempts of all others.
func (w *shareWorker) work(c *cli.Call, k *kgo.Client, r *kgo.Record) error {
	ctx := context.WithoutCancel(c.Context) // a signal lets the job end

	// The last job's result went with the fetch only if this job is from the same broker.
	// Otherwise a crash in this job would make that one run again.
	w.flush(ctx, k)

	result := make(chan error, 1)
	go func() { result <- w.decodeAndRun(ctx, c, records.Record{Record: r}) }() // renewUntil waits for it

	err := w.renewUntil(ctx, k, r, result)
	if err == nil {
		r.Ack(kgo.AckAccept)
		return nil
	}

	r.Ack(kgo.AckRelease)
	if errors.Is(err, errJobFailed) {
		c.Notef("Released a job after attempt %d, because %v.", r.DeliveryCount(), err)
		return nil
	}
	return cli.Errorf("The worker stops: %v", err)
}

func (w *shareWorker) decodeAndRun(ctx context.Context, c *cli.Call, r records.Record) error {
	w.decoder.Decode(ctx, &r)
	if err := records.RegistryError(r.DecodedValue); err != nil {
		return fmt.Errorf("the schema of %s is unavailable: %v", describeOffset(r), err)
	}
	if err := r.DecodedValue.Err; err != nil && w.decoder.Value != (schema.Decoder{}) {
		c.Warnf("the value at %s is left undecoded: %v", describeOffset(r), err)
	}
	return w.job.run(r, records.Readable(r.DecodedKey, r.Key), records.Readable(r.DecodedValue, r.Value))
}

// renewUntil keeps the locks of a running job and of the one behind it, until the job has a result.
func (w *shareWorker) renewUntil(ctx context.Context, k *kgo.Client, running *kgo.Record, result <-chan error) error {
	for {
		select {
		case err := <-result:
			return err
		case <-time.After(w.renewInterval()):
		}

		running.Ack(kgo.AckRenew)
		if last := w.fetched.Load(); last != nil && last.record != running {
			last.record.Ack(kgo.AckRenew)
		}
		w.flush(ctx, k)
	}
}

// flush sends the pending acknowledgements, but does not wait so long that a lock expires.
func (w *shareWorker) flush(ctx context.Context, k *kgo.Client) {
	ctx, cancel := context.WithTimeout(ctx, w.renewInterval())
	defer cancel()
	_ = k.FlushAcks(ctx) // the client's callback reports those that failed
}

func (w *shareWorker) renewInterval() time.Duration {
	if last := w.fetched.Load(); last != nil {
		return last.renewInterval
	}
	return maxRenewInterval
}
