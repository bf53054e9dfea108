package tool

import (
	"slices"
	"strings"
	"sync"

	"barnabas/internal/tool/admin"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/console"
	"barnabas/internal/tool/format"
	"barnabas/internal/tool/group"
	"barnabas/internal/tool/logfile"
	"barnabas/internal/tool/provision"
	"barnabas/internal/tool/service"
	"barnabas/internal/tool/users"
	"barnabas/internal/tool/zkshell"
)

//go:generate go test -run TestPages . -update

// Commands returns all commands, in the order of the help.
var Commands = sync.OnceValue(func() []*cli.Command {
	all := append([]*cli.Command{
		admin.TopicsCommand(),
		admin.GetOffsetsCommand(),
		console.ConsumeCommand(),
		console.ProduceCommand(),
		console.ConsoleProducerCommand(),
		console.ConsoleConsumerCommand(),
		admin.ConfigsCommand(),
		admin.ACLsCommand(),
		users.Command(),
		group.ConsumerGroupsCommand(),
		group.ShareGroupsCommand(),
		group.StreamsGroupsCommand(),
		console.ConsoleShareConsumerCommand(),
		group.GroupsCommand(),
		admin.TransactionsCommand(),
		admin.DelegationTokensCommand(),
		admin.DeleteRecordsCommand(),
		admin.LeaderElectionCommand(),
		admin.PreferredElectionCommand(),
		admin.BrokerAPIVersionsCommand(),
		admin.LogDirsCommand(),
		admin.ClusterCommand(),
		admin.FeaturesCommand(),
		admin.MetadataQuorumCommand(),
		admin.ReplicaVerificationCommand(),
		admin.ReassignPartitionsCommand(),
		console.ProducerPerfCommand(),
		console.ConsumerPerfCommand(),
		zkshell.Command(),
		logfile.DumpLogCommand(),
		logfile.CheckLogCommand(),
		logfile.RestoreRecordsCommand(),
		group.OffsetCheckerCommand(),
		admin.StatusCommand(),
		admin.RebalanceCommand(),
		admin.DecommissionCommand(),
		admin.ProtectCommand(),
		admin.MirrorCommand(),
		admin.SchemasCommand(),
		admin.ApplyCommand(),
		admin.ExportCommand(),
		admin.BackupCommand(),
		admin.RestoreCommand(),
		group.ExtendWhy(admin.WhyCommand()),
		admin.DebugBundleCommand(),
		admin.AcceptLossCommand(),
		admin.AcknowledgeLossCommand(),
		provision.Command(),
		format.Command(),
	}, service.Commands()...)
	for _, c := range all {
		c.OmitsServer, c.Actions = omitsServer[c.Name], actions[c.Name]
		c.Operand = operands[c.Name]
		c.IgnoresArguments = slices.Contains(ignoresArguments, c.Name)
		addUnits(c)
		c.AddConnectionOptions()
	}
	return append(all, admin.ProfileCommand()) // it takes connection options, but is no client
})

// Find returns the command of a name: the subcommand's, or a script's with or
// without .sh. nil: there is none.
func Find(name string) *cli.Command {
	name = strings.TrimSuffix(name, ".sh")
	for _, c := range Commands() {
		if c.Name == name || c.Script == name {
			return c
		}
	}
	return nil
}
