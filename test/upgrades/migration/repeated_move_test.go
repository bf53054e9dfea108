//go:build interop

package migration

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestASecondMoveRejectsTheFilesOfTheFirst(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	m := s.machines[0]
	const importLine = "barnabas zookeeper import --chroot / --dir data/barnabas.keeper --from "

	var ledger []string
	write := func() {
		s.Produce("orders", "k=v")
		ledger = append(ledger, fmt.Sprintf("%d:k=v", len(ledger)))
	}
	startOn := func(dir string) {
		s.use(s.serve(filepath.Join(m.home, dir), "127.0.0.1:"+real.FreePort(t)), "")
		s.await(m, s.lines(backPage, "barnabas zookeeper-shell")[0], "[]")
		s.start(m)
	}
	stop := func() {
		s.checkBeforehand()
		s.stop(m)
		s.zk.Stop()
	}
	moveFrom := func(dir string) {
		s.run(m, importLine+dir)
		s.follow(m, quorumPage, "mv server.properties")
		s.follow(m, quorumPage, "mv quorum.properties")
		s.start(m)
	}

	s.use(s.serve(filepath.Join(m.home, "former"), "127.0.0.1:"+real.FreePort(t)), "")
	s.start(m)
	s.CreateTopic("orders", 1, "retention.ms=3600000")
	write()
	stop()
	s.run(m, "cp -r former zk-data")
	moveFrom("zk-data")
	write()

	s.stop(m)
	s.follow(m, backPage, "barnabas zookeeper export")
	s.follow(m, quorumPage, "mv data/barnabas.keeper")
	startOn("exported")
	s.Run("configs alter --topic orders --add-config retention.ms=-1")
	configs := s.Await("configs describe --topic orders", "retention.ms=-1")
	write()
	stop()

	s.fails(m, importLine+"zk-data", "older than the cluster's last move")
	s.run(m, "cp -r exported zk-data")
	s.fails(m, importLine+"zk-data", "holds a second store")

	moveFrom("exported")
	write()
	fixture.Equal(t, s.Read("orders", 0), ledger...)
	fixture.Equal(t, []string{s.Run("configs describe --topic orders")}, configs)
}

//tier:release runs a cluster to check a report
func TestTheCheckBeforeAMoveNamesEachMistake(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	m := s.machines[0]
	s.use(real.StartKeeper(t), "")
	s.configure("log.retention.hours=720", "log.flush.visible.topics=orders")
	s.start(m)

	const check = "barnabas check-config quorum.properties --replaces server.properties"
	right := s.quorumSettings(m)
	mistyped := func(key, from, to string) string { return key + "=" + strings.Replace(right[key], from, to, 1) }
	s.write(m, "quorum.properties", right)
	approval := s.run(m, check)
	t.Log(approval)

	warnings := [][2]string{
		{"log.retention.hours=1", "log.retention.hours changes from 720 to 1"},
		{"log.retention.bytes=1000", "log.retention.bytes changes from -1 to 1000"},
		{"log.retention.ms=1000", "log.retention.ms changes from none to 1000"},
		{"log.flush.visible.topics", "log.flush.visible.topics changes from orders to .*"},
		{"super.users=User:node", "User:admin is missing"},
		{mistyped("listener.name.client.plain.sasl.jaas.config", "secret", "hunter2"), "sasl.jaas.config differs"},
	}
	for _, w := range warnings {
		s.write(m, "quorum.properties", right.with(w[0]))
		output := s.run(m, check)
		fixture.Contains(t, output, w[1])
		fixture.Lacks(t, output, "hunter2")
		fixture.Lacks(t, approval, w[1])
	}

	rejections := [][2]string{
		{mistyped("listener.name.controller.plain.sasl.jaas.config", "SECRET", "hunter2"), "rejects this node's own password"},
		{mistyped("controller.quorum.voters", "127.0.0.1", "127.0.0.2"), "but this node listens on"},
	}
	for _, r := range rejections {
		s.write(m, "quorum.properties", right.with(r[0]))
		fixture.Lacks(t, s.fails(m, check, r[1]), "hunter2")
	}
}
