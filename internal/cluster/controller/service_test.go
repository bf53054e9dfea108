package controller

import (
	"errors"
	"fmt"
	"net"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

func TestEachOfManyCreationsHasItsOwnResult(t *testing.T) {
	for name, wrap := range map[string]func(net.Conn) net.Conn{
		"a stable connection": plain,
		"lost responses":      func(nc net.Conn) net.Conn { return &brief{nc, 16 << 10} },
	} {
		t.Run(name, func(t *testing.T) {
			zk := clientOver(t, wrap)
			existing, leftover, huge := "existing", "leftover", "huge"
			if err := zk.EnsurePaths(t.Context(), znode.TopicPath(existing), znode.TopicConfig(leftover).Path()); err != nil {
				t.Fatal(err)
			}

			names := []string{existing, leftover, huge}
			for i := range createWindow {
				names = append(names, fmt.Sprint("topic-", i))
			}
			topics := make([]NewTopic, len(names))
			for i, name := range names {
				topics[i] = NewTopic{Name: name, ID: wire.NewUUID(), Config: map[string]string{"key": name}, Assignment: [][]int32{{1}}}
			}
			topics[2].Config["key"] = string(make([]byte, zookeeper.DefaultMaxRequest))

			c := &Controller{opts: Options{ZooKeeper: zk}}
			errs := c.createNodes(t.Context(), topics)

			for i, name := range names {
				want := map[string]error{existing: wire.TopicAlreadyExists, huge: zookeeper.ErrRequestTooLarge}[name]
				if !errors.Is(errs[i], want) {
					t.Fatalf("%s: error = %v, want %v", name, errs[i], want)
				}

				reads, err := zk.GetMany(t.Context(), []string{znode.TopicConfig(name).Path()}, false)
				if err != nil {
					t.Fatal(err)
				}
				if props, _ := znode.DecodeConfig(reads[0].Data); (props["key"] == name) != (want == nil) {
					t.Errorf("%s: stored config = %v after the error %v", name, props, errs[i])
				}
			}
		})
	}
}
