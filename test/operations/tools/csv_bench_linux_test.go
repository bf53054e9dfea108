//go:build interop

package tools

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
)

// BenchmarkCSV moves the same million rows as CSV and as lines of JSON. Run it with -benchtime 1x.
func BenchmarkCSV(b *testing.B) {
	const rows = 1_000_000
	c := fixture.Start(b, 1)

	// The file is written in pieces, since a child's peak memory begins at that of its parent.
	write := func(header, row string) string {
		file, err := os.Create(filepath.Join(b.TempDir(), "input"))
		fixture.Check(b, err)
		w := bufio.NewWriter(file)
		w.WriteString(header)
		for i := range rows {
			fmt.Fprintf(w, row+"\n", i, i%5000, i%997)
		}
		fixture.Check(b, w.Flush())
		fixture.Check(b, file.Close())
		return file.Name()
	}
	const object = `{"id":"%d","customer":"Smith, %d","amount":"%d.50","status":"paid","at":"2026-03-01T09:30:00Z"}`
	table := write("id,customer,amount,status,at\n", `%d,"Smith, %d",%d.50,paid,2026-03-01T09:30:00Z`)
	values := write("", object)
	records := write("", `{"value":`+object+`}`)

	measure := func(name, line, input string) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				in, err := os.Open(input)
				fixture.Check(b, err)
				cmd := c.Command(line)
				cmd.Stdin, cmd.Stderr = in, os.Stderr
				start := time.Now()
				fixture.Check(b, cmd.Run())
				fixture.Check(b, in.Close())

				state := cmd.ProcessState
				b.ReportMetric(rows/time.Since(start).Seconds(), "rows/s")
				b.ReportMetric((state.UserTime() + state.SystemTime()).Seconds(), "CPU-s")
				b.ReportMetric(float64(state.SysUsage().(*syscall.Rusage).Maxrss)*1024/1e6, "MB-resident")
			}
		})
	}
	c.CreateTopic("rows", 1)
	c.CreateTopic("others", 1)
	measure("in-csv", "produce rows --input csv", table)
	measure("in-json-records", "produce others --input json", records)
	measure("in-json-values", "produce others", values)
	measure("in-csv-with-keys", "produce others --input csv --key-field id", table)
	measure("in-json-values-with-keys", "produce others --key-field id", values)

	consume := fmt.Sprintf("consume rows -n %d ", rows)
	measure("out-csv", consume+"-o csv", os.DevNull)
	measure("out-csv-columns", consume+"-o csv --columns id,customer,amount,status,at", os.DevNull)
	measure("out-json-records", consume+"-o json", os.DevNull)
	measure("out-json-values", consume, os.DevNull)
}
