package bank

import "time"

// roundsPerSchema is how many rounds of batches the feeder writes with one revision of the schema.
const roundsPerSchema = 10

// feeder writes the transfers of all branches.
type feeder struct {
	*worker
	producer *producer // nil after an error
	rounds   int
	revision int64
	schemaID int32
}

// step writes a batch to each branch. The first round that begins after Finish is the last.
func (f *feeder) step() (done bool, err error) {
	if f.run.paused.Load() {
		wait(f.client.ctx, f.bank.o.Interval)
		return false, nil
	}
	last := f.run.finishing.Load()
	if err := f.prepare(); err != nil {
		return false, err
	}
	var ends []int64
	for branch := range f.bank.o.Partitions {
		end, err := f.feed(branch)
		if err != nil {
			f.producer = nil
			return false, err
		}
		ends = append(ends, end)
	}
	f.rounds++
	f.progress()
	if last {
		f.run.ends.Store(&ends)
		return true, nil
	}
	wait(f.client.ctx, f.bank.o.Interval)
	return false, nil
}

func (f *feeder) prepare() (err error) {
	if f.producer == nil {
		f.producer, err = f.client.newProducer(nil, 0, transactionTimeout)
		if err != nil {
			return err
		}
	}
	if len(f.client.cluster.Registries) == 0 || f.rounds%roundsPerSchema != 0 {
		return nil
	}
	// A run begins with a new schema, which gets the id of an old one if the registry has lost that.
	f.revision = f.bank.journal.next()
	f.schemaID, err = f.client.register(f.bank.Topic(Transfers)+"-value", f.revision)
	return err
}

// feed writes one batch, and returns the offset behind it.
func (f *feeder) feed(branch int) (int64, error) {
	o := f.bank.o
	perRound := int(time.Duration(o.Rate) * o.Interval / time.Second)
	var ids []int64
	var messages []message
	for range max(1, perRound/o.Partitions) {
		id := f.bank.journal.next()
		from := id % accounts
		t := transfer{
			id: id, from: from, to: (from + 1 + id/accounts%(accounts-1)) % accounts,
			amount:   id, // no two are equal, so that errors hardly cancel out
			revision: f.revision, schemaID: f.schemaID,
		}
		ids = append(ids, id)
		messages = append(messages, t.encode())
	}
	offset, err := f.producer.produce(f.bank.partition(Transfers, branch), messages)
	if err != nil {
		return 0, err
	}
	f.bank.journal.acknowledge(ids)
	return offset + int64(len(messages)), nil
}
