//go:build interop

package quorum

import tier "barnabas/test/support/load" // this package has a load of its own

var everyVariant, soak = tier.EveryVariant(), tier.Soak()
