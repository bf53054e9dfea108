//go:build interop

package compat

import (
	"slices"
	"strings"
	"testing"

	"barnabas/internal/tool"
	"barnabas/internal/tool/cli"
	"barnabas/test/support/fixture"
)

// onDamaged sends a line to the cluster with a corrupt record. Its registry and its delegation tokens need a login.
const onDamaged = " --bootstrap-server @D --command-config login.properties"

// asking has the command lines that ask on a terminal. A script may have one, as under "ssh -t", and
// would hang at a new question. So a line that a release runs unasked must not move to this list.
//
// newUnattendedScript explains the words that begin with @, and provides the files.
var asking = []string{
	"acls remove --topic payroll",
	"configs alter a --add-config retention.ms=7",
	"console-consumer payrol",
	"console-consumer a --group old --delete-consumer-offsets --zookeeper @Z",
	"console-producer a --property parse.keys=true",
	"console-share-consumer payrol --group queue",
	"consumer-groups delete one",
	"consumer-groups delete-offsets one --topic a",
	"consumer-groups reset-offsets missing --topic a --to-earliest --execute",
	"consumer-groups reset-offsets one --topic a --by-duration PT0S --execute",
	"consumer-perf-test payrol --messages 1",
	"delete-records --offset-json-file offsets.json",
	"groups delete one",
	"groups reset-offsets one --by-duration PT0S --execute",
	"leader-election --election-type unclean --topic a --partition 0",
	"metadata-quorum recover --dir stopped-voter",
	"mirror delete --name link",
	"mirror failover --name link",
	"mirror follow --name link --truncate",
	"mirror resume --name link --follow-deletions",
	"produce payrol",
	"schemas accept-loss",
	"schemas copy --from @R" + onDamaged,
	"schemas delete s --permanent",
	"share-groups delete queue",
	"share-groups delete-offsets queue --topic a",
	"share-groups reset-offsets missing --topic a --to-earliest --execute",
	"streams-groups delete app",
	"streams-groups delete-offsets app --input-topic a",
	"topics alter a --config retention.ms=7",
	"topics create brief --config retention.ms=7",
	"topics delete a",
	"topics delete a --zookeeper @Z",
	"topics empty a",
	"transactions abort --topic a --partition 0 --producer-id 1 --producer-epoch 0 --coordinator-epoch 0",
	"users delete alice",
	"users set-password alice",
	"zookeeper-shell @Z deleteall /consumers/old",

	// Since 0.10.0.
	"consume b --group running",
	"groups reset-offsets two --to-earliest --execute",
	"restore --topic payroll --as open",

	// New in 0.12.0.
	"transactions forceTerminateTransaction --transactionalId payments",

	// New in 0.13.0.
	"topics delete-key keyed k",
}

// preparing has the lines that run unasked, in order, and leave what those of asking need.
var preparing = []string{
	"acls add --deny-principal User:eve --operation Read --topic payroll",
	"users create alice",
	"schemas register s --file s.avsc",
	"schemas copy --from @R" + onDamaged,
	"schemas copy --from @R" + onDamaged, // until the cutover, a repetition interrupts nobody
	"schemas copy --from @R --cutover" + onDamaged,
	"share-groups create queue --topic a",
	"share-groups reset-offsets queue --topic a --to-earliest --execute --yes",
	"console-consumer a --group old --from-beginning --max-messages 1 --zookeeper @Z",
	"backup now",
	"mirror create --name link --topics copied --source @S",
}

// unasked has the other lines that run without a question, in order.
var unasked = []string{
	"consumer-groups reset-offsets one --topic a --to-latest --execute",
	"consumer-groups reset-offsets one --topic a --by-duration PT1H --execute",
	"consumer-groups reset-offsets two --all-topics --to-earliest --execute",
	"consumer-groups --reset-offsets --group one --group two --all-topics --shift-by 1 --execute",
	"consumer-groups reset-offsets two --from-file offsets.csv --execute",
	"consumer-groups reset-offsets missing --topic a --to-earliest",
	"groups reset-offsets one --rewind 1h --execute",
	"groups reset-offsets two --to-earliest",
	"groups reset-offsets two --to-earliest --execute --yes",
	"groups reset-offsets two --topic a --topic b --to-latest --execute",
	"groups reset-offsets two --all-topics --to-earliest --execute",
	"groups reset-offsets two --from-file offsets.csv --execute",
	"groups reset-offsets queue --to-latest --execute",
	"groups reset-offsets app --to-latest --execute",
	"share-groups reset-offsets queue --topic a --to-earliest --execute",
	"streams-groups reset-offsets app --all-input-topics --to-earliest --execute",

	"accept-loss --topic damaged --partition 0 --offsets 1-1" + onDamaged,
	"acknowledge-loss --topic a",
	"apply cluster.yaml",
	"cluster unregister --id 7",
	"configs alter a --add-config retention.ms=30d",
	"configs alter --user alice --add-config producer_byte_rate=1048576",
	"connectors restart archive --url @W",
	"connectors pause archive --url @W",
	"connectors stop archive --url @W",
	"connectors resume archive --url @W",
	"consume a --group one --max-messages 1",
	"delegation-tokens create --max-life-time-period 1d" + onDamaged,
	"delegation-tokens renew --hmac @H --renew-time-period 1h" + onDamaged,
	"delegation-tokens expire --hmac @H --expiry-time-period -1" + onDamaged,
	"features downgrade --feature transaction.version=1",
	"features disable --feature transaction.version",
	"features upgrade --feature transaction.version=2",
	"leader-election --election-type preferred --topic a --partition 0",
	"metadata-quorum recover --dir stopped-voter --yes",
	"preferred-replica-election --zookeeper @Z",
	"producer-perf-test --topic a --num-records 1 --record-size 1 --throughput -1",
	"restore --topic a --as restored",
	"restore resume-retention",
	"restore-records --topic b --files " + setAsideFile,
	"schemas copy --from @R --cutover" + onDamaged,
	"schemas set-compatibility s --level FULL",
	"schemas delete s",
	"share-groups replay queue",
	"topics create new",
	"topics alter b --partitions 2",
	"topics delete payroll --yes",
	"users grant alice --produce a",
	"zookeeper-shell @Z create /new",

	"mirror update --name link --rate-limit 50000000",
	"mirror pause --name link",
	"mirror resume --name link",
	"mirror promote --name link",

	"reassign-partitions execute --reassignment-json-file plan.json",
	"reassign-partitions verify --reassignment-json-file plan.json",
	"reassign-partitions cancel --reassignment-json-file plan.json",
	"rebalance --execute --bootstrap-server @S",
	"rebalance --cancel --bootstrap-server @S",

	// decommission succeeds only for a broker that is no voter, and before protect gives each topic three replicas.
	"metadata-quorum remove-controller --controller-id 3 --bootstrap-server @S",
	"decommission execute 3 --bootstrap-server @S",
	"decommission cancel 3 --bootstrap-server @S",
	"protect --execute --bootstrap-server @S",
}

// addingAVoter runs without a question too, but only once the voter that unasked removes is back as an observer.
const addingAVoter = "metadata-quorum add-controller --controller-id 3 --bootstrap-server @S"

func TestEveryChangeOfAClusterIsTriedOnATerminal(t *testing.T) {
	lines := slices.Concat(asking, preparing, unasked, []string{addingAVoter})
	for _, command := range tool.Commands() {
		_, isClient := command.Option("profile")
		for _, action := range command.Actions {
			path := strings.TrimSpace(command.Name + " " + action.Word)
			isListed := slices.ContainsFunc(lines, func(line string) bool {
				return strings.HasPrefix(strings.ReplaceAll(line, "--", "")+" ", path+" ")
			})
			if isClient && action.Effect != cli.Reads && !isListed {
				t.Errorf("%s is in no list, want it in unasked or asking", path)
			}
		}
	}
}

func TestOnlyTheListedCommandLinesAskOnATerminal(t *testing.T) {
	t.Parallel()
	s := newUnattendedScript(t)
	s.expectNoQuestion(preparing)
	s.cluster.Await("get-offsets --topic copied", "copied:0:1")

	for _, line := range asking {
		for _, isRedirected := range []bool{false, true} {
			if screen, _ := s.run(line, isRedirected); !strings.Contains(screen, question) {
				t.Errorf("%s, with redirected output = %t, shows %q, want a question", line, isRedirected, screen)
			}
		}
	}
	screen, _ := s.run("consumer-groups reset-offsets missing --topic a --to-earliest --execute", true)
	fixture.Contains(t, screen, `group "missing" does not exist`)

	s.expectNoQuestion(unasked)
	s.source.Await("metadata-quorum add-controller --controller-id 3 --dry-run", "DRY RUN")
	s.expectNoQuestion([]string{addingAVoter})
}
