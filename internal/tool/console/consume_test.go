package console

import (
	"strings"
	"testing"

	"barnabas/internal/operation/records"
	"barnabas/internal/tool/cli"
)

func TestTheErrorForAStalledReaderNamesItsRemedy(t *testing.T) {
	args, err := ConsumeCommand().Parse([]string{"--group", "g"})
	if err != nil {
		t.Fatal(err)
	}

	err = endConsume(&cli.Call{Context: t.Context(), Args: args}, nil, records.Query{}, nil, errStalled)
	for _, want := range []string{"five minutes", "before it reads", "add -f"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error = %v, want one with %q", err, want)
		}
	}
}
