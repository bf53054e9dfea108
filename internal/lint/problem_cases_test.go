package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// causedElsewhere has the codes without a problemCase in test/operations/problems, each with the file
// and the name of the test that causes it.
var causedElsewhere = map[string]struct{ file, test string }{
	// These need a clock for each broker.
	"clock-behind": {"test/durability/safeguards/clock_test.go", "TestOneWrongClockLosesNothingAndBlocksNothing"},
	"clock-ahead":  {"internal/broker/retention_test.go", "TestABrokerWhoseClockIsAheadDeletesNothingByTime"},
	// The table needs status, which fails for such a principal.
	"check-denied": {"test/operations/problems/derived_test.go", "TestADeniedCheckShowsInTheUIAndClears"},
	// This needs a change of the voters.
	"quorum-two-voters": {"test/access/provision/voters_test.go", "TestABrokerTakesThePlaceOfAVoter"},
	// These end only with time.
	"share-records-dropped": {"test/applications/share/reports_test.go", "TestDroppedJobsAreReported"},
	"share-limit-reached":   {"internal/replica/delivery/problems_test.go", "TestAReachedLimitIsAProblemWhileMembersAreRejected"},
	// This needs a change in ZooKeeper while no controller runs.
	"topic-id-mismatch": {"test/upgrades/migration/topic_id_test.go", "TestALostTopicIDIsReportedAndRepaired"},
	// These need a broker that runs Kafka.
	"protocol-too-new": {"internal/broker/kafka_peer_test.go", "TestAProtocolThatKafkaDoesNotServeIsAProblem"},
	"deletion-missed":  {"internal/broker/kafka_peer_test.go", "TestADeletionWaitsForADeadKafkaBroker"},
	// This needs minutes of a growing lag.
	"mirror-falling-behind": {"test/simulation/throughput_test.go", "TestALinkThatFallsBehindSaysSoUntilItGains"},
	// These need a store that fails for single objects, or minutes of failures.
	"backup-unreadable":    {"internal/backup/problems_test.go", "TestAnUnreadableObjectIsAProblemUntilItIsRead"},
	"backup-sweep-failing": {"internal/backup/problems_test.go", "TestDeniedDeletionsAreAProblem"},
	"backup-group-stale":   {"internal/backup/problems_test.go", "TestAGroupThatStaysUnreadableIsAProblem"},
	"mirror-cuts-failing":  {"internal/mirror/background_test.go", "TestOnlyLastingFailuresOfTheControllerAreProblems"},
}

// codesWithACase reads the source text, so that it also finds the cases that only make test-release builds.
func codesWithACase(t *testing.T) map[string]bool {
	files, err := filepath.Glob("../../test/operations/problems/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	lists := regexp.MustCompile(`codes: +\[\]string\{[^}]*\}`)
	quoted := regexp.MustCompile(`"([a-z-]+)"`)
	codes := map[string]bool{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, list := range lists.FindAllString(string(text), -1) {
			for _, code := range quoted.FindAllStringSubmatch(list, -1) {
				codes[code[1]] = true
			}
		}
	}
	return codes
}

func TestATestCausesEveryProblem(t *testing.T) {
	hasCase := codesWithACase(t)
	defined := map[string]bool{}
	_, sources := parse(t)
	for _, s := range sources {
		if s.test {
			continue
		}
		for _, literal := range problemDefinitions(s.file) {
			defined[fieldTexts(literal)["Code"]] = true
		}
	}
	for code := range defined {
		if _, listed := causedElsewhere[code]; !listed && !hasCase[code] {
			t.Errorf("no test causes the problem %s: add a problemCase to test/operations/problems, "+
				"or name your test in causedElsewhere in internal/lint/problem_cases_test.go", code)
		}
	}
	for code, place := range causedElsewhere {
		text, _ := os.ReadFile(filepath.Join("../..", place.file)) // a missing file has no test
		switch {
		case !defined[code] || hasCase[code]:
			t.Errorf("%s is not defined, or has a case: remove it from causedElsewhere", code)
		case !strings.Contains(string(text), "func "+place.test+"("):
			t.Errorf("%s has no %s, which should cause %s", place.file, place.test, code)
		case !strings.Contains(string(text), code):
			t.Errorf("%s does not look for the code %s", place.file, code)
		}
	}
}
