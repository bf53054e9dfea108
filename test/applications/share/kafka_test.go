//go:build interop && release

package share

import (
	"flag"
	"os"
	"strings"
	"testing"

	"barnabas/test/support/real"
)

var update = flag.Bool("update", false, "write Kafka's transcript to "+transcriptFile)

func TestTranscriptIsKafkas(t *testing.T) {
	k := real.KRaft(t, append(transcriptProperties, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"transaction.state.log.num.partitions=1")...)
	lines := transcribe(t, k.Addr)
	if *update {
		if err := os.WriteFile(transcriptFile, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	compareTranscript(t, lines)
}
