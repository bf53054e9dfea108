package schema

import (
	"errors"
	"fmt"
)

// MaxSize is the limit, in bytes, on the text of one schema.
const MaxSize = 4 << 20

// The range of Options.Memory.
const (
	MinMemory = 32 << 20 // enough for 10,000 fields
	MaxMemory = 128 << 20
)

// ErrMemory is wrapped by the error for a schema that exceeds Options.Memory.
var ErrMemory = errors.New("it needs too much memory")

// The memory of a schema is counted in tokens, which are JSON values or Protobuf tokens.
// A field takes about five.
const (
	tokenMemory       = 200
	textPerToken      = tokenMemory / 2 // a text is kept beside the strings that were cut from it
	tokensPerDocument = 80
)

// The other limits of invariant 2. The manual states them.
const (
	maxName       = 1000 // bytes of a full name, which is repeated wherever it is used
	maxJSONDepth  = 1000
	maxProtoDepth = 32 // as in protoc
	// maxSteps bounds work that a small input can multiply: expanding defaults, trying the
	// branches of unions, comparing schemas.
	maxSteps = 1_000_000

	maxCheckedJSON = 8 << 20
	// maxCheckSteps bounds a Full Check of one record. On the costliest inputs, a step takes about 10 ns.
	maxCheckSteps = 50_000_000
	// maxApplied bounds the schemas that are being applied within each other, and so the stack.
	maxApplied = 10_000

	maxPayload = 1 << 20
	maxValues  = 250_000 // in the JSON of a record to encode
	maxOutput  = 16 << 20
	maxDepth   = 100
)

var (
	errTooLarge = fmt.Errorf("it would decode to more than %d MiB", maxOutput>>20)
	errTooDeep  = fmt.Errorf("it is nested deeper than %d levels", maxDepth)
	errLongName = fmt.Errorf("a full name is longer than %d bytes", maxName)
	errNotUTF8  = errors.New("it is not UTF-8")
)

// ErrTooCostly matches the errors of work that exceeds a limit. They do not say whether the input is valid.
var ErrTooCostly = errors.New("it exceeds a limit")

// limitError is an ErrTooCostly with a text of its own.
type limitError string

func (e limitError) Error() string      { return string(e) }
func (limitError) Is(target error) bool { return target == ErrTooCostly }

// budget counts work against a limit.
type budget struct {
	limit, used int
	exceeded    string // the error's format, with a verb for the limit
	bytes       int    // the limit as memory, if it counts tokens
}

// memoryBudget returns the tokens that fit into some bytes.
func memoryBudget(bytes int) *budget {
	return &budget{limit: bytes / tokenMemory, bytes: bytes}
}

func valueBudget() *budget {
	return &budget{limit: maxValues, exceeded: "it has more than %d values"}
}

func stepBudget(activity string) *budget {
	return &budget{limit: maxSteps, exceeded: activity + " takes more than %d steps"}
}

// spend returns an error once the limit is exceeded, and from then on.
func (b *budget) spend(n int) error {
	b.used += n
	switch {
	case b.used <= b.limit:
		return nil
	case b.bytes > 0:
		return fmt.Errorf("%w: more than %d MiB with its references", ErrMemory, b.bytes>>20)
	}
	return limitError(fmt.Sprintf(b.exceeded, b.limit))
}

// spendDocument charges a memory budget for the text of a schema, before it is parsed.
func (b *budget) spendDocument(text string) error {
	if len(text) > MaxSize {
		return fmt.Errorf("it exceeds %d MiB", MaxSize>>20)
	}
	return b.spend(tokensPerDocument + len(text)/textPerToken)
}
