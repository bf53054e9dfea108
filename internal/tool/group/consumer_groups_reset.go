package group

import (
	"errors"
	"fmt"

	"barnabas/internal/operation/groups"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kerr"
)

// resetOffsets is --reset-offsets. rows are those of --from-file, if it is given.
func resetOffsets(c *cli.Call, admin cluster, rows []resetRow) error {
	names, err := groupNames(c, admin)
	if err != nil {
		return err
	}
	if err := checkResetGroups(c, rows, names); err != nil {
		return err
	}
	stateOf := groups.State
	if c.Script { // it leaves the members of newer protocols for the coordinator to find
		stateOf = groups.ClassicState
	}
	var resets []reset
	var active []error
	for _, name := range names {
		state, err := stateOf(c.Context, admin.kafka, name)
		if err == nil && state == groups.Dead {
			err = checkNewGroup(c, admin, name)
		}
		if err != nil {
			return err
		}
		if groups.IsActive(state) {
			active = append(active, activeGroupError(name, state))
			if c.Script {
				const format = "\nError: Assignments can only be reset if the group '%s' is inactive, but the current state is %s.\n"
				fmt.Fprintf(remarks(c), format, name, state)
			}
			continue
		}
		list, err := planReset(c, admin, name, rows)
		if err != nil {
			return err
		}
		resets = append(resets, list...)
	}
	var failure error
	if len(active) > 0 && !c.Script {
		failure = cli.Wrapf(kerr.NonEmptyGroup, "%v", errors.Join(active...))
	}
	if failure != nil && len(resets) == 0 {
		return failure
	}

	if err := confirmReset(c, admin, resets, false); err != nil {
		return err
	}
	if c.Args.Has("execute") {
		if err := executeReset(c, admin, resets); err != nil {
			return err
		}
	}
	if err := printResets(c, resets, len(names) > 1); err != nil {
		return err
	}
	return c.Fail(failure)
}

// planReset returns the new offsets of one group.
func planReset(c *cli.Call, admin cluster, group string, rows []resetRow) ([]reset, error) {
	a := c.Args
	committed, err := groups.FetchCommitted(c.Context, admin.kafka, group)
	if err != nil {
		return nil, err
	}
	if a.Has("from-file") {
		return resetsFromFile(c, admin, group, rows)
	}
	return planScenario(c, admin, group, committed)
}
