package inspect

import (
	"testing"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/diagnosis/survey"
)

func TestPartitionsThatFailAfterTheBrokersReportedDecideTheVerdict(t *testing.T) {
	for want, unhealthy := range map[string][]balance.Partition{
		"healthy":     nil,
		"degraded":    {{Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1}}},
		"unavailable": {{Leader: -1, Replicas: []int32{1, 2}, ISR: []int32{1}}},
	} {
		s := &ClusterStatus{Report: &survey.Report{}}
		s.addUnhealthy(unhealthy, nil)
		s.Summarize()
		if s.State != want || len(s.Problems) != len(unhealthy) {
			t.Errorf("the cluster is %s with the problems %q, want %s", s.State, s.Problems, want)
		}
	}
}
