package group

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"barnabas/internal/operation/queues"
	"barnabas/internal/operation/timespec"
	"barnabas/internal/operation/topics"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/configs"
)

// queueSettings are the options that only create takes.
var queueSettings = []string{"attempts", "backoff", "config", "dead-letter-topic", "delay", "lock-duration", "partitions"}

func parseQueue(a *cli.Args) (queues.Request, error) {
	r := queues.Request{Group: a.Text("group"), Topic: a.Text("topic"), DeadLetterTopic: a.Text("dead-letter-topic"), Partitions: topics.Default}
	if err := a.Require("topic"); err != nil {
		return r, err
	}
	if len(a.All("topic")) > 1 {
		return r, cli.Usage("create takes one --topic. Repeat the command for each topic of the group.")
	}

	attempts, hasAttempts, badAttempts := a.Integer("attempts", 32)
	if hasAttempts {
		r.Attempts = &attempts
	}
	partitions, hasPartitions, badPartitions := a.Integer("partitions", 32)
	if hasPartitions {
		r.Partitions = int32(partitions)
	}

	var badLock, badBackoff, badDelay error
	r.Lock, badLock = optionalDuration(a, "lock-duration")
	r.Backoff, badBackoff = optionalDuration(a, "backoff")
	r.Delay, badDelay = optionalDuration(a, "delay")
	return r, cmp.Or(badAttempts, badPartitions, badLock, badBackoff, badDelay)
}

func optionalDuration(a *cli.Args, option string) (*time.Duration, error) {
	if !a.Has(option) {
		return nil, nil
	}
	d, err := timespec.Duration(a.Text(option))
	if err != nil {
		return nil, cli.Usage("--%s: %v", option, err)
	}
	return &d, nil
}

func createQueue(c *cli.Call) error {
	request, err := parseQueue(c.Args)
	if err != nil {
		return err
	}
	typed, err := configs.ParsePairs(c, "topics", c.Args.All("config"))
	if err != nil {
		return err
	}
	if request.Configs, err = configs.ConvertUnits(c, "topics", typed); err != nil {
		return err
	}

	return withCluster(c, func(admin cluster) error {
		ctx, cancel := shareTimeout(c)
		defer cancel()
		setup, err := queues.PlanSetup(ctx, admin.kafka, request)
		if err != nil {
			return err
		}

		if !c.DryRun() {
			if err := c.RequireNamedCluster(); err != nil && setup.Reconfigures {
				c.Notef("Queue %s exists, and this would change its settings.", c.Escape(request.Group))
				return err
			}

			ctx, cancel := shareTimeout(c)
			defer cancel()
			if err := setup.Apply(ctx, admin.kafka); err != nil {
				c.Notef("The setup is incomplete. Repeat the command to finish it.")
				return err
			}
		}
		return printSetup(c, setup)
	})
}

func printSetup(c *cli.Call, s *queues.Setup) error {
	q := s.Queue()
	for i, warning := range q.Warnings {
		q.Warnings[i] = c.NameCluster(warning)
	}

	step := func(applies bool, planned, done, object string) {
		switch {
		case applies && c.DryRun():
			c.Would("%s %s", planned, object)
		case applies:
			c.Printf("%s %s.\n", done, object)
		}
	}
	var settings []string
	for _, key := range cli.SortedKeys(s.TopicConfigs) {
		setting := key + "=" + s.TopicConfigs[key]
		if key == "retention.ms" && s.ExtendsRetention {
			setting += ", which is the delay plus the default"
		}
		settings = append(settings, setting)
	}
	topic := "topic " + q.Topic
	if len(settings) > 0 {
		topic += ", with " + strings.Join(settings, " and ")
	}
	step(s.CreatesTopic, "create", "Created", topic)
	step(s.CreatesLetters, "create", "Created", "topic "+q.DeadLetterTopic+", whose dead letters do not expire")
	step(s.EnablesLetters, "enable", "Enabled", "dead letters in topic "+q.DeadLetterTopic)
	for _, key := range cli.SortedKeys(s.Set) {
		step(true, "set", "Set", key+"="+s.Set[key]+" for group "+c.Escape(q.Group))
	}
	for _, key := range s.Remove {
		step(true, "remove", "Removed", key+" from group "+c.Escape(q.Group))
	}

	if q.DelayMillis > 0 {
		c.Printf("%s\n", describeDelay(q.DelayMillis))
	}
	c.Printf("A worker has %s to finish a job or to renew its lock.\n", formatMillis(q.LockMillis))
	c.Printf("A job gets %d attempts, which outlast an outage of %s.", q.Attempts, formatMillis(q.OutageMillis))
	if q.DeadLetterTopic != "" {
		c.Printf(" Then it goes to %s.", q.DeadLetterTopic)
	}
	c.Printf("\n%s\n", describeRetention(q))
	for _, warning := range q.Warnings {
		c.Warnf("%s", warning)
	}

	switch {
	case c.DryRun():
		return c.EndDryRun(map[string]any{"queue": q})
	case c.JSON:
		return c.PrintJSON(map[string]any{"queue": q})
	}
	return nil
}

func describeDelay(millis int64) string {
	return fmt.Sprintf("A job waits %v before its first attempt.", time.Duration(millis)*time.Millisecond)
}

func describeRetention(q queues.Queue) string {
	if q.RetentionMillis == nil {
		return fmt.Sprintf("Topic %s gets the brokers' default retention.", q.Topic)
	}

	var limits []string
	if *q.RetentionMillis >= 0 {
		limits = append(limits, "after "+formatMillis(*q.RetentionMillis))
	}
	if *q.RetentionBytes >= 0 {
		limits = append(limits, fmt.Sprintf("beyond %d bytes in a partition", *q.RetentionBytes))
	}
	if len(limits) == 0 {
		return fmt.Sprintf("The retention of topic %s has no limit.", q.Topic)
	}
	return fmt.Sprintf("The retention of topic %s deletes a job %s, finished or not.", q.Topic, strings.Join(limits, " or "))
}

// formatMillis rounds a long time down to days, since a retention may not fit into a time.Duration.
func formatMillis(millis int64) string {
	const day = 24 * 60 * 60 * 1000
	if millis >= 3*day {
		return fmt.Sprintf("%d days", millis/day)
	}
	return (time.Duration(millis) * time.Millisecond).String()
}
