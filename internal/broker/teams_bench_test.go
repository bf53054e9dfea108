package broker

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"barnabas/internal/config"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// BenchmarkCreateTopicOfATeam creates topics with and without a team, in turns, among 50 teams with
// 10,000 topics. A team's totals should add at most 100 ms.
func BenchmarkCreateTopicOfATeam(b *testing.B) {
	const teams, topicsPerTeam = 50, 200
	check := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	c, err := config.NewBroker(map[string]string{"log.dirs": b.TempDir(), "keeper.dir": b.TempDir(), "keeper.listen": "", "listeners": "PLAINTEXT://127.0.0.1:0"})
	check(err)
	broker, err := Start(b.Context(), Options{Config: c, Logger: slog.New(slog.DiscardHandler)})
	check(err)
	defer func() { check(broker.Stop()) }()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Info().Listeners[0].Address()))
	check(err)
	defer client.Close()
	admin := kadm.NewClient(client)

	configs := map[string]*string{"retention.bytes": new("1048576")}
	for i := range teams {
		team := fmt.Sprint("team", i)
		var keys []kadm.AlterConfig
		for property, value := range map[string]string{"prefixes": team + ".", "max.total.partitions": "100000", "max.total.bytes": "1000000000000000"} {
			keys = append(keys, kadm.AlterConfig{Name: config.TeamKey(team, property), Value: &value})
		}
		altered, err := admin.AlterBrokerConfigs(b.Context(), keys)
		check(err)
		check(altered[0].Err)
		created, err := admin.CreateTopics(b.Context(), 1, 1, configs, numbered(team+".", topicsPerTeam)...)
		check(err)
		check(created.Error())
	}

	elapsed, cpu := map[string]time.Duration{}, map[string]time.Duration{} // by prefix
	for i := 0; b.Loop(); i++ {
		for _, prefix := range []string{"team0", "other"} {
			began, cpuBefore := time.Now(), processCPU(b)
			_, err := admin.CreateTopic(b.Context(), 1, 1, configs, fmt.Sprint(prefix, ".new", i))
			check(err)
			elapsed[prefix] += time.Since(began)
			cpu[prefix] += processCPU(b) - cpuBefore
		}
	}
	b.ReportMetric(1000*elapsed["team0"].Seconds()/float64(b.N), "team-ms/op")
	b.ReportMetric(1000*elapsed["other"].Seconds()/float64(b.N), "no-team-ms/op")
	b.ReportMetric(1000*cpu["team0"].Seconds()/float64(b.N), "team-cpu-ms/op")
	b.ReportMetric(1000*cpu["other"].Seconds()/float64(b.N), "no-team-cpu-ms/op")
}
