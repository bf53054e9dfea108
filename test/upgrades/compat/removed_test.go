//go:build interop

package compat

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// Format version 6 added the znodes of removed replicas and of revocations. test/durability/power has its fsync record.
func TestReleasedRemovalsAndRevocationsStillApply(t *testing.T) {
	eachSince(t, real.Release0_6, releasedRemovalsAndRevocationsStillApply)
}

func releasedRemovalsAndRevocationsStillApply(t *testing.T, r release) {
	c := fixture.NewSecuredBy(t, r.binary, 3, nil, fixture.OfRelease(r.commit), fixture.With(real.PatientPeers))
	c.Start(c.Nodes...)
	c.CreateTopicOn("moved", []int32{1, 2, 3})
	c.Produce("moved", "k=v")
	c.Run("users create app --password-file " + fixture.PropertiesFile(t, "the-leaked-password"))

	absent := c.Node(3)
	absent.Stop()
	u := c.Via(c.Node(1), c.Node(2))
	u.AwaitLiveBrokers(2)
	u.Reassign("moved", 1, 2)
	u.Await("topics describe --topic moved", "Replicas: 1,2 Isr")
	u.Run("users set-password app --revoke --password-file " + fixture.PropertiesFile(t, "the-next-password"))

	upgradeByAFullStop(c.Cluster, c.Node(1), c.Node(2))
	real.Until(t, time.Minute, "the removed replica's deletion", func() bool {
		_, err := os.Stat(filepath.Join(absent.Dir, "moved-0"))
		return os.IsNotExist(err)
	})
	if kept, _ := filepath.Glob(filepath.Join(absent.Dir, "moved-0*stray")); len(kept) > 0 {
		t.Errorf("the replica was set aside: %v", kept)
	}
	fixture.Equal(t, c.Read("moved", 0), "0:k=v")
	must(t, c.Login("app", "the-next-password").Via(absent).Client().Ping(c.Context()))
	if c.Login("app", "the-leaked-password").Via(absent).Client().Ping(c.Context()) == nil {
		t.Error("the revoked password works")
	}
}
