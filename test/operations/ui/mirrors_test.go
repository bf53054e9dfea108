//go:build interop

package ui

import (
	"testing"

	"barnabas/test/support/raw"
	"barnabas/test/support/real"
)

//tier:release starts a browser for a few pages
func TestMirrorsPage(t *testing.T) {
	t.Parallel()
	source, addr := real.Barnabas(t, 1).Addr, real.Barnabas(t, 1).Addr
	raw.CreateTopic(t, source, "orders", 1)
	barnabas(t, "mirror create --bootstrap-server %s --name east --source %s --topics orders", addr, source)
	barnabas(t, "mirror pause --bootstrap-server %s --name east", addr)
	barnabas(t, "producer-perf-test --topic orders --num-records 1234 --record-size 1 --throughput -1 "+
		"--producer-props bootstrap.servers=%s", source)
	browse(t, "mirrors.js", "UI="+urlOf(startUI(t, addr)))
}
