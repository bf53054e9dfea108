package mirror

import (
	"barnabas/internal/replica"
	"barnabas/internal/storage"
)

// openTransactions returns the transactions that are open in a partition, which finalMarkers would abort.
func openTransactions(p replica.Mirror, producers []storage.ProducerInfo) (open []Transaction) {
	for _, producer := range producers {
		if producer.TxnStart >= 0 {
			open = append(open, Transaction{Topic: p.Topic, Partition: p.Index, ProducerID: producer.ID,
				FirstOffset: producer.TxnStart, LastOffset: p.Log().EndOffset() - 1})
		}
	}
	return open
}

// AbortedIn returns the aborted transactions of all the topics as one list, which is incomplete if any
// topic's list is.
func AbortedIn(topics []TopicStatus) Aborted {
	all := Aborted{Transactions: []Transaction{}}
	for _, t := range topics {
		all.Transactions = append(all.Transactions, t.Aborted.Transactions...)
		all.Incomplete = all.Incomplete || t.Aborted.Incomplete
	}
	return all
}
