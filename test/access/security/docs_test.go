//go:build interop

package security

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"
)

func TestTheGuideSecuresABroker(t *testing.T) {
	real.Kcat(t)
	dir, port := t.TempDir(), real.FreePort(t)
	page := func(name string) string {
		return strings.ReplaceAll(string(must(os.ReadFile("../../../"+name))), "9093", port)
	}
	blocks := regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(page("docs/operate/security/without-init.md"), 4)
	shell := func(script string) *exec.Cmd {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "PATH="+filepath.Dir(real.Binary(t))+":"+os.Getenv("PATH"))
		return cmd
	}
	real.Run(t, time.Minute, shell(blocks[0][1]))
	must(0, os.WriteFile(filepath.Join(dir, "server.properties"), []byte(blocks[1][1]), 0o600))
	must(0, os.WriteFile(filepath.Join(dir, "admin.properties"), []byte(blocks[2][1]), 0o600))
	broker := real.Start(t, "barnabas", shell("exec barnabas start server.properties"))
	broker.UntilRunning(time.Minute, "starts", func() bool { return strings.Contains(broker.Output(), "is ready") })
	real.Run(t, 2*time.Minute, shell(blocks[3][1]))
	got := real.Run(t, time.Minute, shell("barnabas get-offsets --topic orders --command-config admin.properties --bootstrap-server localhost:"+port))
	if got != "orders:0:1\n" {
		t.Errorf("end offsets = %q, want orders:0:1", got)
	}
	renew := regexp.MustCompile("(?s)## Renew.*?```sh\n(.*?)```").FindStringSubmatch(page("docs/operate/security/tls.md"))[1]
	real.Run(t, time.Minute, shell("mv cert.pem old.pem\n"+blocks[0][1]+"cp cert.pem new.pem; cat old.pem >>cert.pem\n"+renew))
	broker.UntilRunning(time.Minute, "serves the new certificate", func() bool {
		return shell("openssl s_client -verify_return_error -CAfile new.pem -connect localhost:"+port).Run() == nil
	})
}
