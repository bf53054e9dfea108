package provision

import (
	"fmt"
	"strings"
	"testing"
)

func TestANewNodeGetsTheEditsThatAllOthersShare(t *testing.T) {
	const wait = "majority.leader.election.wait.ms=600000"
	s := newSite(t, "--nodes a,b,c --fsync")
	for id, own := range map[int]string{1: "num.io.threads=2", 2: "", 3: "super.users=User:hidden"} {
		name := fmt.Sprintf("node-%d/server.properties", id)
		edited := strings.NewReplacer("log.dirs=data", "log.dirs=/disk", wait, "").Replace(s.files()[name])
		s.write(name, edited+"backup.encryption.secret = hid\\\n  den\nsasl.enabled.mechanisms=PLAIN\nbroker.rack=r\n"+own)
	}
	for id, nodes := range []string{"a,b,c,d", "a,b,c,d,e"} {
		out := s.run("--nodes " + nodes)
		name := fmt.Sprintf("node-%d/server.properties", id+4)
		s.has(name, "backup.encryption.secret=hidden", "sasl.enabled.mechanisms=PLAIN", "log.dirs=/disk", "#"+wait, fsyncKey+"=.*")
		for _, unwanted := range []string{"broker.rack", "num.io.threads", "User:hidden", "log.dirs=data"} {
			if strings.Contains(s.files()[name], unwanted) {
				t.Errorf("%s contains %q, want it left out", name, unwanted)
			}
		}
		for _, want := range []string{":\n  backup.encryption.secret\n", ":\n  broker.rack\n  num.io.threads\n  super.users\n"} {
			if !strings.Contains(out, want) || strings.Contains(out, "hidden") {
				t.Errorf("the output must have %q, and no value:\n%s", want, out)
			}
		}
	}
}

func TestANewNodeGetsASecretAsTheOtherBrokersReadIt(t *testing.T) {
	s := newSite(t, "--nodes a")
	s.write("node-1/server.properties", s.files()["node-1/server.properties"]+"backup.encryption.secret=voilà\n")
	s.run("--nodes a,b,c")
	s.has("node-3/server.properties", `backup.encryption.secret=voil\u00C3\u00A0`)
}

func TestASingleNodeKeepsWhatDescribesItsMachine(t *testing.T) {
	s := newSite(t, "--nodes a")
	const edits = "log.dirs=/disk\nhttp.listen=:9000\nsasl.jaas.config=kafka/a@REALM\nlog.cleanup.policy=compact\n"
	s.write("node-1/server.properties", s.files()["node-1/server.properties"]+edits)
	if out := s.run("--nodes a,b,c"); !strings.Contains(out, ":\n  http.listen\n  log.dirs\n  sasl.jaas.config\n") {
		t.Errorf("what was left out is not named:\n%s", out)
	}
	s.has("node-3/server.properties", "log.cleanup.policy=compact", "log.dirs=data", "default.replication.factor=3")
}

func TestNewPropertiesComeWithAReminderOfEditsOnTheMachines(t *testing.T) {
	for line, want := range map[string]bool{
		"--nodes a,b,c,d":               true,
		"--nodes a,b,c,d --output json": true,
		"--replace c=d":                 true,
		"--fsync":                       true,
		"--renew":                       false,
	} {
		out := newSite(t, "--nodes a,b,c").run(line)
		if strings.Contains(out, "edited on the machines") != want || strings.Contains(out, "yourself") {
			t.Errorf(`%s: output = %q, want no "yourself", and a reminder of edits on the machines: %t`, line, out, want)
		}
	}
}

func TestOnlyANewClusterGetsTheNewerSettings(t *testing.T) {
	for line, field := range map[string]string{
		"log.roll.by.retention.enable=true": `"roll_by_retention"`,
		"auto.create.topics.enable=false":   `"explicit_topics"`,
	} {
		s := newSite(t, "--nodes a,b,c")
		s.run("--nodes a,b,c,d")
		s.has("node-1/server.properties", line)
		s.has("node-4/server.properties", line)

		// An earlier release that rewrites the state drops the field.
		s.write(stateFile, strings.Replace(s.files()[stateFile], field, `"other"`, 1))
		s.run("--nodes a,b,c,d,e")
		s.has("node-5/server.properties", line)

		// The files of an earlier release have neither the property nor its field.
		s = newSite(t, "--nodes a,b,c")
		for name, content := range s.files() {
			s.write(name, strings.NewReplacer(line, "", field, `"other"`).Replace(content))
		}
		s.run("--nodes a,b,c,d")
		key, _, _ := strings.Cut(line, "=")
		for name, content := range s.files() {
			if strings.Contains(content, key) {
				t.Errorf("%s of an existing cluster has %s", name, key)
			}
		}
	}
}
