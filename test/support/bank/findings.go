package bank

import (
	"errors"
	"fmt"
	"slices"
)

// Kind is a way in which the application can be wrong.
type Kind string

// The kinds of findings.
const (
	// Skipped is input that a job has passed, or will pass, without its output.
	Skipped Kind = "skipped input"
	// Doubled is a transfer that the idempotent feeder or the teller wrote more than once.
	Doubled Kind = "doubled output"
	// Orphaned is an entry whose transfer is not in the input.
	Orphaned Kind = "output without input"
	// Torn is a transaction that is visible in part, or without its offset.
	Torn Kind = "torn transaction"
	// Uncommitted is a visible record of a transaction that the teller aborted or never finished.
	Uncommitted Kind = "uncommitted output"
	// Hanging is a transaction that stays open.
	Hanging Kind = "hanging transaction"
	// WrongState is a balance that does not follow from the input below the teller's offset.
	WrongState Kind = "wrong state"
	// WrongSchema is a transfer whose schema id leads to another schema, or to none.
	WrongSchema Kind = "wrong schema"
	// Lost is an acknowledged transfer, commit or checkpoint that is wholly gone. A restore or a
	// failover may lose the newest, and still leave the application consistent.
	Lost Kind = "lost after its acknowledgement"
	// Stalled is a job that does not get on, or a cluster that the checker cannot read.
	Stalled Kind = "stalled"
	// Fenced is a transactional producer whose id, epoch or transaction the cluster has ended.
	Fenced Kind = "fenced"
	// OutOfSequence is a transactional batch whose predecessor its partition has forgotten.
	OutOfSequence Kind = "out of sequence"
)

// Finding is one kind of fault in one job.
type Finding struct {
	Kind   Kind
	Job    Job
	Count  int    // of transfers, transactions or accounts
	Detail string // describes the first
}

func (f Finding) String() string {
	return fmt.Sprintf("%s: %s (%d): %s", f.Job, f.Kind, f.Count, f.Detail)
}

// Findings are the result of a check.
type Findings []Finding

// Without returns the findings of all other kinds.
func (fs Findings) Without(tolerated ...Kind) Findings {
	return slices.DeleteFunc(slices.Clone(fs), func(f Finding) bool { return slices.Contains(tolerated, f.Kind) })
}

// Only returns the findings of these kinds.
func (fs Findings) Only(kinds ...Kind) Findings {
	return slices.DeleteFunc(slices.Clone(fs), func(f Finding) bool { return !slices.Contains(kinds, f.Kind) })
}

// Of returns the findings of these jobs.
func (fs Findings) Of(jobs ...Job) Findings {
	return slices.DeleteFunc(slices.Clone(fs), func(f Finding) bool { return !slices.Contains(jobs, f.Job) })
}

// DespitePlainLoss returns the findings that the loss of records outside transactions cannot explain.
func (fs Findings) DespitePlainLoss() Findings {
	return slices.Concat(
		fs.Of(Sink, Checker),
		// The teller may have booked a transfer that was then lost, and perhaps retried by the feeder.
		fs.Of(Teller).Without(Orphaned, WrongState, Doubled),
		fs.Of(Feeder, Notifier, Reviewer).Only(Stalled),
	)
}

// Err returns an error with a line for each finding, or nil if there is none.
func (fs Findings) Err() error {
	var all []error
	for _, f := range fs {
		all = append(all, errors.New(f.String()))
	}
	return errors.Join(all...)
}

// add counts one more case, and keeps the detail of the first.
func (fs *Findings) add(kind Kind, job Job, format string, args ...any) {
	i := slices.IndexFunc(*fs, func(f Finding) bool { return f.Kind == kind && f.Job == job })
	if i >= 0 {
		(*fs)[i].Count++
		return
	}
	*fs = append(*fs, Finding{Kind: kind, Job: job, Count: 1, Detail: fmt.Sprintf(format, args...)})
}
