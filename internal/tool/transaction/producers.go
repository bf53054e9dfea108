package transaction

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// activeProducer is a producer's state in one partition.
type activeProducer struct {
	Topic            string `json:"topic"`
	Partition        int32  `json:"partition"`
	ID               int64  `json:"producerId"`
	Epoch            int32  `json:"producerEpoch"`
	CoordinatorEpoch int32  `json:"coordinatorEpoch"`
	LastSequence     int32  `json:"lastSequence"`
	LastTimestamp    int64  `json:"lastTimestamp"`
	Start            int64  `json:"currentTransactionStartOffset"` // -1: no transaction is open
}

// producers fetches the producer state of partitions from their leaders, or from one
// broker.
func (r *transactionsRun) producers(parts kadm.TopicsSet) ([]activeProducer, error) {
	ask := kmsg.NewPtrDescribeProducersRequest()
	for _, t := range parts.Sorted() {
		ask.Topics = append(ask.Topics, kmsg.DescribeProducersRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
	}

	var requestor kmsg.Requestor = r.kafka
	id, ofOneBroker := r.numbers["broker-id"]
	if ofOneBroker {
		requestor = r.kafka.Broker(int(id))
	}
	resp, err := ask.RequestWith(r.Context, requestor)
	if err != nil && ofOneBroker && r.IsDown(r.kafka, int32(id)) {
		return nil, cli.Errorf("broker %d is down or does not exist", id)
	}
	if err != nil {
		return nil, err
	}

	all := []activeProducer{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := operation.ResponseError(p.ErrorCode, p.ErrorMessage); err != nil {
				return nil, err
			}
			for _, a := range p.ActiveProducers {
				all = append(all, activeProducer{t.Topic, p.Partition, a.ProducerID, a.ProducerEpoch, a.CoordinatorEpoch, a.LastSequence,
					a.LastTimestamp, a.CurrentTxnStartOffset})
			}
		}
	}
	return all, nil
}

// partition is what --topic and --partition name.
func (r *transactionsRun) partition() (topic string, index int32, set kadm.TopicsSet) {
	topic, index = r.Args.Text("topic"), int32(r.numbers["partition"])
	set.Add(topic, index)
	return topic, index, set
}

func (r *transactionsRun) describeProducers() error {
	topic, index, set := r.partition()
	all, err := r.producers(set)
	if err != nil {
		where := "its leader"
		if id, ok := r.numbers["broker-id"]; ok {
			where = fmt.Sprint("broker ", id)
		}
		return failed(err, "get the producers of %s-%d from %s", topic, index, where)
	}
	if r.JSON {
		return r.PrintJSON(map[string]any{"producers": all})
	}
	var rows [][]string
	for _, p := range all {
		rows = append(rows, []string{strconv.FormatInt(p.ID, 10), cli.Itoa(p.Epoch), cli.Itoa(p.CoordinatorEpoch), cli.Itoa(p.LastSequence),
			strconv.FormatInt(p.LastTimestamp, 10), orNone(p.Start)})
	}
	r.Table([]string{"ProducerId", "ProducerEpoch", "LatestCoordinatorEpoch", "LastSequence", "LastTimestamp", "CurrentTransactionStartOffset"}, rows)
	return nil
}

func (r *transactionsRun) abort() error {
	topic, index, set := r.partition()
	marker := kadm.TxnMarkers{Topics: set}
	start, byStart := r.numbers["start-offset"]
	producer, byProducer := r.numbers["producer-id"]
	switch {
	case byStart:
		all, err := r.producers(set)
		if err != nil {
			return failed(err, "look up the open transactions of %s-%d", topic, index)
		}
		at := slices.IndexFunc(all, func(p activeProducer) bool { return p.Start == start && start >= 0 })
		if at < 0 {
			return cli.Errorf("%s-%d has no open transaction that begins at offset %d.", topic, index, start)
		}
		marker.ProducerID, marker.ProducerEpoch, marker.CoordinatorEpoch = all[at].ID, int16(all[at].Epoch), all[at].CoordinatorEpoch
	case byProducer:
		epoch, ok := r.numbers["producer-epoch"]
		if !ok {
			return cli.Terse("--producer-id needs --producer-epoch.")
		}
		coordinator, ok := r.numbers["coordinator-epoch"]
		if !ok {
			return cli.Terse("--producer-id needs --coordinator-epoch.")
		}
		marker.ProducerID, marker.ProducerEpoch, marker.CoordinatorEpoch = producer, int16(epoch), int32(coordinator)
	default:
		return cli.Usage("Name the transaction with --start-offset, or with --producer-id and both epochs.")
	}

	if r.DryRun() {
		r.Would("abort the transaction of producer %d in %s-%d", marker.ProducerID, topic, index)
		return r.EndDryRun(nil)
	}
	if err := r.Confirm(fmt.Sprintf("This aborts the transaction of producer %d in %s-%d: read_committed consumers will never see its records there.", marker.ProducerID, topic, index)); err != nil {
		return err
	}

	// A producer whose first transaction hangs has not met a coordinator: no
	// leader epoch is below 0.
	marker.CoordinatorEpoch = max(marker.CoordinatorEpoch, 0)
	resp, err := r.admin.WriteTxnMarkers(r.Context, marker)
	if err == nil {
		err = kerr.UnknownServerError
		resp.EachPartition(func(p kadm.TxnMarkersPartitionResponse) { err = p.Err })
	}
	if err != nil {
		return failed(err, "abort the transaction of producer %d (epoch %d, coordinator epoch %d) in %s-%d",
			marker.ProducerID, marker.ProducerEpoch, marker.CoordinatorEpoch, topic, index)
	}

	if r.JSON {
		return r.PrintJSON(map[string]any{"topic": topic, "partition": index, "producerId": marker.ProducerID, "aborted": true})
	}
	return nil
}

// findHanging prints the transactions that are open in a partition without their coordinator
// knowing of it. It considers only producers that have not written there for longer than
// --max-transaction-timeout, which is in minutes.
func (r *transactionsRun) findHanging() error {
	_, byBroker := r.numbers["broker-id"]
	_, byPartition := r.numbers["partition"]
	switch {
	case !r.Args.Has("topic") && !byBroker:
		return cli.Usage("Say where to search, with --topic or --broker-id.")
	case byPartition && !r.Args.Has("topic"):
		return cli.Usage("--partition needs --topic.")
	}

	parts, err := r.searched()
	if err != nil {
		return err
	}
	open, err := r.producers(parts)
	if err != nil {
		return failed(err, "get the producers of the partitions to search")
	}

	longest, ok := r.numbers["max-transaction-timeout"]
	if !ok {
		longest = 15
	}
	now := time.Now().UnixMilli()
	open = slices.DeleteFunc(open, func(p activeProducer) bool {
		return p.Start < 0 || now-p.LastTimestamp <= longest*time.Minute.Milliseconds()
	})

	hanging, err := r.unknownToCoordinators(open)
	if err != nil {
		return err
	}

	if r.JSON {
		return r.PrintJSON(map[string]any{"hanging": hanging})
	}
	var rows [][]string
	for _, p := range hanging {
		rows = append(rows, []string{p.Topic, cli.Itoa(p.Partition), strconv.FormatInt(p.ID, 10), cli.Itoa(p.Epoch), cli.Itoa(p.CoordinatorEpoch),
			strconv.FormatInt(p.Start, 10), strconv.FormatInt(p.LastTimestamp, 10), strconv.FormatInt((now-p.LastTimestamp)/time.Minute.Milliseconds(), 10)})
	}
	r.Table([]string{"Topic", "Partition", "ProducerId", "ProducerEpoch", "CoordinatorEpoch", "StartOffset", "LastTimestamp", "Duration(min)"}, rows)
	return nil
}

// searched returns the partitions that find-hanging looks at.
func (r *transactionsRun) searched() (set kadm.TopicsSet, err error) {
	if _, ok := r.numbers["partition"]; ok {
		_, _, set = r.partition()
		return set, nil
	}
	var names []string
	if t := r.Args.Text("topic"); t != "" {
		names = append(names, t)
	}
	topics, err := r.admin.ListTopicsWithInternal(r.Context, names...)
	if err == nil && len(names) > 0 {
		err = topics[names[0]].Err
	}
	if err != nil {
		return nil, failed(err, "look up the partitions of %s", cmp.Or(r.Args.Text("topic"), "the cluster"))
	}
	id, byBroker := r.numbers["broker-id"]
	for _, t := range topics {
		for _, p := range t.Partitions {
			if !byBroker || slices.Contains(p.Replicas, int32(id)) {
				set.Add(t.Topic, p.Partition)
			}
		}
	}
	return set, nil
}

// unknownToCoordinators returns the hanging transactions: no transactional id has the
// producer, or its transaction does not include the partition.
func (r *transactionsRun) unknownToCoordinators(open []activeProducer) ([]activeProducer, error) {
	hanging := []activeProducer{}
	if len(open) == 0 {
		return hanging, nil
	}

	var ids []int64
	for _, p := range open {
		ids = append(ids, p.ID)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	listed, err := r.listed(ids, -1)
	if err != nil {
		return nil, failed(err, "look up the transactional ids of %s", cli.Counted(len(ids), "producer"))
	}

	expected := map[int64]kadm.TopicsSet{}
	for _, t := range listed {
		d, known, err := r.described(t.ID)
		if err != nil {
			return nil, failed(err, "get the state of %s", cli.Counted(len(listed), "transaction"))
		}
		if known {
			expected[t.Producer] = d.Topics
		}
	}

	for _, p := range open {
		if !expected[p.ID].Lookup(p.Topic, p.Partition) {
			hanging = append(hanging, p)
		}
	}
	return hanging, nil
}
