//go:build interop

package runbooks

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

const (
	signOnPage   = "docs/operate/security/single-sign-on.md"
	browserFiles = "../ui/browser"
	clientSecret = "a-secret-for-tests-only"

	browserPatience = 10 * time.Minute
)

// signOnProvider has alice and bob of signOnGroups, and the clients barnabas and other.
type signOnProvider struct {
	issuer       string
	tokenSeconds int
	hasCarol     bool
	removeAlice  func() // from her group
}

// signOnGroups gives carol more groups than fit into a header that HAProxy accepts.
func signOnGroups() map[string][]string {
	groups := map[string][]string{"alice": {"payments"}, "bob": {"support"}}
	for range 500 {
		groups["carol"] = append(groups["carol"], rand.Text())
	}
	return groups
}

func TestThePageOnSingleSignOn(t *testing.T) {
	followSignOn(t, 1, startNodeProvider)
}

//tier:release Keycloak takes 30 CPU seconds to start, and CI runs the same steps with another provider
func TestThePageOnSingleSignOnWithKeycloakAndThreeNodes(t *testing.T) {
	followSignOn(t, 3, startKeycloak)
}

func followSignOn(t *testing.T, nodes int, startProvider func(t *testing.T, ui string) signOnProvider) {
	r := newReader(t, nodes)
	balancer := "127.0.0.1:" + real.FreePort(t)
	ui := "https://" + balancer + "/"
	provider := startProvider(t, ui)

	r.CreateTopic("payments.cards", 1)
	r.shell(`echo '"string"' > text.avsc`)
	for _, subject := range []string{"orders-value", "payments.cards-value"} {
		r.Await("schemas register " + subject + " --file " + filepath.Join(r.dir, "text.avsc"))
	}

	r.env = append(r.env, "no_proxy=127.0.0.1") // for curl
	r.addresses = strings.NewReplacer(
		"https://idp.example.com/realms/corp", provider.issuer,
		"ui.example.com", "127.0.0.1",
		"SECRET", clientSecret,
	)
	r.followText(signOnPage, readSignOnPage(t))
	r.startBalancer(balancer)

	cmd := real.Playwright(t, filepath.Join(browserFiles, "sign-on.js"))
	cmd.Env = append(cmd.Env, "UI="+ui, "ISSUER="+provider.issuer, "SECRET="+clientSecret, fmt.Sprint("TOKEN_SECONDS=", provider.tokenSeconds),
		"REGISTRY=https://"+r.Node(1).Registry, fmt.Sprint("HAS_CAROL=", provider.hasCarol))
	stdin, err := cmd.StdinPipe()
	fixture.Check(t, err)
	script := real.Start(t, "browser", cmd)
	whenAsked := func(what string, do func()) {
		script.UntilRunning(browserPatience, "the script asks to "+what, func() bool { return strings.Contains(script.Output(), "please "+what) })
		do()
		_, err := fmt.Fprintln(stdin)
		fixture.Check(t, err)
	}

	beforeRestart := r.Node(1).Process
	whenAsked("restart a node", func() {
		r.Node(1).Stop()
		r.Start(r.Node(1))
	})
	whenAsked("produce", func() { r.Produce("payments.cards", "k=after the restart") })
	whenAsked("remove alice from her group", provider.removeAlice)
	whenAsked("give everybody a prefix", func() {
		r.Run("acls add --allow-principal User:* --operation All --topic sandbox. --resource-pattern-type prefixed")
	})
	fixture.Check(t, stdin.Close())
	if status := script.Wait(browserPatience); status != 0 {
		t.Fatalf("the browser script's exit status = %d, want 0", status)
	}
	t.Log(script.Output())

	logs := beforeRestart.Output()
	for _, n := range r.Nodes {
		logs += n.Output()
	}
	for name, outcome := range map[string]string{"alice": "success", "bob": "denied"} {
		line := `audit.*principal=User:\S*` + name + ` .*action=CreateTopics .*resource=payments.refunds outcome=` + outcome + ` name=` + name
		if !regexp.MustCompile(line).MatchString(logs) {
			t.Errorf("the nodes' logs have no line like %s", line)
		}
	}
	r.checkNoSecretShows(logs)
}

// checkNoSecretShows looks for the client secret, and for the start of every JSON Web Token.
func (r *reader) checkNoSecretShows(logs string) {
	r.shell("barnabas debug-bundle -f report.tar.gz --profile-seconds 0 --profile prod")
	for source, text := range map[string]string{
		"the nodes' logs":   logs,
		"the debug bundle":  real.Run(r.t, patience, r.command(r.dir, "tar -xzOf report.tar.gz")),
		"a node's configs":  r.Run("configs --describe --broker 1 --all"),
		"a node's /metrics": real.Run(r.t, patience, r.command(r.dir, "curl -fsS --noproxy '*' "+r.Node(1).HTTP+"/metrics")),
	} {
		for _, secret := range []string{clientSecret, "eyJhbGci"} {
			if strings.Contains(text, secret) {
				r.t.Errorf("%s has %q, want no secret and no token", source, secret)
			}
		}
	}
}

func readSignOnPage(t *testing.T) string {
	text, err := os.ReadFile(filepath.Join("../../..", signOnPage))
	fixture.Check(t, err)
	return string(text)
}

// signOnBlock returns the page's one block in a language.
func signOnBlock(t *testing.T, language string) string {
	_, rest, found := strings.Cut(readSignOnPage(t), "```"+language+"\n")
	if !found {
		t.Fatalf("%s has no block of %s", signOnPage, language)
	}
	block, _, _ := strings.Cut(rest, "```")
	return block
}

// startBalancer runs the page's HAProxy for as many nodes as there are.
func (r *reader) startBalancer(address string) {
	configuration := strings.NewReplacer(":443", address, "ui.pem", real.PEM(r.t).Server, "cluster/", r.Out+"/").Replace(signOnBlock(r.t, "haproxy"))
	for _, n := range r.Nodes {
		configuration = strings.Replace(configuration, fmt.Sprintf("kafka%d:8080", n.ID), r.Address(n.ID, fixture.UIPort), 1)
	}
	configuration = regexp.MustCompile(`.*kafka\d:8080\n`).ReplaceAllString(configuration, "")

	real.Start(r.t, "haproxy", real.HAProxy(r.t, configuration))
	r.run("until it succeeds", "curl -fksS --noproxy '*' https://"+address+"/", "...\n")
}

func startNodeProvider(t *testing.T, ui string) signOnProvider {
	const tokenSeconds = 300 // none expires on a busy machine
	origin := "http://127.0.0.1:" + real.FreePort(t)
	issuer := origin + "/realms/corp"
	cmd := real.Playwright(t, filepath.Join(browserFiles, "provider.js"))
	cmd.Env = append(cmd.Env, "SETTINGS="+toJSON(t, map[string]any{
		"issuer": issuer, "ui": ui, "secret": clientSecret, "tokenSeconds": tokenSeconds, "groups": signOnGroups(),
	}))
	p := real.Start(t, "oidc-provider", cmd)
	p.UntilRunning(patience, "the provider listens", func() bool { return strings.Contains(p.Output(), "is listening") })

	return signOnProvider{issuer, tokenSeconds, true, func() {
		response, err := http.Get(origin + "/remove-alice-from-her-group")
		fixture.Check(t, err)
		fixture.Check(t, response.Body.Close())
	}}
}

func startKeycloak(t *testing.T, ui string) signOnProvider {
	const tokenSeconds = 40 // the browser renews by itself
	type object = map[string]any
	var users, groups []object
	people := signOnGroups()
	delete(people, "carol") // on a busy machine, her first token takes longer than the UI waits
	for user, memberships := range people {
		users = append(users, object{
			"id": "id-of-" + user, "username": user, "email": user + "@corp.test", "firstName": user, "lastName": "Test", "enabled": true,
			"groups": memberships, "credentials": []object{{"type": "password", "value": user + "-password"}},
		})
		for _, group := range memberships {
			groups = append(groups, object{"id": "id-of-" + group, "name": group})
		}
	}

	k := real.StartKeycloak(t)
	k.Admin(http.MethodPost, "", toJSON(t, object{
		"realm": "corp", "enabled": true, "accessTokenLifespan": tokenSeconds, "revokeRefreshToken": true, "users": users, "groups": groups,
	}), nil)
	for _, id := range []string{"barnabas", "other"} {
		client := strings.NewReplacer("https://ui.example.com/", ui, `"barnabas"`, fmt.Sprintf(`%q, "secret": %q`, id, clientSecret))
		k.Admin(http.MethodPost, "/corp/clients", client.Replace(signOnBlock(t, "json")), nil)
	}

	return signOnProvider{k.URL + "/realms/corp", tokenSeconds, false, func() {
		k.Admin(http.MethodDelete, "/corp/users/id-of-alice/groups/id-of-payments", "", nil)
	}}
}

func toJSON(t *testing.T, value any) string {
	text, err := json.Marshal(value)
	fixture.Check(t, err)
	return string(text)
}
