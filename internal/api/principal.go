package api

import (
	"barnabas/internal/security"
	"barnabas/internal/security/acl"
)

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

// Groups returns those of the client's latest login. Any goroutine may call it.
func (c *Conn) Groups() *acl.Groups { return c.user().Groups }

// user is Principal with what the client's latest OAuth token says about it.
func (c *Conn) user() security.User {
	if c.SASL != nil {
		return c.SASL.User()
	}
	return security.User{Principal: c.Principal()}
}
