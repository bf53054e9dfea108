package diagnose

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestAFailedLookupOfWhyIsListedAsAProblem(t *testing.T) {
	findings := findingsOf(withFailure(nil, errors.New("connection refused")), kadm.TopicDetail{Topic: "t"})
	reasons, others := reasonsAmong(findings)
	if len(reasons) != 0 || len(others) != 1 || !strings.Contains(others[0].Cause, "connection refused") {
		t.Errorf("reasons %q, problems %+v", reasons, others)
	}
}
