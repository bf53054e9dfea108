//go:build interop && release

package api

import (
	"testing"

	"barnabas/test/support/real"
)

func TestAdminCallsAndToolsOnThreeNodes(t *testing.T) { administerQuorum(t, 3) }

func TestAdminCallsAndToolsOnKafka(t *testing.T) {
	controller, sasl := "127.0.0.1:"+real.FreePort(t), "127.0.0.1:"+real.FreePort(t)
	k := real.KRaft(t, append(administrationProperties("{addr}", controller, sasl), "controller.quorum.voters=1@"+controller)...)
	administer(t, "kafka", 1, k.Addr, sasl)
}
