package oauth

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// loopbackHosts bypass a proxy unless http.nonProxyHosts is set and empty.
const loopbackHosts = "localhost|127.*|[::1]|0.0.0.0|[::0]"

// JavaProxy selects proxies by Java's system properties, which lookup returns. For a
// scheme without one, the variables HTTP_PROXY, HTTPS_PROXY and NO_PROXY apply.
func JavaProxy(lookup func(name string) (string, bool)) (func(*http.Request) (*url.URL, error), error) {
	proxies := map[string]*url.URL{}
	for _, p := range []struct{ scheme, prefix, protocol, port string }{ // in order of precedence
		{"http", "http.proxy", "http", "80"}, {"http", "proxy", "http", "80"}, {"http", "socksProxy", "socks5", "1080"},
		{"https", "https.proxy", "http", "443"}, {"https", "proxy", "http", "443"}, {"https", "socksProxy", "socks5", "1080"},
	} {
		host, _ := lookup(p.prefix + "Host")
		if host == "" || proxies[p.scheme] != nil {
			continue
		}
		if strings.Contains(host, "/") {
			return nil, fmt.Errorf("-D%sHost: expected a host name, not a URL", p.prefix)
		}
		port, _ := lookup(p.prefix + "Port")
		if _, err := strconv.ParseUint(cmp.Or(port, p.port), 10, 16); err != nil {
			return nil, fmt.Errorf("-D%sPort=%s: expected a port number", p.prefix, port)
		}
		proxies[p.scheme] = &url.URL{Scheme: p.protocol, Host: net.JoinHostPort(strings.Trim(host, "[]"), cmp.Or(port, p.port))}
	}

	direct, set := lookup("http.nonProxyHosts")
	if direct != "" || !set {
		direct += "|" + loopbackHosts
	}

	return func(r *http.Request) (*url.URL, error) {
		if proxies[r.URL.Scheme] == nil {
			return http.ProxyFromEnvironment(r)
		}
		for pattern := range strings.SplitSeq(strings.ToLower(direct), "|") {
			if matchesHost(strings.Trim(pattern, " []"), strings.ToLower(r.URL.Hostname())) {
				return nil, nil
			}
		}
		return proxies[r.URL.Scheme], nil
	}, nil
}

// matchesHost matches a pattern that may start or end with *.
func matchesHost(pattern, host string) bool {
	pattern, anyStart := strings.CutPrefix(pattern, "*")
	pattern, anyEnd := strings.CutSuffix(pattern, "*")
	return host == pattern || anyStart && strings.HasSuffix(host, pattern) || anyEnd && strings.HasPrefix(host, pattern) ||
		anyStart && anyEnd && strings.Contains(host, pattern)
}
