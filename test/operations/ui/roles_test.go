//go:build interop

package ui

import (
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

// teamsOfRoles gives the team shop the names that browser/change-table.js uses.
const teamsOfRoles = `
teams:
  - name: shop
    prefixes: [readable., b]
    contact: shop-oncall@example.com
    limits: {max.retention.ms: 30d}
    quotas: {producerByteRate: 10MiB, consumerByteRate: 20MiB}
    applications: [User:applications]
    deployers: [User:deployers]
    readers: [User:readers]
  - name: other
    applications: [User:other]
`

func TestEachRoleOfATeamMakesItsChangesAndIsToldWhatTheOthersNeed(t *testing.T) {
	t.Parallel()
	roles := "deployers" // who make the most changes
	if load.EveryVariant() {
		roles = "applications deployers readers"
	}

	sasl, registry := "127.0.0.1:"+real.FreePort(t), "127.0.0.1:"+real.FreePort(t)
	users := strings.TrimSuffix(plainUsers, ";") + ` user_applications="secret" user_deployers="secret" user_readers="secret" user_other="secret";`
	broker := real.Barnabas(t, 1, brokerProperties(1, withLogins(sasl, users, "schema.registry.listen="+registry, "balance.disk.limit.percent=100")...)...)
	fixture.UserOf(t, broker.Addr).Run("apply " + writeFile(t, teamsOfRoles))

	login := fixture.PropertiesFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN")
	ui := startUI(t, sasl, "--login", "--allow-writes", "--command-config", login)
	t.Log(browse(t, "roles.js", "UI="+urlOf(ui), "ROLES="+roles, "BARNABAS="+real.Binary(t), "BOOTSTRAP="+broker.Addr,
		"REGISTRY=http://admin:secret@"+registry))
}
