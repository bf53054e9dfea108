package preflight

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestANewBrokerNeedsALastingLogDirectory(t *testing.T) {
	entries, _ := os.ReadDir("/tmp/kafka-logs") // a broker on this machine may use it
	const external = "zookeeper.connect=127.0.0.1:1 "
	for overrides, rejected := range map[string]bool{
		external:                              len(entries) == 0,
		external + "log.dirs=/tmp/kafka-logs": false,
		external + "log.dir=/tmp/kafka-logs":  false,
		"broker.id=1":                         false,
	} {
		errs := Load(Input{Overrides: strings.Fields(overrides)}).Errors
		if (len(errs) > 0) != rejected || rejected && !strings.Contains(fmt.Sprint(errs), "set log.dirs=") {
			t.Errorf("%s: errors = %v, want one that asks for log.dirs: %t", overrides, errs, rejected)
		}
	}
}
