package operation

import "sync"

// ChunkSize is the number of topics or groups in one request of a command that describes many. Kafka
// reads their znodes one after the other, and has to respond within the client's timeout of 10 s.
const ChunkSize = 500

// AskAll calls ask for all brokers at once, and returns the results and errors in the brokers' order.
func AskAll[Broker, Result any](brokers []Broker, ask func(Broker) (Result, error)) ([]Result, []error) {
	results := make([]Result, len(brokers))
	errs := make([]error, len(brokers))
	var asking sync.WaitGroup
	for i, broker := range brokers {
		asking.Go(func() { results[i], errs[i] = ask(broker) })
	}
	asking.Wait()
	return results, errs
}
