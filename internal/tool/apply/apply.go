package apply

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/declare"
	"barnabas/internal/declare/spec"
	"barnabas/internal/operation/groups"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/configs"
	"barnabas/internal/tool/topic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ApplyCommand brings a cluster to what files declare. Kafka has no counterpart.
func ApplyCommand() *cli.Command {
	return &cli.Command{
		Name: "apply", Short: "Bring topics, users, ACLs, quotas and schemas to what YAML files say",
		Long: "It covers teams, topics, configs, users, ACLs, quotas and schemas. It also reads Strimzi's KafkaTopic and KafkaUser, " +
			"and works with Apache Kafka. If this command is interrupted, run it again.",
		Actions: []cli.Action{{
			Details: "Each argument is a file, a directory of .yaml and .yml files, or - for standard input. " +
				"docs/operate/daily/apply.md describes them. Nothing changes if a file is invalid, or if a step needs an option that " +
				"is not given. No topic is ever deleted.",
			Operands: "FILE...",
			Options:  []string{"file", "dry-run", "check", "prune", "allow-record-loss", "allow-more-partitions", "secrets-dir", "wait"},
			Rare:     []string{"reset-passwords", "no-revoke", "strimzi-cluster"},
			Examples: []string{"barnabas apply cluster.yaml --dry-run", "barnabas apply -f cluster.yaml --profile prod"},
		}},
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig,
			{Name: "file", Aliases: []string{"f"}, Arg: "file", Text: "The same as an argument. Repeat the option for more."},
			{Name: "dry-run", Text: "Print the steps and have the brokers validate them, but change nothing."},
			{Name: "check", Text: "Like --dry-run, but exit with 1 if there is a step, or a former member of a team keeps an ACL."},
			{Name: "prune", Text: "Remove the configs, limits, credentials and ACLs that declared teams, topics, groups, quotas and " +
				"principals have beyond the files."},
			{Name: "allow-record-loss", Text: "Allow steps that can delete records, such as a shorter retention, " +
				"another cleanup policy or fewer replicas."},
			{Name: "allow-more-partitions", Text: "Allow adding partitions to a topic, which sends keys to other partitions."},
			{Name: "reset-passwords", Text: "Set the passwords of existing users even if no login can check them."},
			{Name: "no-revoke", Text: "Keep the open connections and delegation tokens of a user whose password changes."},
			{Name: "secrets-dir", Arg: "directory", Text: "A directory with a subdirectory for each Secret, and a file " +
				"in it for each key. The default is the variable " + spec.SecretsVariable + "."},
			{Name: "strimzi-cluster", Arg: "name", Text: "Skip the resources of other Strimzi clusters than this one, " +
				"given as NAME or NAMESPACE/NAME. The default is the variable " + spec.ClusterVariable + "."},
			{Name: "wait", Arg: "seconds", Unit: time.Second, Default: "0",
				Text: "How long to wait for a cluster that is unreachable or has too few brokers."},
		},
		Run: runApply,
	}
}

// applied is the JSON output of the apply command.
type applied struct {
	DryRun bool `json:"dry_run"`
	// Steps are those that ran, or would run.
	Steps []declare.Step `json:"steps"`
	Notes []string       `json:"notes,omitempty"`
	// RemoveLeftovers has the commands that remove the ACLs of former members and removed teams.
	RemoveLeftovers []string `json:"remove_leftovers,omitempty"`
	Error           string   `json:"error,omitempty"`
}

func applyOptions(c *cli.Call) (o declare.Options, err error) {
	a := c.Args
	if len(a.Rest) == 0 && !a.Has("file") {
		return o, cli.Usage("Name at least one file.")
	}
	if err := a.Require("bootstrap-server"); err != nil {
		return o, err
	}
	seconds, _, err := a.Integer("wait", 32)
	if err == nil && seconds < 0 {
		err = cli.Usage("--wait must not be negative.")
	}
	o.Wait = time.Duration(seconds) * time.Second
	o.DryRun = a.Has("dry-run") || a.Has("check")
	o.Policy = declare.Policy{
		Prune:               a.Has("prune"),
		ResetPasswords:      a.Has("reset-passwords"),
		KeepAccess:          a.Has("no-revoke"),
		NoteUndeclared:      a.Has("check") || a.Has("prune"),
		FindLeftovers:       a.Has("check"),
		AllowRecordLoss:     a.Has("allow-record-loss"),
		AllowMorePartitions: a.Has("allow-more-partitions"),
	}
	return o, err
}

// runApply loads the declarations and changes the cluster to match them. Files that do not load
// fail before it connects. Each step is printed once it is done, so a failed run still shows what
// it changed. A dry run prints the planned steps instead.
func runApply(c *cli.Call) error {
	options, err := applyOptions(c)
	if err != nil {
		return err
	}
	result := applied{DryRun: options.DryRun, Steps: []declare.Step{}}
	declared, err := spec.Load(spec.Sources{
		Paths:   slices.Concat(c.Args.All("file"), c.Args.Rest),
		Stdin:   c.In,
		Secrets: c.Args.Text("secrets-dir"),
		Cluster: c.Args.Text("strimzi-cluster"),
	})
	if err != nil {
		return result.print(c, err)
	}
	target, err := connectTarget(c)
	if err != nil {
		return err
	}
	defer target.kafka.Close()

	// A run must outlast a lost response. If that was for a password, the next run would find nothing to revoke.
	clientconn.AllowRepeats(target.kafka)

	options.Caller = declare.Caller{User: clientconn.UserOf(target.properties), Mechanism: clientconn.Mechanism(target.properties)}
	options.Done = func(step declare.Step) {
		result.Steps = append(result.Steps, step)
		c.Printf("%s\n", step)
	}
	var warned sync.Once // a retry plans the same steps
	options.Planned = func(plan *declare.Plan) { warned.Do(func() { warnOfHarm(c, target.kafka, plan.Steps) }) }
	waitingFor := ""
	options.Retrying = func(err error) {
		if err.Error() != waitingFor {
			waitingFor = err.Error()
			fmt.Fprintf(c.Err, "Trying again after: %s\n", waitingFor)
		}
	}
	plan, err := declare.Apply(c.Context, target.cluster(), declared, options)
	result.Notes = declared.Notes
	if plan != nil {
		result.Notes = slices.Concat(result.Notes, plan.Notes)
		for _, leftover := range plan.Leftovers {
			result.RemoveLeftovers = append(result.RemoveLeftovers, c.Suggest(leftover.RemoveCommand()...))
		}
	}
	if err == nil && options.Prune {
		result.Notes = slices.Concat(result.Notes, target.noteUndeclared(c.Context, declared))
	}
	if plan != nil && options.DryRun {
		for _, step := range plan.Steps {
			options.Done(step)
		}
	}

	topic.WarnOfReaders(c, target.kafka, growthsOf(result.Steps))
	result.warnOfSchemas(c, target.kafka)
	return result.print(c, err)
}

// warnOfSchemas comes after the steps, because they may register the schemas.
func (a applied) warnOfSchemas(c *cli.Call, k *kgo.Client) {
	schemas := configs.SchemaWarner{Call: c, Client: k}
	for _, step := range a.Steps {
		if a.DryRun && step.Action == declare.RegisterSchema {
			schemas.Planned = append(schemas.Planned, step.Name)
		}
	}

	for _, step := range a.Steps {
		if step.Action == declare.CreateTopic || step.Action == declare.ConfigureTopic {
			schemas.Check(step.Name, step.ConfigChange())
		}
	}
}

func growthsOf(steps []declare.Step) (growths []groups.Growth) {
	for _, step := range steps {
		if step.Action == declare.AddPartitions {
			from, to := step.Partitions()
			growths = append(growths, groups.Growth{Topic: step.Name, From: from, To: to})
		}
	}
	return growths
}

func (a applied) print(c *cli.Call, failure error) error {
	for _, note := range a.Notes {
		fmt.Fprintf(c.Err, "Note: %s\n", c.NameCluster(note))
	}

	if len(a.RemoveLeftovers) > 0 {
		fmt.Fprintf(c.Err, "Former members or removed teams keep ACLs that these files do not grant. "+
			"If another file grants them, add it to the command. Otherwise remove them:\n  %s\n", strings.Join(a.RemoveLeftovers, "\n  "))
	}

	changes := cli.Counted(len(a.Steps), "change")
	_, rejected := errors.AsType[*spec.Error](failure)
	if failure != nil {
		a.Error = c.NameCluster(failure.Error())
		fmt.Fprintln(c.Err, a.Error)
		c.Hint(failure)
	}

	switch {
	case failure == nil && len(a.Steps) == 0 && len(a.RemoveLeftovers) > 0: // they are the result
	case failure == nil && len(a.Steps) == 0:
		c.Printf("No changes.\n")
	case failure == nil && a.DryRun:
		c.Printf("%s planned. Nothing was changed.\n", changes)
	case failure == nil:
		c.Printf("%s made.\n", changes)
	case !a.DryRun && len(a.Steps) > 0:
		fmt.Fprintf(c.Err, "%s made before the failure. Run the command again to make the rest.\n", changes)
	case rejected && !errors.Is(failure, kerr.RequestTimedOut): // a step that timed out may still take effect
		fmt.Fprintln(c.Err, "Nothing was changed.")
	}

	if c.JSON {
		if err := c.PrintJSON(a); err != nil {
			return err
		}
	}
	differs := c.Args.Has("check") && len(a.Steps)+len(a.RemoveLeftovers) > 0
	if failure != nil || differs {
		return cli.ErrReported
	}
	return nil
}
