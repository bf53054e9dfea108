package why

import (
	"fmt"

	"barnabas/internal/replica"
)

// tierProblem summarizes this broker's problems with tiered storage, or returns "".
func (e *Explainer) tierProblem() string {
	switch count, first := e.o.Tier.Problems(); count {
	case 0:
		return ""
	case 1:
		return first.Error()
	default:
		return fmt.Sprintf("%v (and %d more)", first, count-1)
	}
}

func (e *Explainer) whyTier(r reader, p *replica.Partition) []string {
	if t := e.o.Tier.Log(p); t != nil {
		if err := t.Problem(); err != nil {
			return []string{fmt.Sprintf("Partition %d: tiered storage on broker %d%s.", p.Index, e.o.BrokerID, r.either(": "+err.Error(), " is failing"))}
		}
	}
	return nil
}
