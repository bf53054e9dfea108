package bucket

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"barnabas/internal/sys/vfs"
	"barnabas/test/support/faultsweep"
	"barnabas/test/support/testseed"
)

// objects is the content of a store, by key.
type objects map[string]string

// sweptObjects is what each operation begins with.
var sweptObjects = objects{"a/b/first": "old", "a/second": "other"}

// storeOperation is a call that returns nil only once the store holds after. It must fail rather than return
// a wrong result, which it reports as errWrongResult.
type storeOperation struct {
	name  string
	run   func(context.Context, Store) error
	after objects
}

var errWrongResult = errors.New("wrong result")

func storeOperations() []storeOperation {
	return []storeOperation{{
		name: "creation",
		run: func(ctx context.Context, s Store) error {
			_, err := Write(ctx, s, "c/d/third", []byte("new"), Condition{Absent: true})
			return err
		},
		after: objects{"a/b/first": "old", "a/second": "other", "c/d/third": "new"},
	}, {
		name: "replacement",
		run: func(ctx context.Context, s Store) error {
			_, version, err := Read(ctx, s, "a/b/first")
			if err == nil {
				_, err = Write(ctx, s, "a/b/first", []byte("new"), IfVersion(version))
			}
			return err
		},
		after: objects{"a/b/first": "new", "a/second": "other"},
	}, {
		name: "conflict",
		run: func(ctx context.Context, s Store) error {
			switch _, err := Write(ctx, s, "a/b/first", []byte("new"), Condition{Absent: true}); {
			case err == nil:
				return fmt.Errorf("%w: the write has succeeded", errWrongResult)
			case errors.Is(err, ErrConflict):
				return nil
			default:
				return err
			}
		},
		after: sweptObjects,
	}, {
		name:  "deletion",
		run:   func(ctx context.Context, s Store) error { return s.Delete(ctx, "a/b/first") },
		after: objects{"a/second": "other"},
	}, {
		name: "listing and reading",
		run: func(ctx context.Context, s Store) error {
			got, err := readObjects(ctx, s)
			if err == nil && !maps.Equal(got, sweptObjects) {
				return fmt.Errorf("%w: objects = %v", errWrongResult, got)
			}
			return err
		},
		after: sweptObjects,
	}, {
		name: "children",
		run: func(ctx context.Context, s Store) error {
			got, err := s.Children(ctx, "a/")
			if err == nil && !slices.Equal(got, []string{"b"}) {
				return fmt.Errorf("%w: children = %v", errWrongResult, got)
			}
			return err
		},
		after: sweptObjects,
	}}
}

func readObjects(ctx context.Context, s Store) (objects, error) {
	all := objects{}
	for object, err := range s.List(ctx, "") {
		if err != nil {
			return nil, err
		}
		data, _, err := Read(ctx, s, object.Key)
		if err != nil {
			return nil, err
		}
		all[object.Key] = string(data)
	}
	return all, nil
}

func storeOn(disk vfs.FS) Store {
	return &directory{files: virtualFiles{disk}, root: "/", base: "/store"}
}

func TestEachCallOfTheDirectoryStoreFails(t *testing.T) {
	filled := vfs.NewMem()
	for key, data := range sweptObjects {
		if _, err := Write(t.Context(), storeOn(filled), key, []byte(data), Condition{}); err != nil {
			t.Fatal(err)
		}
	}

	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	for _, op := range storeOperations() {
		t.Run(op.name, func(t *testing.T) {
			for _, fault := range faultsweep.Faults {
				for call, reached := 1, true; reached; call++ {
					injector := fault.At(call)
					op.failAndCheck(t, filled.CrashClone(vfs.KillProcess, nil), injector, rng)
					reached = injector.Reached()
				}
			}
		})
	}
}

// failAndCheck runs the operation with a fault, and then again without, as its caller would.
func (op storeOperation) failAndCheck(t *testing.T, disk *vfs.Mem, injector *faultsweep.Injector, rng *rand.Rand) {
	s := storeOn(vfs.NewFaulty(disk, injector.Hook))
	injector.Arm(true)
	err := op.run(t.Context(), s)
	injector.Arm(false)
	if errors.Is(err, errWrongResult) || errors.Is(err, ErrNotFound) || errors.Is(err, ErrConflict) {
		t.Errorf("%s: error = %v, want that of the disk", injector, err)
	}
	op.check(t, injector.String(), disk, err == nil, rng)

	if err := op.run(t.Context(), s); err != nil {
		t.Fatalf("%s: the repetition has failed: %v", injector, err)
	}
	op.check(t, injector.String()+", repeated", disk, true, rng)
}

// check reads the store as it is, and after a power loss.
func (op storeOperation) check(t *testing.T, when string, disk *vfs.Mem, succeeded bool, rng *rand.Rand) {
	for i, how := range []vfs.Crash{vfs.KillProcess, vfs.LoseUnsynced, vfs.ReorderRenames} {
		got, err := readObjects(t.Context(), storeOn(disk.CrashClone(how, rng)))
		unchanged := !succeeded && maps.Equal(got, sweptObjects)
		if err != nil || !unchanged && !maps.Equal(got, op.after) {
			crash := []string{"kill", "power loss", "partial power loss"}[i]
			t.Errorf("%s, %s: objects = %v with error %v, want %v", when, crash, got, err, op.after)
		}
	}
}
