//go:build interop

package chart

import (
	"os/exec"
	"testing"

	"barnabas/internal/restproxy"
	"barnabas/test/support/real"
)

func TestAPodsRESTProxyTakesTheToken(t *testing.T) {
	t.Parallel()
	r := render(t, "--set", variants["rest"]+",replicas=1")
	m := newMachine(t, r)
	m.apply(r)
	m.run("topics --create --topic=orders" + asAdmin)

	curl := exec.Command("curl", "--silent", "--noproxy", "*", "--retry", "10", "--retry-connrefused", "--data", "order",
		"--cacert", m.dir+"/0/etc/barnabas/tls/ca.crt", "--user", "any:"+m.secrets["rest"]["token"],
		"https://"+m.address("0", "8082")+"/topics/orders/raw")
	contains(t, real.Run(t, timeout, curl), `"offset":0`)
}

func TestASecurePodsRESTProxyRequiresLogins(t *testing.T) {
	t.Parallel()
	settings := podSettings(t, followRecipe(t, "").secret, "rest.login=true")
	warning, err := restproxy.CheckBroker(settings)
	if warning != "" || err != nil || !settings.Bool("rest.login") {
		t.Errorf("rest.login = %v with the warning %q and the error %v, want true with neither", settings.Bool("rest.login"), warning, err)
	}
}
