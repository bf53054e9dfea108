//go:build interop

package ui

import (
	"encoding/binary"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"barnabas/test/support/raw"
	"barnabas/test/support/real"
)

//tier:release starts a browser for a few pages
func TestTheConsoleAndTheUIFindTheClustersRegistry(t *testing.T) {
	t.Parallel()
	addr := real.Barnabas(t, 1, brokerProperties(1, "schema.registry.listen=127.0.0.1:0")...).Addr
	raw.CreateTopic(t, addr, "orders", 1)
	raw.CreateTopic(t, addr, "dlq.orders", 1)
	console := func(input, line string) string {
		t.Helper()
		cmd := exec.Command(real.Binary(t), strings.Fields(line+" --topic orders --bootstrap-server "+addr)...)
		cmd.Stdin = strings.NewReader(input)
		out, err := cmd.Output()
		if failure, ok := err.(*exec.ExitError); ok {
			t.Fatalf("command %q failed: %s", line, failure.Stderr)
		}
		return string(out)
	}
	const (
		start  = `{"type":"record","name":"Order","fields":[{"name":"amount","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}}`
		note   = `,{"name":"note","type":"string","default":"` + markup + `"}`
		lines  = "\ufeff1\t{\"amount\":\"12.50\"}\r\n\r\n2\t {\"amount\": 5} \r\n  \r\n"
		keyed  = " --property key.format=integer --property value.format=schema"
		sender = "console-producer --property parse.key=true" + keyed
	)
	var wide []byte
	for _, unit := range utf16.Encode([]rune(lines)) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	file := filepath.Join(t.TempDir(), "order.avsc")
	for _, c := range [][2]string{{start + "]}", lines}, {start + note + "]}", string(wide)}} {
		must(t, os.WriteFile(file, []byte(c[0]), 0o600))
		console(c[1], sender+" --property value.schema.file="+file)
	}
	const consumer = "console-consumer --partition 0 --offset 0 --max-messages 4"
	want := `{"amount":12.50}` + "\n" + `{"amount":5.00}` + "\n" +
		`{"amount":12.50,"note":"` + markup + `"}` + "\n" + `{"amount":5.00,"note":"` + markup + `"}` + "\n"
	if got := console("", consumer+keyed); got != want {
		t.Errorf("consumed records = %q, want %q", got, want)
	}
	if got := console("", consumer); !strings.HasPrefix(got, "\x00\x00\x00\x00\x01") {
		t.Errorf("unasked, the consumer prints %q", got)
	}
	barnabas(t, "share-groups --bootstrap-server %s --reset-offsets --group workers --topic orders --to-earliest --execute", addr)
	barnabas(t, "configs --bootstrap-server %s --alter --topic dlq.orders --add-config errors.deadletterqueue.group.enable=true", addr)
	barnabas(t, "configs --bootstrap-server %s --alter --group workers --add-config errors.deadletterqueue.topic.name=dlq.orders", addr)

	external := real.FreePort(t) // the script serves a failing registry there
	browse(t, "registry.js", "UI="+urlOf(startUI(t, addr, "--allow-writes")), "BARNABAS="+real.Binary(t), "BOOTSTRAP="+addr,
		"EXTERNAL_PORT="+external, "EXTERNAL_UI="+urlOf(startUI(t, addr, "--schema-registry", "http://127.0.0.1:"+external)))
}
