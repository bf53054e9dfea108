package topic

import (
	"io"
	"testing"

	"barnabas/internal/operation/topics"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestADescriptionFailsWithoutTheConfigsOfAnExistingTopic(t *testing.T) {
	for cause, fails := range map[error]bool{kerr.UnknownServerError: true, kerr.UnknownTopicOrPartition: false} {
		err := configsFailure(&cli.Call{Err: io.Discard}, []topics.Description{{ConfigsErr: cause}, {}})
		if (err != nil) != fails {
			t.Errorf("description after %v: error = %v, want a failure: %t", cause, err, fails)
		}
	}
}
