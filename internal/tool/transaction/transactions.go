package transaction

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TransactionsCommand is kafka-transactions
// (org.apache.kafka.tools.TransactionsCommand).
func TransactionsCommand() *cli.Command {
	return &cli.Command{
		Name: "transactions", Script: "kafka-transactions", Short: "List, describe and abort transactions",
		Long: "A transaction hangs if a partition has it open and no coordinator will end it. " +
			"It stops read_committed consumers and compaction. find-hanging finds it, and abort ends it.",
		Actions: transactionActions,
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig,
			{Name: "duration-filter", Arg: "ms", Unit: time.Millisecond, Text: "List only the transactions that began longer ago than this."},
			{Name: "transactional-id", Arg: "id", Text: "The transactional id to describe."},
			{Name: "transactional-id-pattern", Arg: "pattern", Text: "List only the transactional ids that match this regular expression as a whole."},
			{Name: "transactionalId", Arg: "id", Text: "The transactional id whose transaction to terminate."},
			{Name: "topic", Arg: "topic", Topic: true, Text: "The topic."},
			{Name: "partition", Aliases: []string{"p"}, Arg: "partition", Text: "The partition of the topic."},
			{Name: "broker-id", Arg: "id", Text: "Ask this broker's replicas in place of the leaders."},
			{Name: "start-offset", Arg: "offset", Text: "The first offset of the transaction, as find-hanging prints it."},
			{Name: "producer-id", Arg: "id", Text: "Name the transaction by its producer and both epochs, in place of --start-offset. Kafka before 3.0 needs that."},
			{Name: "producer-epoch", Arg: "epoch", Text: "The epoch of the producer of --producer-id."},
			{Name: "coordinator-epoch", Arg: "epoch", Text: "The last epoch of the coordinator of --producer-id."},
			{Name: "max-transaction-timeout", Arg: "minutes", Default: "15", Unit: time.Minute,
				Text: "Skip the transactions that were written to within this time."},
			cli.Yes, cli.DryRun,
		},
		Run: runTransactions,
	}
}

var transactionActions = []cli.Action{{
	Word: "list", Summary: "List the transactional ids and their states.",
	Options:  []string{"duration-filter", "transactional-id-pattern"},
	Examples: []string{"barnabas transactions list", "barnabas transactions list --duration-filter 10m"},
	Effect:   cli.Reads,
}, {
	Word: "describe", Summary: "Show the state of a transactional id, and the partitions of its transaction.",
	Operands: "ID", Operand: "transactional-id",
	Examples: []string{"barnabas transactions describe billing"},
	Effect:   cli.Reads,
}, {
	Word: "describe-producers", Summary: "List the producers of a partition, and where their open transactions begin.",
	Operands: "TOPIC", Operand: "topic",
	Options:  []string{"partition", "broker-id"},
	Examples: []string{"barnabas transactions describe-producers orders -p 0"},
	Effect:   cli.Reads,
}, {
	Word: "find-hanging", Summary: "List the open transactions that no coordinator will end.",
	Details:  "Name a topic, a broker, or both.",
	Operands: "[TOPIC]", Operand: "topic",
	Options:  []string{"partition", "broker-id", "max-transaction-timeout"},
	Texts:    map[string]string{"broker-id": "Search the replicas of this broker."},
	Examples: []string{"barnabas transactions find-hanging orders", "barnabas transactions find-hanging --broker-id 1"},
	Effect:   cli.Reads,
}, {
	Word: "abort", Summary: "Abort a hanging transaction in one partition.",
	Details:  "read_committed consumers will never see its records there. Abort only what find-hanging lists.",
	Operands: "TOPIC", Operand: "topic",
	Options:  []string{"partition", "start-offset", "dry-run", "yes"},
	Rare:     []string{"producer-id", "producer-epoch", "coordinator-epoch"},
	Examples: []string{"barnabas transactions abort orders -p 0 --start-offset 1234 --profile prod"},
}, {
	Word: "forceTerminateTransaction", Aliases: []string{"terminate"}, Summary: "Abort the open transaction of a transactional id, and fence its producer.",
	Operands: "ID", Operand: "transactionalId",
	Options:  []string{"dry-run", "yes"},
	Examples: []string{"barnabas transactions terminate billing --profile prod"},
}}

// transactionVerbs has the code of each action, and the options that it cannot do without.
var transactionVerbs = map[string]struct {
	run   func(*transactionsRun) error
	needs []string
}{
	"list":               {(*transactionsRun).list, nil},
	"describe":           {(*transactionsRun).describe, []string{"transactional-id"}},
	"describe-producers": {(*transactionsRun).describeProducers, []string{"topic", "partition"}},
	"find-hanging":       {(*transactionsRun).findHanging, nil},
	"abort":              {(*transactionsRun).abort, []string{"topic", "partition"}},

	"forceTerminateTransaction": {(*transactionsRun).terminate, []string{"transactionalId"}},
}

// transactionsRun is one run of a verb.
type transactionsRun struct {
	*cli.Call
	admin *kadm.Client
	kafka *kgo.Client
	// numbers are the options that are numbers, if they were given.
	numbers map[string]int64
}

func runTransactions(c *cli.Call) error {
	action, err := c.WordAction()
	if err != nil {
		return err
	}
	verb := transactionVerbs[action.Word]
	if err := cmp.Or(c.Args.Require("bootstrap-server"), c.Args.Require(verb.needs...)); err != nil {
		return err
	}
	for _, o := range c.Command.Options {
		if c.Args.Has(o.Name) && !o.Ours && !cli.IsShared(o.Name) && !action.Takes(o.Name) {
			return cli.Usage("--%s does not apply to %s.", o.Name, action.Word)
		}
	}

	run := &transactionsRun{Call: c, numbers: map[string]int64{}}
	for name, bits := range map[string]int{"duration-filter": 64, "partition": 32, "broker-id": 32, "start-offset": 64, "producer-id": 64,
		"producer-epoch": 16, "coordinator-epoch": 32, "max-transaction-timeout": 32} {
		n, ok, err := c.Args.Integer(name, bits)
		if err != nil {
			return err
		}
		if ok {
			run.numbers[name] = n
		}
	}
	return c.WithAdmin(func(admin *kadm.Client, k *kgo.Client) error {
		run.admin, run.kafka = admin, k
		return verb.run(run)
	})
}

// failed returns the error of a step, which format names by its verb.
func failed(err error, format string, args ...any) error {
	return cli.Errorf("Cannot %s: %s", fmt.Sprintf(format, args...), cli.ErrorText(err))
}

func orNone(n int64) string {
	if n < 0 {
		return "None"
	}
	return strconv.FormatInt(n, 10)
}

type listedTransaction struct {
	ID          string `json:"transactionalId"`
	Coordinator int32  `json:"coordinator"`
	Producer    int64  `json:"producerId"`
	State       string `json:"transactionState"`
}

// listed asks every broker for the transactional ids that it coordinates.
func (r *transactionsRun) listed(producers []int64, longer int64) ([]listedTransaction, error) {
	ask := kmsg.NewPtrListTransactionsRequest()
	ask.ProducerIDFilters = producers
	ask.DurationFilterMillis = longer
	all := []listedTransaction{}
	for _, shard := range r.kafka.RequestSharded(r.Context, ask) {
		if shard.Err != nil {
			return nil, shard.Err
		}
		resp := shard.Resp.(*kmsg.ListTransactionsResponse)
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return nil, err
		}
		for _, t := range resp.TransactionStates {
			all = append(all, listedTransaction{t.TransactionalID, shard.Meta.NodeID, t.ProducerID, t.TransactionState})
		}
	}
	slices.SortStableFunc(all, func(a, b listedTransaction) int { return int(a.Coordinator) - int(b.Coordinator) })
	return all, nil
}

func (r *transactionsRun) list() error {
	longer, ok := r.numbers["duration-filter"]
	if !ok {
		longer = -1
	}

	// The filter is applied here, because brokers before Kafka 4.1 lack it.
	pattern := cmp.Or(r.Args.Text("transactional-id-pattern"), "(?s).*")
	selected, err := regexp.Compile("^(?:" + pattern + ")$")
	if err != nil {
		return cli.Terse("--transactional-id-pattern %s is not a regular expression: %v", pattern, err)
	}

	all, err := r.listed(nil, longer)
	if err != nil {
		return failed(err, "list the transactions")
	}
	all = slices.DeleteFunc(all, func(t listedTransaction) bool { return !selected.MatchString(t.ID) })

	if r.JSON {
		return r.PrintJSON(map[string]any{"transactions": all})
	}
	var rows [][]string
	for _, t := range all {
		rows = append(rows, []string{t.ID, cli.Itoa(t.Coordinator), strconv.FormatInt(t.Producer, 10), t.State})
	}
	r.Table([]string{"TransactionalId", "Coordinator", "ProducerId", "TransactionState"}, rows)
	return nil
}

// described asks for one transactional id; known is false if there is none.
func (r *transactionsRun) described(id string) (t kadm.DescribedTransaction, known bool, err error) {
	all, err := operation.AskCoordinator(r.kafka, func(admin *kadm.Client) (kadm.DescribedTransactions, error) {
		return admin.DescribeTransactions(r.Context, id)
	})
	if err != nil {
		return t, false, err
	}
	t = all[id]
	if errors.Is(t.Err, kerr.TransactionalIDNotFound) {
		return t, false, nil
	}
	return t, t.Err == nil, t.Err
}

func (r *transactionsRun) describe() error {
	id := r.Args.Text("transactional-id")
	t, known, err := r.described(id)
	if err == nil && !known {
		return cli.Errorf("The transactional id %q does not exist.", id)
	}
	if err != nil {
		return failed(err, "describe the transactional id %q", id)
	}

	duration := int64(-1)
	if t.StartTimestamp >= 0 {
		duration = time.Now().UnixMilli() - t.StartTimestamp
	}
	var parts []string
	for _, topic := range t.Topics.Sorted() {
		for _, p := range topic.Partitions {
			parts = append(parts, fmt.Sprintf("%s-%d", topic.Topic, p))
		}
	}

	if r.JSON {
		return r.PrintJSON(map[string]any{
			"coordinatorId": t.Coordinator, "transactionalId": id, "producerId": t.ProducerID, "producerEpoch": t.ProducerEpoch,
			"transactionState": t.State, "transactionTimeoutMs": t.TimeoutMillis, "currentTransactionStartTimeMs": t.StartTimestamp,
			"transactionDurationMs": duration, "topicPartitions": append([]string{}, parts...),
		})
	}
	r.Table([]string{"CoordinatorId", "TransactionalId", "ProducerId", "ProducerEpoch", "TransactionState", "TransactionTimeoutMs",
		"CurrentTransactionStartTimeMs", "TransactionDurationMs", "TopicPartitions"}, [][]string{{
		cli.Itoa(t.Coordinator), id, strconv.FormatInt(t.ProducerID, 10), strconv.Itoa(int(t.ProducerEpoch)), t.State,
		cli.Itoa(t.TimeoutMillis), orNone(t.StartTimestamp), orNone(duration), strings.Join(parts, ","),
	}})
	return nil
}
