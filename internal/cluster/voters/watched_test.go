package voters

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestConnectionOutlastsASlowVoterButNotAnUnreachableOne(t *testing.T) {
	for name, c := range map[string]struct {
		delay                   time.Duration
		reachable, probed, kept bool
	}{
		"prompt":                    {delay: overdueAfter / 2, kept: true},
		"slow":                      {delay: time.Minute, reachable: true, probed: true, kept: true},
		"responds during the probe": {delay: 2 * overdueAfter, probed: true, kept: true},
		"unreachable":               {delay: 3 * time.Second, probed: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				near, far := net.Pipe()
				var probed atomic.Bool
				nc := watch(near, func(context.Context) bool {
					probed.Store(true)
					<-time.After(probeTimeout)
					return c.reachable
				})
				defer nc.Close()
				go func() {
					b := make([]byte, 1)
					for _, err := far.Read(b); err == nil; _, err = far.Read(b) {
						<-time.After(c.delay)
						_, _ = far.Write(b)
					}
				}()
				for range 2 {
					_, _ = nc.Write([]byte{0})
					_, err := nc.Read(make([]byte, 1))
					<-time.After(time.Hour) // an idle connection is not probed
					if (err == nil) != c.kept || probed.Load() != c.probed {
						t.Errorf("read: %v; probed: %t", err, probed.Load())
					}
				}
			})
		})
	}
}
