//go:build interop

package backup

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"barnabas/test/support/bank"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"
)

// disaster is a bank on three nodes that are about to be destroyed.
type disaster struct {
	*fixture.Cluster
	t      *testing.T
	bank   *bank.Bank
	run    *bank.Run
	store  []string // the backup properties
	mounts []string // by node, its link to a store that is a directory
}

// startDisaster returns once a snapshot has some of the bank's work. s3 is nil for a directory.
func startDisaster(t *testing.T, s3 *real.S3, options ...fixture.Option) *disaster {
	root := t.TempDir()
	d := &disaster{t: t, bank: bank.New(bank.Options{}), store: []string{secret, "backup.storage.root=" + root}}
	if s3 != nil {
		d.store = append(s3.Properties("backup."), secret)
	}
	options = append(options, fixture.WithRegistry(), fixture.With(d.store...), fixture.With("backup.max.lag.ms=2000"))
	d.Cluster = fixture.New(t, 3, options...)
	if s3 == nil {
		for _, n := range d.Nodes {
			mount := filepath.Join(t.TempDir(), "mount")
			fixture.Check(t, os.Symlink(root, mount))
			d.mounts = append(d.mounts, mount)
			n.Properties = append(n.Properties, "backup.storage.root="+mount)
		}
	}
	d.Start(d.Nodes...)
	d.run = d.StartBank(d.bank)
	fixture.Check(t, d.run.Await(3))
	d.Await("backup now", "complete up to")
	return d
}

// stallOneLeader takes the store away from a leader of the bank's output, while the others go on.
func (d *disaster) stallOneLeader() {
	described, err := d.Admin().Metadata(d.Context(), d.bank.Topic(bank.Entries))
	fixture.Check(d.t, err)
	for _, p := range described.Topics[d.bank.Topic(bank.Entries)].Partitions {
		if p.Leader > 0 && p.Leader != described.Controller {
			fixture.Check(d.t, os.Remove(d.mounts[p.Leader-1]))
			break
		}
	}
	d.Eventually(func() error {
		status := d.Command("status")
		status.Path = cmp.Or(d.Nodes[0].Binary, status.Path) // ours reads no warnings of old releases
		if output, _ := status.CombinedOutput(); !strings.Contains(string(output), "older than backup.max.lag.ms") {
			return fmt.Errorf("status does not report the backup's lag:\n%s", output)
		}
		return nil
	})
	fixture.Check(d.t, d.run.Await(10))
}

// restore destroys the cluster, and returns the faults of the bank once it has resumed on a new one.
func (d *disaster) restore(options ...fixture.Option) (output string, faults bank.Findings) {
	d.Destroy(d.Nodes...)
	d.run.Stop()
	restored := fixture.Start(d.t, 1, append(options, fixture.WithRegistry())...)
	restore := "restore --from " + fixture.PropertiesFile(d.t, d.store...)
	output, status := restored.Try(restore)
	if status != 0 {
		fixture.Contains(d.t, output, "nothing was changed", "--latest")
		fixture.Lacks(d.t, restored.Run("topics list"), "bank")
		output = restored.Run(restore + " " + regexp.MustCompile(`--time=\S+`).FindString(output))
	}
	return output, d.bank.Start(d.t.Context(), restored.ForBank()).Finish().Without(bank.Lost)
}

func (d *disaster) expectExactRestore() {
	output, faults := d.restore()
	fixture.Check(d.t, faults.Err())
	fixture.Contains(d.t, output, "It is a consistent cut")
}

func TestBankIsExactAfterOneLeaderLostTheStore(t *testing.T) {
	t.Parallel()
	d := startDisaster(t, nil)
	d.stallOneLeader()
	d.expectExactRestore()
}

// This shows that the test above can fail.
//
//tier:release needs release 0.4.0
func TestBankIsNotExactAfterARestoreWithoutCuts(t *testing.T) {
	release := fixture.OfRelease(real.Release0_4)
	d := startDisaster(t, nil, release)
	d.stallOneLeader()
	_, faults := d.restore(release)
	if len(faults.Only(bank.Skipped, bank.Torn)) == 0 {
		t.Fatalf("0.4.0 neither skipped input nor tore a transaction: %v", faults)
	}
	t.Log(faults.Err())
}

func TestBankIsExactWheneverItsClusterIsDestroyed(t *testing.T) {
	if !load.Soak() {
		return
	}
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for round := range 20 {
		outage := []string{"nothing", "node", "frozen node", "store"}[round%4]
		victim, batches := rng.IntN(3), 1+rng.IntN(15)
		t.Run(fmt.Sprint(round, " ", outage), func(t *testing.T) {
			s3 := real.StartS3(t)
			d := startDisaster(t, s3)
			switch outage {
			case "node":
				d.Nodes[victim].Kill()
			case "frozen node":
				d.Nodes[victim].Freeze()
			case "store":
				s3.Kill()
			}
			fixture.Check(t, d.run.Await(batches))
			if outage == "store" {
				d.Destroy(d.Nodes...)
				s3.Start()
			}
			d.expectExactRestore()
		})
	}
}
