//go:build interop && release

package runbooks

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// damage is a segment of orders with one corrupt record.
type damage struct {
	path   string
	intact []byte
}

// corrupt writes a record between two others, stops the only node, and corrupts that record.
// It returns the record, which it has added to the ledger.
func (r *reader) corrupt() (d damage, record string) {
	value := fmt.Sprintf("victim-%d-", len(r.ledger))
	record = "k=" + value
	r.Produce("orders", record)
	r.ledger = append(r.ledger, record)
	r.write(r.User)
	r.Node(1).Stop()

	segments, err := filepath.Glob(filepath.Join(r.Node(1).Dir, "orders-0", "*.log"))
	fixture.Check(r.t, err)
	d.path = slices.Max(segments)
	d.intact, err = os.ReadFile(d.path)
	fixture.Check(r.t, err)

	corrupted := bytes.Replace(d.intact, []byte(value), []byte(strings.ToUpper(value)), 1)
	fixture.Check(r.t, os.WriteFile(d.path, corrupted, 0o600))
	return d, record
}

// startDamaged starts the node, lets a consumer find the damage, and returns the option that why prints for accept-loss.
func (r *reader) startDamaged() (offsets string) {
	r.Start(r.Node(1))
	consumer := r.Client(kgo.ConsumeTopics("orders"))
	defer consumer.Close()

	r.Eventually(func() error {
		ctx, cancel := context.WithTimeout(r.t.Context(), pause)
		defer cancel()
		consumer.PollFetches(ctx)

		output := r.Output("why orders")
		if offsets = regexp.MustCompile(`--offsets \d+-\d+`).FindString(output); offsets == "" {
			return fmt.Errorf("want an accept-loss command in %s", output)
		}
		return nil
	})
	return offsets
}

func TestACorruptFileIsReplacedWithItsCopy(t *testing.T) {
	r := newReader(t, 1)
	var d, earlier damage
	overwrite := func(content []byte) {
		r.Node(1).Stop()
		fixture.Check(t, os.WriteFile(d.path, content, 0o600))
	}

	r.repeat(procedure{
		fault: func() {
			earlier = d
			d, _ = r.corrupt()
			r.startDamaged()
		},
		abandon: func() { // with the copy from the last time
			overwrite(earlier.intact)
			r.startDamaged()
		},
		steps: func() {
			overwrite(d.intact)
			r.Start(r.Node(1))
		},
	})
}

func TestCorruptRecordsAreGivenUp(t *testing.T) {
	r := newReader(t, 1)
	const accept = "accept-loss --topic orders --partition 0 "
	var offsets string
	r.repeat(procedure{
		fault: func() {
			_, lost := r.corrupt()
			r.ledger = onlyIn(r.ledger, []string{lost})
			offsets = r.startDamaged()
		},
		abandon:  func() { r.Fails(accept + "--offsets 0-1") }, // which are intact
		steps:    func() { r.Run(accept + offsets) },
		warnings: []string{"held-files"},
	})
}

func TestALogDirectoryIsSalvaged(t *testing.T) {
	r := newReader(t, 1)
	const page = "damage.md"
	const from, to = "## Salvage a copy offline", "<!-- test: runs on"
	dir := r.Node(1).Dir

	r.repeat(procedure{
		fault: func() {
			_, lost := r.corrupt()
			r.ledger = onlyIn(r.ledger, []string{lost})
		},
		abandon: func() { // the copy is not swapped in, and becomes stale
			r.addresses = strings.NewReplacer("barnabas-data/logs", dir, "mv ", "true ", "cp ", "true ")
			r.followPart(page, from, to)
			r.Start(r.Node(1))
			r.write(r.User)
			r.Node(1).Stop()
		},
		steps: func() {
			r.addresses = strings.NewReplacer("barnabas-data/logs", dir)
			r.followPart(page, from, to)
			r.Start(r.Node(1))
		},
		warnings: []string{"possible-loss"},
	})
}

func TestTruncatedRecordsAreRestored(t *testing.T) {
	r := newReaderOfTwoReplicas(t)
	const page = "set-aside.md"
	var file string
	follow := func(topic, to string) {
		const example = "data/set-aside.orders-0.1700000000000"
		truncation, _, _ := strings.Cut(file, ".0000")
		r.addresses = strings.NewReplacer(example+".00000000000000000500-999.records", file, example, truncation,
			"data/", r.Node(2).Dir+"/", "--topic orders", "--topic "+topic)
		r.followPart(page, "## Read and restore", to)
	}
	r.CreateTopic("review", 1)

	r.repeat(procedure{
		fault: func() {
			record := fmt.Sprint("truncated=", len(r.ledger))
			r.ledger = append(r.ledger, record)
			r.strand(record)
			r.follow("offline-partition.md")
			r.Start(r.Node(2))
			r.awaitReplicas()

			// The first file would be that of an earlier round, if the page left it there.
			real.Until(t, patience, "a set-aside file", func() bool {
				files, _ := filepath.Glob(filepath.Join(r.Node(2).Dir, "set-aside.orders-0.*.records"))
				if len(files) > 0 {
					file = files[0]
				}
				return len(files) > 0
			})
		},
		abandon: func() { follow("review", "4. Once") },
		steps:   func() { follow("orders", "## When to act") },
	})
}
