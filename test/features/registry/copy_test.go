//go:build interop

package registry

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// hosted puts a login, a rate limit and short lists in front of a registry, and lets nothing but reads pass.
func hosted(t *testing.T, registry string) string {
	target, err := url.Parse(registry)
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch user, password, _ := r.BasicAuth(); {
		case user != "key" || password != "secret":
			w.WriteHeader(http.StatusUnauthorized)
		case r.Method != http.MethodGet:
			t.Errorf("the source received %s %s, want only GET requests", r.Method, r.URL)
		case requests.Add(1)%20 == 0:
			w.WriteHeader(http.StatusTooManyRequests)
		case r.URL.Path == "/subjects":
			r.URL.RawQuery += "&limit=2"
			proxy.ServeHTTP(w, r)
		default:
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestCopyCanBeRepeatedUntilTheCutover(t *testing.T) {
	t.Parallel()
	_, source := start(t)
	c, target := start(t)
	user := fixture.UserOf(t, c.Addrs()[0])
	source.run(`
		POST /subjects/a%2Fmoney/versions {"schema":<cents>} => {"id":1}
		POST /subjects/orders-value/versions {"schema":«["R"]»,"references":[{"name":"R","subject":"a/money","version":1}]} => {"id":2}
		POST /subjects/old/versions {"schema":<old>} => {"id":3}
		DELETE /subjects/old => [1]
		POST /subjects/:.eu:p/versions {"schemaType":"JSON","schema":"{}"} => {"id":1}
		PUT /config {"compatibility":"FULL"} => {}
		PUT /config/orders-value {"compatibility":"NONE"} => {}
		PUT /mode/a%2Fmoney {"mode":"READONLY"} => {}`)
	address := hosted(t, source.url)
	user.Fails("schemas copy --from "+address, "requires a valid login")
	user.Fails("schemas copy --from "+target.url, "nothing to copy")
	copyAll := "schemas copy --from " + address + " --from-config " + fixture.PropertiesFile(t, "basic.auth.user.info=key:secret")

	target.run(`POST /subjects/users-value/versions {"schema":<age>} => {"id":1}`)
	user.Fails(copyAll, "id 1 is version 1 of subject a/money at the source", "users-value")
	target.run(`
		GET /subjects?deleted=true => ["users-value"]
		DELETE /subjects/users-value => [1]
		DELETE /subjects/users-value?permanent=true => [1]`)
	fixture.Contains(t, user.Run(copyAll+" --dry-run"), "would add 4 versions")
	target.run(`GET /subjects?deleted=true => []`)

	fixture.Contains(t, user.Run(copyAll), "Added 4 versions")
	target.run(`
		GET /subjects => ["a/money","orders-value",":.eu:p"]
		GET /schemas/ids/2 => {"references":[{"subject":"a/money","version":1}]}
		GET /subjects/old/versions/1?deleted=true => {"id":3,"deleted":true}
		GET /config => {"compatibilityLevel":"FULL"}
		GET /config/orders-value => {"compatibilityLevel":"NONE"}
		GET /mode/a%2Fmoney => {"mode":"READONLY"}
		POST /subjects/a%2Fmoney/versions {"schema":<cents>} => {"id":1}
		POST /subjects/new/versions {"schema":<new>} => !42205 --cutover`)
	inURL := "schemas copy --from " + strings.Replace(address, "//", "//key:secret@", 1)
	again := user.Run(inURL)
	fixture.Contains(t, again, "Added 0 versions, updated the soft deletion of 0, and changed 0 settings")
	fixture.Lacks(t, again, "secret")

	source.run(`
		DELETE /subjects/orders-value => [1]
		POST /subjects/late/versions {"schema":<late>} => {"id":4}
		POST /subjects/gone/versions {"schema":<gone>} => {"id":5}
		DELETE /subjects/gone => [1]
		DELETE /subjects/gone?permanent=true => [1]
		PUT /mode {"mode":"READONLY"} => {}`)
	user.Run(copyAll + " --cutover")
	target.run(`
		GET /subjects => ["a/money","late",":.eu:p"]
		GET /config/orders-value => !40408
		POST /subjects/new/versions {"schema":<new>} => {"id":6}`)
	fixture.Contains(t, user.Run("schemas copy --cutover"), "No copy awaits its cutover")
	fixture.Contains(t, user.Run(copyAll), "was taking new ones, which a copy suspends")
	fixture.Contains(t, user.Run("schemas copy --cutover"), "skip 100,000")
}

func TestCopyBringsImportsThatItsLoginMayNotList(t *testing.T) {
	t.Parallel()
	_, source := start(t)
	c, target := start(t)
	user := fixture.UserOf(t, c.Addrs()[0])
	source.run(`
		POST /subjects/money/versions {"schema":<cents>} => {"id":1}
		POST /subjects/any/versions {"schema":«["R"]»,"references":[{"name":"R","subject":"money","version":1}]} => {"id":2}
		POST /subjects/orders-value/versions {"schema":«["null","R"]»,"references":[{"name":"A","subject":"any","version":1}]} => {"id":3}`)
	address, err := url.Parse(source.url)
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(address)
	var readable atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/subjects" {
			r.URL.RawQuery = "subjectPrefix=orders"
		}
		if strings.HasPrefix(r.URL.Path, "/subjects/money") && !readable.Load() {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	defer server.Close()

	cutOver := "schemas copy --cutover --from " + server.URL
	user.Fails(cutOver, "nothing was copied", "imports version 1 of money", "403")
	readable.Store(true)
	fixture.Contains(t, user.Run(cutOver), "Added 3 versions")
	target.run(`GET /subjects/money/versions/1 => {"id":1}`)

	fixture.Lacks(t, user.Fails("schemas copy --from http://127.0.0.1:"+real.FreePort(t), "--from"), "--bootstrap-server")
}

// frozen responds as Confluent's registry does under READONLY_OVERRIDE. It lists one version at a time,
// has a rule that encrypts, and fails once.
func frozen(t *testing.T, registry string, ignoresOffset bool) string {
	target, err := url.Parse(registry)
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case requests.Add(1) == 3:
			w.WriteHeader(http.StatusInternalServerError)
		case strings.HasPrefix(r.URL.Path, "/mode"):
			fmt.Fprint(w, `{"mode":"READONLY_OVERRIDE"}`)
		case r.URL.Path == "/subjects/cards/versions/1":
			fmt.Fprint(w, `{"version":1,"id":3,"schema":"\"string\"","ruleSet":{"domainRules":[{"name":"pii","type":"ENCRYPT"}]}}`)
		case strings.HasSuffix(r.URL.Path, "/versions"):
			if ignoresOffset {
				r.URL.RawQuery = ""
			}
			r.URL.RawQuery += "&limit=1"
			proxy.ServeHTTP(w, r)
		default:
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

//tier:release runs a cluster for a rarer case of a command
func TestCopyOfAFrozenRegistryIsWholeAndWritable(t *testing.T) {
	t.Parallel()
	_, source := start(t)
	c, target := start(t)
	user := fixture.UserOf(t, c.Addrs()[0])
	source.run(`
		PUT /config {"compatibility":"NONE"} => {}
		POST /subjects/orders/versions {"schema":<a>} => {"id":1}
		POST /subjects/orders/versions {"schema":<b>} => {"id":2}
		POST /subjects/cards/versions {"schema":<c>} => {"id":3}`)
	target.run(`PUT /mode/cards {"mode":"READONLY"} => {}`)
	const cutOver = "schemas copy --cutover --from "
	user.Fails(cutOver+frozen(t, source.url, true), "nothing was copied", "lacks the latest version, 2")
	fixture.Contains(t, user.Run(cutOver+frozen(t, source.url, false)), "ENCRYPT rules of cards are not copied", "modes are not copied")
	target.run(`
		GET /subjects/orders/versions => [1,2]
		GET /mode/cards => {"mode":"READONLY"}
		POST /subjects/orders/versions {"schema":<d>} => {"id":4}`)
}
