package history

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestASkipIsPostedOnlyIfItIsNoGroupsLoss(t *testing.T) {
	for _, c := range []struct {
		name      string
		claimants []string
		claimsFor time.Duration
		crowded   bool          // other clients have filled the partition's list
		postedBy  time.Duration // 0 is never
	}{
		{name: "of one group", claimants: []string{"billing"}, claimsFor: skipTime},
		{name: "of no group", postedBy: claimTime},
		{name: "of either of two groups", claimants: []string{"billing", "search"}, claimsFor: skipTime, postedBy: 20 * time.Second},
		{name: "of a group whose coordinator dies", claimants: []string{"billing"}, claimsFor: claimTime, postedBy: 3 * claimTime},
		{name: "that no group can claim", crowded: true, postedBy: checkInterval},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				for i := 0; c.crowded && i < maxSkips; i++ {
					r.skips.add(ordersPartition, skip{Client: fmt.Sprint("console-consumer-", i)}, time.Now())
				}
				r.countSkip(lateFetch{TopicPartition: ordersPartition, offset: 10, start: 50, client: "app"})

				// A coordinator learns of a skip in one check, and claims it from the next on.
				var claims []int64
				for since := checkInterval; since <= skipTime; since += checkInterval {
					synctest.Sleep(checkInterval)
					var listed []skip
					for _, group := range c.claimants {
						if since <= c.claimsFor {
							listed = r.skips.claim(ordersPartition, group, claims, time.Now(), claimTime)
						}
					}
					if len(listed) > 0 {
						claims = []int64{listed[0].ID}
					}

					switch isPosted := len(r.recentSkips()) > 0; {
					case isPosted && c.postedBy == 0:
						t.Fatalf("the skip is posted after %v, want it left to the group's warning", since)
					case !isPosted && c.postedBy > 0 && since >= c.postedBy:
						t.Fatalf("the skip is not posted after %v, want it by %v", since, c.postedBy)
					}
				}
			})
		})
	}
}
