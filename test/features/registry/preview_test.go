//go:build interop

package registry

import (
	"testing"

	"barnabas/test/support/fixture"
)

func TestADryRunDeletesNoSchema(t *testing.T) {
	t.Parallel()
	c, registry := start(t)
	user := fixture.UserOf(t, c.Addrs()[0])
	registry.run(`
		POST /subjects/money/versions {"schema":<cents>} => {"id":1}
		POST /subjects/orders/versions {"schema":«["R"]»,"references":[{"name":"R","subject":"money","version":1}]} => {"id":2}
		POST /subjects/old/versions {"schema":<old>} => {"id":3}
		DELETE /subjects/old => [1]`)
	const preview = "schemas delete --dry-run --subject "
	fixture.Contains(t, user.Run(preview+"orders"), "would soft-delete versions [1] of subject orders")
	fixture.Contains(t, user.Run(preview+"old --permanent --schema-version latest --output json"), "wouldDelete")
	user.Fails(preview+"orders --permanent", "soft-deleted first")
	user.Fails(preview+"orders --schema-version 2", "no version 2")
	user.Fails(preview+"money", "orders imports it")
	fixture.Contains(t, user.Run("schemas accept-loss --dry-run"), "Dry run")
	registry.run(`
		GET /subjects => ["money","orders"]
		GET /subjects/old/versions?deleted=true => [1]`)
}
