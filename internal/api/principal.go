package api

import "barnabas/internal/security"

// Principal returns the client's identity as "User:name": from SASL, else from
// its TLS certificate, else anonymous. Any goroutine may call it.
func (c *Conn) Principal() string {
	switch {
	case c.SASL != nil:
		return c.SASL.Principal()
	case c.CertificatePrincipal != "":
		return c.CertificatePrincipal
	}
	return security.Anonymous
}
