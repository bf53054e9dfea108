//go:build interop

package compat

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAfterACleanShutdownThePreviousReleaseAndKafkaServeEveryRecord(t *testing.T) {
	t.Parallel()
	const topic, partitions = "orders", 8
	c := fixture.Single(t, small...)
	node := c.Node(1)
	c.CreateTopic(topic, partitions)

	// Each request has all partitions, so that their fsyncs wait together.
	var written []string
	writeAndStop := func() {
		producer := c.Client()
		for range 20 {
			var records []*kgo.Record
			for p := range int32(partitions) {
				records = append(records, &kgo.Record{Topic: topic, Partition: p, Key: []byte("k"), Value: fmt.Append(nil, len(written))})
			}
			c.SendRecords(producer, records...)
			written = append(written, fmt.Sprintf("%d:k=%[1]d", len(written)))
		}
		c.Commit("billing", topic, 0, int64(len(written)))
		if status := node.Stop(); status != 0 {
			t.Fatalf("exit status = %d, want 0", status)
		}
	}
	verify := func(u fixture.User) {
		for p := range int32(partitions) {
			fixture.Equal(t, u.Read(topic, p), written...)
		}
		u.AwaitCommitted("billing", topic, int64(len(written)))
	}

	writeAndStop()
	_, node.Binary = real.ReleaseAt(t, real.PreviousRelease)
	c.Start(node)
	verify(c.User)
	fixture.Contains(t, c.Run("acknowledge-loss --all-topics"), "nothing to acknowledge")
	fixture.Lacks(t, node.Output(), "recovering logs")

	c.Roll("")
	writeAndStop()
	keeper := real.StartKeeperAt(t, "127.0.0.1", real.FreePort(t), func(cmd *exec.Cmd) *exec.Cmd {
		cmd.Args = append(cmd.Args, "--dir", filepath.Join(node.Home(), "keeper"))
		return cmd
	})
	kafka := real.Kafka(t, "3.9.1", 1, keeper.Addr, "log.dirs="+node.Dir, "inter.broker.protocol.version=3.9", "offsets.topic.num.partitions=3")
	verify(c.At(kafka.Addr))
}

//tier:release needs release 0.12.0
func TestFsyncOptionsOfInitApplyToTheDirectoriesOfRelease012(t *testing.T) {
	t.Parallel()
	_, released := real.ReleaseAt(t, real.Release0_12)
	for _, option := range []string{"", "--fsync"} {
		out := filepath.Join(t.TempDir(), "cluster")
		for _, step := range []struct{ binary, line, want string }{
			{released, "--nodes a,b,c " + option, ".*"},
			{real.Binary(t), "--nodes a,b,c,d", ".*"},
			{real.Binary(t), "--no-fsync", "none"},
			{released, "--nodes a,b,c,d,e", "none"},
			{real.Binary(t), "--nodes a,b,c,d,e,f", "none"},
			{real.Binary(t), "--fsync", ".*"},
		} {
			args := append([]string{"init", "--out", out}, strings.Fields(step.line)...)
			fixture.Lacks(t, real.Run(t, time.Minute, exec.Command(step.binary, args...)), "yourself")

			files, err := filepath.Glob(filepath.Join(out, "node-*", "server.properties"))
			if err != nil || len(files) < 3 {
				t.Fatalf("properties files = %v, error = %v; want at least three", files, err)
			}
			for _, file := range files {
				settings, _, err := config.Load(file, nil)
				must(t, err)
				if got := settings.String("log.flush.visible.topics"); got != step.want {
					t.Errorf("created with %q, after %s: %s fsyncs %q, want %q", option, step.line, file, got, step.want)
				}
			}
		}
	}
}
