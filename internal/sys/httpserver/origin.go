package httpserver

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"barnabas/internal/sys/loopback"
)

// SameOrigin is the Origin check of a server that has web pages of its own. It applies to reads
// too, unlike http.CrossOriginProtection: the timing of a filtered search would tell another site
// what a topic contains.
func SameOrigin(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" && site != "same-origin" && site != "none" {
		return false
	}

	// A reverse proxy may have ended TLS, so a plain connection allows both schemes.
	origin := r.Header.Get("Origin")
	return origin == "" || strings.EqualFold(origin, "https://"+r.Host) || r.TLS == nil && strings.EqualFold(origin, "http://"+r.Host)
}

// FromWebPage is the Origin check of a server without web pages, for which every origin is
// another's. An address that a person has typed into a browser comes from no page.
func FromWebPage(r *http.Request) bool {
	site := r.Header.Get("Sec-Fetch-Site")
	return r.Header.Get("Origin") != "" || site != "" && site != "none"
}

// hostname returns the name in a request's Host header, without port and brackets.
func hostname(r *http.Request) string { return (&url.URL{Host: r.Host}).Hostname() }

// HasListedHost is the Host check of a server for browsers. It stops DNS rebinding, which needs a
// name that another site controls. It accepts loopback, the given names, and with anyAddress
// every IP address.
func HasListedHost(r *http.Request, names []string, anyAddress bool) bool {
	host := hostname(r)
	listed := func(name string) bool { return host != "" && strings.EqualFold(name, host) }
	return loopback.IsHost(strings.ToLower(host)) || slices.ContainsFunc(names, listed) || anyAddress && net.ParseIP(host) != nil
}

// privateSuffixes are in no public DNS zone.
var privateSuffixes = []string{".localhost", ".local", ".internal", ".svc", ".home.arpa"}

// HasPrivateHost is the Host check of a server for programs, which reach it under many names. It
// stops DNS rebinding, by which a page could read without an Origin header. That needs a public
// name that the page's author controls. So it accepts IP addresses, names that cannot be public,
// and the given names, of which "*" stands for all. It also returns the name that it has judged.
func HasPrivateHost(r *http.Request, names []string) (host string, ok bool) {
	host = strings.ToLower(strings.TrimSuffix(hostname(r), "."))
	_, notIP := netip.ParseAddr(host)
	private := func(suffix string) bool { return strings.HasSuffix(host, suffix) }
	if notIP == nil || !strings.Contains(host, ".") || slices.ContainsFunc(privateSuffixes, private) {
		return host, true
	}
	return host, slices.ContainsFunc(names, func(name string) bool { return name == "*" || strings.EqualFold(name, host) })
}
