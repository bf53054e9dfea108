package broker

import (
	"fmt"
	"log/slog"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/config"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// processCPU returns the CPU time that this process has used.
func processCPU(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkCreateAndDeleteTopic reports the CPU time of the broker, its embedded
// ZooKeeper and the client, which should not grow with the number of topics.
func BenchmarkCreateAndDeleteTopic(b *testing.B) {
	for _, topics := range []int{2000, 20000} {
		b.Run(fmt.Sprint("topics=", topics), func(b *testing.B) {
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
			for batch := range topics / 500 {
				var names []string
				for i := range 500 {
					names = append(names, fmt.Sprintf("old-%d-%d", batch, i))
				}
				created, err := admin.CreateTopics(b.Context(), 1, 1, nil, names...)
				check(err)
				check(created.Error())
			}
			before := processCPU(b)
			for i := 0; b.Loop(); i++ {
				name := fmt.Sprint("new.", i)
				_, err := admin.CreateTopic(b.Context(), 1, 1, nil, name)
				check(err)
				_, err = admin.DeleteTopic(b.Context(), name)
				check(err)
			}
			b.ReportMetric(float64((processCPU(b)-before).Microseconds())/float64(b.N), "cpu-µs/op")
		})
	}
}
