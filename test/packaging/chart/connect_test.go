//go:build interop

package chart

import (
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/test/support/openid"
	"barnabas/test/support/real"
)

func TestTheUIGetsConnectsURLsAndKeepsItsPassword(t *testing.T) {
	t.Parallel()
	const password = "password-for-connect"
	provider := openid.StartTLS(t)
	values := "security.secret=init,replicas=1,ui.login=true,ui.connect.urls[0]=workers=https://127.0.0.1:1,ui.connect.secret=connect"
	signOn := ",ui.connect.caSecret=ca,ui.signOn.caSecret=ca,ui.signOn.clientId=barnabas,ui.signOn.secret=sign-on," +
		"ui.signOn.issuer=" + provider.URL + ",ui.signOn.jwksUrl=" + provider.URL + "/keys"

	m := newMachine(t, release{})
	m.secrets["init"] = initFiles(t)
	m.secrets["connect"] = map[string]string{"user-info": "ui:" + password}
	m.secrets["sign-on"] = map[string]string{"client-secret": openid.ClientSecret}
	m.secrets["ca"] = map[string]string{"ca.crt": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw}))}

	settings := podSettings(t, m.secrets["init"], "ui.login=true,ui.connect.urls={a=http://a:1,b=http://b:1}")
	contains(t, fmt.Sprint(settings.List("ui.connect.urls")), "[a=http://a:1 b=http://b:1]")

	m.sync(render(t, "--set", values+signOn), nil)

	archive := filepath.Join(t.TempDir(), "bundle.tar.gz")
	m.run("debug-bundle --profile-seconds=0 --file=" + archive + asAdmin)
	for place, text := range map[string]string{
		"the manifest":     fmt.Sprint(m.release),
		"the log":          m.pods[0].Output(),
		"DescribeConfigs":  m.run("configs describe --broker=0 --all" + asAdmin),
		"the debug bundle": real.Run(t, timeout, exec.Command("tar", "-xzOf", archive)),
	} {
		if strings.Contains(text, password) {
			t.Errorf("%s has Connect's password, want it only in its Secret", place)
		}
	}

	// That the UI rejects a wrong Secret shows that it reads it.
	m.pods[0].Stop()
	m.secrets["connect"]["user-info"] = password
	m.release = render(t, "--set", values)
	must(t, os.RemoveAll(filepath.Join(m.dir, "0", "etc")))
	m.start(0)
	m.pods[0].Wait(timeout)
	contains(t, m.pods[0].Output(), "connect.basic.auth.user.info is not USER:PASSWORD")
}
