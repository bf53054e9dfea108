package ui

import (
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/operation/groups"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func deletionBody(t *testing.T, group, topic, previewed string) string {
	fields := map[string]string{"name": group, "confirm": group, "previewed": previewed}
	if topic != "" {
		fields["topic"] = topic
	}
	body, err := json.Marshal(fields)
	must(t, err)
	return string(body)
}

func TestAChangeOfOffsetsShowsTheWayBack(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithTopic("t", 3), barnabastest.WithTopic("u", 1),
		barnabastest.WithProperty("group.initial.rebalance.delay.ms", "0"),
		barnabastest.WithProperty("group.coordinator.rebalance.protocols", "classic,share"))
	s, k := serveCluster(t, c)
	cluster := " --bootstrap-server " + c.Addrs()[0]
	for i := range int32(30) {
		must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: i % 3}).FirstErr())
	}
	must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "u"}).FirstErr())
	commitAll := func(group string) {
		commit(t, k, group, "t", 0, 2)
		commit(t, k, group, "t", 1, 9)
		commit(t, k, group, "u", 0, 0)
	}
	wantTopics := func(t *testing.T, group string, want ...string) {
		t.Helper()
		progress := groups.FetchProgress(t.Context(), k, group)[group]
		if got := slices.Sorted(slices.Values(progress.Topics())); !slices.Equal(got, want) || progress.Err != nil {
			t.Errorf("topics with offsets = %v, %v; want %v", got, progress.Err, want)
		}
	}

	t.Run("a reset", func(t *testing.T) {
		commitAll("a b")
		want := impactView{
			Group: "a b", Summary: "With the new offsets, group 'a b' skips 3 records and repeats 4 records.",
			Old: "t,0,2\nt,1,9", Restore: "barnabas consumer-groups reset-offsets --group 'a b' --from-file FILE --execute" + cluster,
			WithoutOffset: []string{"t:2"}, Clear: "barnabas consumer-groups delete-offsets --group 'a b' --topic t:2" + cluster,
		}
		if got := get[resetPlan](t, s, "reset-plan?kind=kafka&name=a+b&topic=t&to=to-offset&value=5").Impact; !reflect.DeepEqual(got, want) {
			t.Errorf("impact = %+v, want %+v", got, want)
		}
	})

	t.Run("a deletion in one topic", func(t *testing.T) {
		commitAll("g")
		plan := get[impactView](t, s, "deletion-plan?name=g&topic=t")
		const summary = "Without these offsets, group 'g' skips 9 records if its auto.offset.reset is latest, and repeats 11 records if it is earliest."
		if plan.Old != "t,0,2\nt,1,9" || plan.Summary != summary || !slices.Equal(plan.WithoutOffset, []string{"t:2"}) {
			t.Errorf("impact = %+v, want the offsets 2 and 9, none in t:2, and %q", plan, summary)
		}

		commit(t, k, "g", "t", 0, 3)
		post(t, s, "delete-offsets", deletionBody(t, "g", "t", plan.Old), http.StatusConflict, "since the preview")
		post(t, s, "delete-group", deletionBody(t, "g", "", plan.Old+"\nu,0,0"), http.StatusConflict, "since the preview")
		wantTopics(t, "g", "t", "u")

		post(t, s, "delete-offsets", deletionBody(t, "g", "t", "t,0,3\nt,1,9"), http.StatusOK, "Deleted")
		wantTopics(t, "g", "u")
		post(t, s, "delete-offsets", deletionBody(t, "g", "t", ""), http.StatusBadRequest, "no offsets in t")

		post(t, s, "delete-group", deletionBody(t, "g", "", get[impactView](t, s, "deletion-plan?name=g").Old), http.StatusOK, "Deleted")
		wantTopics(t, "g")
	})

	t.Run("members keep only the topics that they read", func(t *testing.T) {
		commitAll("active")
		member, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.ConsumerGroup("active"), kgo.ConsumeTopics("u"), kgo.DisableAutoCommit())
		must(t, err)
		defer member.Close()
		must(t, member.PollRecords(t.Context(), 1).Err())

		post(t, s, "delete-offsets", deletionBody(t, "active", "u", "u,0,0"), http.StatusConflict, "members read u")
		post(t, s, "delete-group", deletionBody(t, "active", "", "u,0,7"), http.StatusBadRequest, "active members")
		post(t, s, "delete-offsets", deletionBody(t, "active", "t", "t,0,2\nt,1,9"), http.StatusOK, "Deleted")
		wantTopics(t, "active", "u")
	})

	t.Run("a share group", func(t *testing.T) {
		var starts kadm.Offsets
		starts.AddOffset("t", 0, 4, -1)
		starts.AddOffset("u", 0, 1, -1)
		real.Until(t, time.Minute, "the group has offsets", func() bool { return groups.CommitShare(t.Context(), k, "queue", starts) == nil })
		if got := get[listing[groupRow]](t, s, "groups?topic=t&q=queue"); got.Total != 1 || got.Rows[0].Kind != shareGroup {
			t.Errorf("consumers of t = %+v, want the share group", got)
		}

		plan := get[impactView](t, s, "deletion-plan?name=queue&topic=t")
		if want := "barnabas share-groups reset-offsets --group queue --from-file FILE --execute" + cluster; plan.Old != "t,0,4" || plan.Restore != want {
			t.Errorf("impact = %+v, want the offset 4 and %q", plan, want)
		}
		post(t, s, "delete-offsets", deletionBody(t, "queue", "t", plan.Old), http.StatusOK, "Deleted")
		wantTopics(t, "queue", "u")
	})
}
