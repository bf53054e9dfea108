package topic

import (
	"io"
	"testing"

	"barnabas/internal/operation/topics"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestADescriptionFailsWithoutTheConfigsThatItNeeds(t *testing.T) {
	for _, c := range []struct {
		option string
		cause  error
		fails  bool
	}{
		{"--describe", kerr.UnknownServerError, true},
		{"--describe", kerr.TopicAuthorizationFailed, false},
		{"--under-min-isr-partitions", kerr.TopicAuthorizationFailed, true},
		{"--topics-with-overrides", kerr.UnknownTopicOrPartition, false},
	} {
		args, err := TopicsCommand().Parse([]string{c.option})
		if err != nil {
			t.Fatal(err)
		}
		err = configsFailure(&cli.Call{Args: args, Err: io.Discard}, []topics.Description{{ConfigsErr: c.cause}, {}})
		if (err != nil) != c.fails {
			t.Errorf("%s after %v: %v", c.option, c.cause, err)
		}
	}
}
