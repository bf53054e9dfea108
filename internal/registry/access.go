package registry

import (
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"barnabas/internal/cluster/authorizer"
	"barnabas/internal/config"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/security"
	"barnabas/internal/security/acl"
	"barnabas/internal/sys/httpserver"
	"barnabas/internal/sys/pacing"
)

// checkOrigin keeps web pages out. The registry serves none, so every origin is another's.
func (r *Registry) checkOrigin(p *policy, request *http.Request) error {
	if httpserver.FromWebPage(request) {
		return catalog.Errorf(http.StatusForbidden, "Cross-origin request rejected")
	}

	// A page that rebinds its name has neither a password nor a certificate for that name.
	if p.login || request.TLS != nil {
		return nil
	}
	if host, ok := httpserver.HasPrivateHost(request, r.knownHosts(p.config)); !ok {
		return catalog.Errorf(http.StatusForbidden, "The host name %.255s is not in schema.registry.allowed.hosts", host)
	}
	return nil
}

// knownHosts returns the names that the configuration has for this broker.
func (r *Registry) knownHosts(c *config.Broker) []string {
	bound, _, _ := net.SplitHostPort(c.String("schema.registry.listen"))
	known := slices.Concat(c.List("schema.registry.allowed.hosts"), []string{bound})
	for _, l := range r.o.Advertised() {
		known = append(known, l.Host)
	}
	return known
}

var errNoCredentials = errors.New("no credentials")

// authenticate returns the principal of a request.
func (r *Registry) authenticate(p *policy, request *http.Request) (string, error) {
	l := r.o.Security.Listener(p.listener)
	if p.err != nil || l == nil || (p.tls && request.TLS == nil) {
		return "", catalog.Errorf(http.StatusServiceUnavailable, "The registry's security settings are changing or invalid")
	}
	principal, err := r.principal(l, request)
	switch {
	case err == nil:
		return principal, nil
	case errors.Is(err, errNoCredentials) && !p.login:
		return security.Anonymous, nil
	case errors.Is(err, errNoCredentials): // some clients send theirs only when challenged
		return "", catalog.Errorf(http.StatusUnauthorized, "Unauthorized: send the password or the token of a user of listener %s", p.listener)
	}
	r.store.warn("schema registry authentication failed", "remote", request.RemoteAddr, "err", err)
	pacing.Sleep(request.Context(), p.config.Duration("connection.failed.authentication.delay.ms"))
	return "", catalog.Errorf(http.StatusUnauthorized, "Unauthorized: invalid credentials")
}

func (r *Registry) principal(l *security.Listener, request *http.Request) (string, error) {
	switch l.Protocol() {
	case config.SSL:
		if request.TLS != nil && len(request.TLS.PeerCertificates) > 0 {
			return l.CertificatePrincipal(*request.TLS)
		}
	case config.SASLPlaintext, config.SASLSSL:
		if user, password, ok := request.BasicAuth(); ok {
			return l.PasswordPrincipal(user, password, r.logins)
		}
		if scheme, token, _ := strings.Cut(request.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
			return l.TokenPrincipal(strings.TrimSpace(token), time.Now())
		}
	}
	return "", errNoCredentials
}

// access applies the broker's ACLs to one request.
type access struct {
	authorizer *authorizer.Authorizer
	policy     *acl.Policy
	subject    acl.Subject
	denial     *authorizer.Denial // of the last decision that failed
}

func newAccess(a *authorizer.Authorizer, principal string, request *http.Request) *access {
	remote, _ := netip.ParseAddrPort(request.RemoteAddr)
	return &access{authorizer: a, policy: a.Policy(), subject: acl.Subject{Principal: principal, Host: remote.Addr().Unmap().String()}}
}

func resourceOf(topic string) (acl.ResourceType, string) {
	if topic == "" {
		return acl.Cluster, acl.ClusterName
	}
	return acl.Topic, topic
}

// Allows implements catalog.Access. Whoever may see some topic may read the global settings.
func (a *access) Allows(op acl.Operation, topic string) bool {
	resource, name := resourceOf(topic)
	permitted := a.policy.Permitted(a.subject, resource, name)
	if permitted.Has(op) || op != acl.Describe || topic != "" {
		return permitted.Has(op)
	}
	onSomeTopic := func(op acl.Operation) bool { return a.policy.PermitsAny(a.subject, op, acl.Topic) }
	return permitted.Has(acl.DescribeConfigs) || slices.ContainsFunc([]acl.Operation{acl.Describe, acl.Read, acl.Write}, onSomeTopic)
}

// Denied implements catalog.Access.
func (a *access) Denied(op acl.Operation, topic string) {
	resource, name := resourceOf(topic)
	a.denial = &authorizer.Denial{Subject: a.subject, Operation: op, Resource: resource, Name: name, API: "schema registry"}
}

// report logs one denial for a request, however often it was decided.
func (a *access) report(result error) {
	if a.denial != nil && hasCode(result, catalog.Forbidden) {
		a.authorizer.Denied(*a.denial, time.Now())
	}
}
