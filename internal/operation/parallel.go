package operation

import "sync"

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
