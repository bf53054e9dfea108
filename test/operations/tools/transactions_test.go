//go:build interop

package tools

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// changing are the times in a table of kafka-transactions: stamps, and how long
// a transaction has been open, with the blanks that fill its column.
var (
	stampAndAge = regexp.MustCompile(`\t1\d{12}( *\t)\d+ *(\t.)`)
	stampAndEnd = regexp.MustCompile(`\t1\d{12}( *\t)\d+ *\t\n`) // where the last column is an age
	stamp       = regexp.MustCompile(`\t1\d{12}\b`)
)

// kafkasOutcome is outcome for the script of Apache Kafka 3.9.1.
func kafkasOutcome(t *testing.T, args ...string) string {
	t.Helper()
	return masked(real.StartTools(t, "3.9.1").Try(t, "org.apache.kafka.tools.TransactionsCommand", args...))
}

// outcome is what a command wrote and how it ended.
func outcome(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, errOut, _ := real.Try(t, time.Minute, cmd)
	return masked(out, errOut, cmd.ProcessState.ExitCode())
}

func masked(out, errOut string, status int) string {
	if strings.Contains(out, "Duration(min)") {
		out = stampAndEnd.ReplaceAllString(out, "\t@MS${1}@AGE\t\n")
	}
	out = stamp.ReplaceAllString(stampAndAge.ReplaceAllString(out, "\t@MS${1}@AGE$2"), "\t@MS")
	for line := range strings.SplitSeq(errOut, "\n") {
		if line != "" && !javaLog.MatchString(line) && !strings.HasPrefix(line, "\t") && !logger.MatchString(line) && !strings.Contains(line, "SLF4J") {
			return out + "! " + line + fmt.Sprintf("\n? %d\n", status)
		}
	}
	return out + fmt.Sprintf("? %d\n", status)
}

// TestTransactionsCommand asks the same of Kafka's script and of ours, on both
// brokers: of a transaction that was committed, one that is open, and one that
// no coordinator knows of, which either of them ends.
//
//tier:release starts JVMs
func TestTransactionsCommand(t *testing.T) {
	loose := "transaction.partition.verification.enable=false"
	for name, start := range map[string]func(t *testing.T) string{
		"kafka-3.9.1": func(t *testing.T) string {
			addr, _ := real.SharedKafka(t, "3.9.1", "inter.broker.protocol.version=3.9", loose)
			return addr
		},
		"barnabas": func(t *testing.T) string { return real.Barnabas(t, 1, loose).Addr },
	} {
		t.Run(name, func(t *testing.T) {
			addr := start(t)
			done, open := transactionStates(t, addr)
			same := func(args ...string) string {
				t.Helper()
				args = append([]string{"--bootstrap-server", addr}, args...)
				theirs, ours := kafkasOutcome(t, args...), outcome(t, exec.Command(real.Binary(t), append([]string{"transactions"}, args...)...))
				if ours != theirs {
					t.Errorf("%s\nKafka's script:\n%s\nours:\n%s", strings.Join(args, " "), theirs, ours)
				}
				return ours
			}
			// Our errors have their own wording, so the cause is compared in both.
			bothFail := func(line, theirCause, ourCause string) {
				t.Helper()
				args := append([]string{"--bootstrap-server", addr}, strings.Fields(line)...)
				theirs, ours := kafkasOutcome(t, args...), outcome(t, exec.Command(real.Binary(t), append([]string{"transactions"}, args...)...))
				for got, cause := range map[string]string{theirs: theirCause, ours: ourCause} {
					if !strings.HasPrefix(got, "! ") || !strings.Contains(got, cause) || !strings.HasSuffix(got, "\n? 1\n") {
						t.Errorf("%s gives %q, want only an error with %q, and the status 1", line, got, cause)
					}
				}
			}
			if name == "barnabas" { // what needs no broker
				bothFail("find-hanging --max-transaction-timeout 0", "either --topic or --broker-id", "with --topic or --broker-id")
				bothFail("find-hanging --broker-id 1 --partition 1", "requires --topic", "--partition needs --topic")
				bothFail("abort --topic t --partition 1", "either with --start-offset", "Name the transaction with --start-offset")
				bothFail("abort --topic t --partition 1 --producer-id 5", "argument --producer-epoch", "needs --producer-epoch")
				bothFail("abort --topic t --partition 1 --producer-id 5 --producer-epoch 1", "argument --coordinator-epoch", "needs --coordinator-epoch")
			}
			same("list")
			same("list", "--duration-filter", "100000")
			same("list", "--duration-filter", "0")
			same("describe", "--transactional-id", done)
			same("describe", "--transactional-id", open)
			bothFail("describe --transactional-id nobody", "the ID could not be found", `"nobody" does not exist`)
			for _, partition := range []string{"0", "1"} {
				same("describe-producers", "--topic", "t", "--partition", partition)
			}
			same("describe-producers", "--topic", "t", "--partition", "1", "--broker-id", "1")
			same("find-hanging", "--topic", "t")
			found := same("find-hanging", "--topic", "t", "--max-transaction-timeout", "0")
			if n := strings.Count(found, "\n"); n != 4 {
				t.Errorf("two transactions hang; found:\n%s", found)
			}
			bothFail("abort --topic t --partition 1 --start-offset 77", "starting at offset 77", "t-1 has no open transaction that begins at offset 77")
			abort := []string{"--bootstrap-server", addr, "abort", "--topic", "t", "--partition", "1", "--start-offset"}
			theirs := kafkasOutcome(t, append(slices.Clone(abort), "0")...)
			if ours := outcome(t, exec.Command(real.Binary(t), append(append([]string{"transactions"}, abort...), "1")...)); ours != theirs {
				t.Errorf("abort\nKafka's script:\n%s\nours:\n%s", theirs, ours)
			}
			if found := same("find-hanging", "--topic", "t", "--max-transaction-timeout", "0"); strings.Count(found, "\n") != 2 {
				t.Errorf("after they were ended there still hang:\n%s", found)
			}
			same("describe-producers", "--topic", "t", "--partition", "1")
		})
	}
}

// transactionStates commits a transaction, leaves one open, and writes the
// records of two that have no coordinator to partition 1 of topic t.
func transactionStates(t *testing.T, addr string) (done, open string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	done, open = "done", "open"
	admin, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	if _, err := kadm.NewClient(admin).CreateTopic(ctx, 2, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{done, open} {
		c, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.TransactionTimeout(10*time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		if err := c.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: 0, Value: []byte(id)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if id == done {
			if err := c.EndTransaction(ctx, kgo.TryCommit); err != nil {
				t.Fatal(err)
			}
		}
	}
	real.Until(t, 30*time.Second, "the committed transaction to be complete", func() bool {
		d, err := kadm.NewClient(admin).DescribeTransactions(ctx, done)
		return err == nil && d[done].State == "CompleteCommit"
	})
	conn := raw.Dial(t, addr)
	for i := range int64(2) {
		b := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1, Transactional: true, Producer: &record.Producer{ID: 9000 + i, Epoch: 3}})
		b.Append(time.Now().UnixMilli(), nil, []byte("hangs"))
		set, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		id := fmt.Sprint("nobody-", i)
		r := kmsg.NewPtrProduceRequest()
		r.Version, r.Acks, r.TimeoutMillis, r.TransactionID = 9, -1, 10000, &id
		p := kmsg.NewProduceRequestTopicPartition()
		p.Partition, p.Records = 1, set
		top := kmsg.NewProduceRequestTopic()
		top.Topic, top.Partitions = "t", append(top.Partitions, p)
		r.Topics = append(r.Topics, top)
		if code := raw.Do[*kmsg.ProduceResponse](conn, r).Topics[0].Partitions[0].ErrorCode; code != 0 {
			t.Fatalf("produce error code = %d, want 0", code)
		}
	}
	return done, open
}

// KAFKA-13288: a hanging offset commit blocks compaction of __consumer_offsets.
//
//tier:release runs a cluster for a rarer case of a command
func TestFindHangingSearchesInternalTopics(t *testing.T) {
	addr := real.Barnabas(t, 1, "transaction.partition.verification.enable=false", "offsets.topic.num.partitions=1").Addr
	transactionStates(t, addr)
	conn := raw.Dial(t, addr)
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKey = "g"
	commit := kmsg.NewPtrTxnOffsetCommitRequest()
	commit.TransactionalID, commit.Group, commit.ProducerID = "unknown", "g", 9100
	commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1}}}}
	real.Until(t, time.Minute, "the offset commit", func() bool {
		return raw.Do[*kmsg.FindCoordinatorResponse](conn, find).ErrorCode == 0 &&
			raw.Do[*kmsg.TxnOffsetCommitResponse](conn, commit).Topics[0].Partitions[0].ErrorCode == 0
	})
	found := outcome(t, exec.Command(real.Binary(t), "transactions", "--bootstrap-server", addr, "find-hanging", "--broker-id", "1", "--max-transaction-timeout", "0"))
	if !regexp.MustCompile(`__consumer_offsets\s+0\s+9100`).MatchString(found) {
		t.Errorf("hanging transactions = %q, want producer 9100 in __consumer_offsets-0", found)
	}
}
