//go:build interop && release

package quorum

import (
	"os"
	"path/filepath"
	"testing"

	"barnabas/test/support/real"
)

func TestApacheEnsembleIsTakenOverAndHandedBack(t *testing.T) {
	apache := real.StartEnsemble(t)
	var brokers []*node
	for id := 1; id <= 3; id++ {
		b := real.Barnabas(t, id, "zookeeper.connect="+apache.Connect())
		brokers = append(brokers, &node{Addr: b.Addr, Process: b.Process})
	}
	l := startLoad(t, brokers, 3)
	for _, z := range apache.Servers {
		z.Stop()
	}
	var ours []*real.Process
	for _, z := range apache.Servers {
		ours = append(ours, startServer(t, z.Config()))
	}
	createTopic(t, brokers, "on-barnabas", 1, 3)
	l.progress("on Barnabas")
	newest := filepath.Dir(apache.Servers[apache.Leader(t)].Config())
	for _, p := range ours {
		p.Stop()
	}
	export := filepath.Join(t.TempDir(), "export")
	run(t, "zookeeper export --dir "+newest+" --to "+export)
	for _, z := range apache.Servers {
		dir := filepath.Dir(z.Config())
		must(t, os.Remove(filepath.Join(dir, "version-2")))
		must(t, os.CopyFS(filepath.Join(dir, "version-2"), os.DirFS(filepath.Join(export, "version-2"))))
	}
	for _, z := range apache.Servers {
		z.Restart(t)
	}
	createTopic(t, brokers, "on-apache-again", 1, 3)
	l.progress("on Apache ZooKeeper again")
	l.verify()
	contains(t, run(t, "zookeeper-shell "+apache.Connect()+" ls /brokers/topics"), "on-barnabas", "on-apache-again")
}
