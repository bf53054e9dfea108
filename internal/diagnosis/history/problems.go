package history

import (
	"cmp"
	"context"
	"slices"
	"time"

	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/sys/prose"
)

// This file records when the broker's problems and its suspicions of other nodes begin and end.

const (
	checkTimeout = 3 * time.Second
	// maxUnfolded is how many findings of one code get an event each.
	maxUnfolded = 20
)

func (s *Service) checkProblems(ctx context.Context) {
	began := s.now()
	s.noteSuspects()

	check, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	findings, complete := s.o.Problems(check)
	if ctx.Err() != nil { // what a broker finds as it stops is no problem of the cluster
		return
	}

	findings = fold(slices.DeleteFunc(findings, func(f survey.Finding) bool { return f.Silenced }))
	for _, f := range findings {
		if f.Code != groupLostRecords.Code { // eventreq.Deleted says it
			s.noteLasting(string(f.Code), f.Resource, f.Cause)
		}
	}
	s.endEpisodes(began, complete)
	s.keepFindings(findings, complete)
}

// noteSuspects leaves out a node that has announced its stop.
func (s *Service) noteSuspects() {
	verdict := s.o.Health.Verdict()
	for _, id := range verdict.Suspects() {
		if !verdict.View[id].Stopping {
			s.noteLasting(eventreq.Suspect, problem.Node(id), verdict.Evidence(id))
		}
	}
}

// noteLasting begins or prolongs a problem, which keeps its first cause.
func (s *Service) noteLasting(kind string, resource problem.Resource, cause string) {
	s.touch(kind, resource, "", 0, func(e *episode) bool {
		e.Text = cmp.Or(e.Text, cause)
		return true
	})
}

// keepFindings sets the list for notifications. After an incomplete check, the earlier findings stay (invariant 4).
func (s *Service) keepFindings(findings []survey.Finding, complete bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !complete {
		findings = survey.Merge(slices.Concat(findings, s.mu.findings))
	}
	s.mu.findings = slices.CompactFunc(findings, func(a, b survey.Finding) bool { return a.Code == b.Code && a.Resource == b.Resource })
}

// fold replaces the findings of one code with one for the cluster, if they are many or are the state of
// partitions. One broker's fault would otherwise take a line for each topic.
func fold(findings []survey.Finding) (folded []survey.Finding) {
	counts := map[problem.Code]int{}
	for _, f := range findings {
		counts[f.Code]++
	}

	listed := map[problem.Code]bool{}
	for _, f := range findings {
		ofPartitions := f.Code == "partition-under-replicated" || f.Code == "partition-under-min-isr"
		switch {
		case counts[f.Code] <= maxUnfolded && !ofPartitions:
			folded = append(folded, f)
		case !listed[f.Code]:
			listed[f.Code] = true
			f.Cause = "one broker reports it for " + prose.Count(counts[f.Code], string(f.Resource.Kind))
			f.Resource, f.Remedy = problem.Cluster(), problem.Remedy{}
			folded = append(folded, f)
		}
	}
	return folded
}
