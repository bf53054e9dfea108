package group

import (
	"errors"
	"strings"

	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/queues"
	"barnabas/internal/tool/cli"
)

// replayDeadLetters sends a share group's dead letters back to their topics, after confirmation. A
// replay that fails midway still prints what it sent. The command also fails if a letter was
// skipped.
func replayDeadLetters(c *cli.Call) error {
	props, err := cli.ReadProperties(c.Args.Text("command-config"))
	if err != nil {
		return err
	}
	k, err := c.Connect(c.Args.Text("bootstrap-server"), props, queues.ClientOptions()...)
	if err != nil {
		return err
	}
	defer k.Close()

	replay, err := queues.PlanReplay(c.Context, k, c.Args.Text("group"), nil, shareStepTime(c))
	if err != nil {
		return err
	}
	if err := confirmReplay(c, replay); err != nil {
		return err
	}
	if c.DryRun() {
		printReplay(c, replay, replay.Expected)
		return c.EndDryRun(map[string]any{"replay": replay.Expected})
	}

	// After an interrupt, the writes in flight get time to finish. The count is constant, so their
	// progress does not extend that time.
	draining, release := c.Draining(c.Context, func() int64 { return 0 })
	defer release()
	done, err := replay.Run(c.Context, draining)
	if errors.Is(err, queues.ErrReplayRunning) {
		return err
	}

	printReplay(c, replay, done)
	if err != nil {
		c.Notef("The replay is incomplete. Repeat the command to send the rest; the last letters may then arrive twice.")
		return err
	}

	if len(done.Sent) == 0 && done.Skipped == 0 {
		c.Printf("Group %s has no dead letters to replay.\n", c.Escape(replay.Group))
	}
	if c.JSON {
		err = c.PrintJSON(map[string]any{"replay": done})
	}
	if done.Skipped > 0 {
		return cli.ErrReported
	}
	return err
}

// confirmReplay states the effects of a replay. Only a compacted topic, in which it can replace data, needs a confirmation.
func confirmReplay(c *cli.Call, r *queues.Replay) error {
	if len(r.Expected.Sent) == 0 {
		return nil
	}

	c.Notef("The replayed records are new records of %s, so other groups will see them too.", cli.Named("topic", cli.SortedKeys(r.Expected.Sent)))
	if !r.Resumed {
		c.Notef("Group %s holds no progress of an earlier replay, so this one starts at the oldest letter.", c.Escape(groups.ReplayGroup(r.Group)))
	}
	if r.IsolationRisk != "" {
		c.Warnf("%s", r.IsolationRisk)
	}
	if len(r.Compacted) == 0 {
		return nil
	}

	c.Warnf("a replayed record replaces any newer record with its key in a compacted topic. "+
		"Compacted, or with configs that cannot be read: %s.", strings.Join(r.Compacted, ", "))
	canConfirm := c.Keyboard != nil || c.Args.Has("yes")
	if !canConfirm && !c.DryRun() {
		return cli.Errorf("Nothing was sent. Confirm the replay with --yes.")
	}
	return c.Confirm("This can replace newer records.")
}

func printReplay(c *cli.Call, r *queues.Replay, o queues.Outcome) {
	for _, topic := range cli.SortedKeys(o.Sent) {
		letters := cli.Counted(int(o.Sent[topic]), "dead letter")
		if c.DryRun() {
			c.Would("send %s from %s to %s", letters, r.DeadLetterTopic, topic)
		} else {
			c.Printf("Sent %s from %s to %s.\n", letters, r.DeadLetterTopic, topic)
		}
	}

	if o.OtherGroups > 0 {
		c.Notef("Left out %s of other groups.", cli.Counted(int(o.OtherGroups), "dead letter"))
	}
	for _, s := range o.Listed {
		c.Notef("Offset %d of %s-%d is not sent: %s", s.Offset, r.DeadLetterTopic, s.Partition, c.Escape(s.Reason))
	}
	if o.Skipped > 0 {
		c.Warnf("%s cannot be sent. A replay passes over such letters, and leaves them in %s. "+
			"To try one again, reset the consumer group %s to its offset.",
			cli.Counted(int(o.Skipped), "dead letter"), r.DeadLetterTopic, c.Escape(groups.ReplayGroup(r.Group)))
	}
}
