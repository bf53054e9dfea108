//go:build interop

package connect

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/connect"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

const connectPassword = "password-for-connect"

func TestRightsDecideWhatIsShownAndChanged(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1, fixture.With(real.PatientPeers))
	fixture.Contains(t, connect.LogIn(c, "admin", c.Password).Get("connect"), `"found":false`)

	replay := connect.Play(c.User, "killed")
	c.Run("configs alter --user pat --add-config SCRAM-SHA-512=[password=pats-password]")
	pat, page := c.Login("pat", "pats-password"), connect.LogIn(c, "pat", "pats-password")
	fixture.Contains(t, page.Get("connect"), `"found":false`)

	c.Run("acls add --allow-principal User:pat --operation Read --topic connect-status")
	hidden := pat.Await("connectors list", "archive connect-status RUNNING (unconfirmed)", "lack Describe on their group")
	fixture.Lacks(t, hidden, "LOST")
	fixture.Contains(t, page.Get("connect"), `"found":true`)
	fixture.Contains(t, page.Change("pause", "archive"), "404 ")
	fixture.Lacks(t, c.Node(1).Output(), "authorization denied")

	c.Run("acls add --allow-principal User:pat --operation Describe --group connect-archive")
	pat.Await("why --group connect-archive", "No worker of Kafka Connect is visible", "lack Describe on their group")

	// This right lists the workers' group, and does not describe it.
	c.Run("acls add --allow-principal User:pat --operation Describe --cluster")
	fixture.Lacks(t, pat.Await("connectors list", "You lack Describe on group connect-cluster"), "LOST")

	c.Run("acls add --allow-principal User:pat --operation Read --group connect-cluster")
	fixture.Lacks(t, pat.Await("connectors list", "connect-cluster LOST"), "unconfirmed")
	fixture.Contains(t, connect.LogIn(c, "admin", c.Password).Change("pause", "archive"), "501 ", "ui.connect.urls")

	giveUISettings(t, c, replay.URL)
	checkChangesInTheUI(t, c, replay)
	checkNothingLeaked(t, c)
}

func giveUISettings(t *testing.T, c *fixture.Secured, url string) {
	file := filepath.Join(c.Node(1).Home(), "ui.properties")
	old, err := os.ReadFile(file)
	fixture.Check(t, err)
	fixture.Check(t, os.WriteFile(file, append(old, "connect.basic.auth.user.info=ui:"+connectPassword+"\n"...), 0o600))
	c.Node(1).Properties = append(c.Node(1).Properties, "ui.connect.urls="+connect.Group+"="+url)
	c.Roll("")
}

func checkChangesInTheUI(t *testing.T, c *fixture.Secured, replay *connect.Replay) {
	page := connect.LogIn(c, "pat", "pats-password")
	awaitPage := func(part string) {
		real.Until(t, time.Minute, "the page to have "+part, func() bool { return strings.Contains(page.Get("connector?name=json-1"), part) })
	}
	awaitPage("needs Delete on group connect-cluster")
	fixture.Contains(t, page.Change("stop", "json-1"), "403 ")
	fixture.Equal(t, replay.TakeRequests())

	const operate = " --allow-principal User:pat --operation Delete --group connect-cluster"
	c.Run("acls add" + operate)
	awaitPage(`"locked":null`)
	fixture.Contains(t, page.Change("delete", "json-1"), "400 ")
	replay.OnChange(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "", http.StatusBadRequest) })
	fixture.Contains(t, page.Change("stop", "json-1"), "502 ", "400 Bad Request")
	fixture.Equal(t, replay.TakeRequests(), "GET / as ui:"+connectPassword, "PUT /connectors/json-1/stop as ui:"+connectPassword)

	// No page is loaded in between, so the change itself must ask for the right.
	c.Run("acls remove --yes" + operate)
	c.AwaitGone("acls list --group connect-cluster", "DELETE")
	fixture.Contains(t, page.Change("stop", "json-1"), "403 ")
	fixture.Equal(t, replay.TakeRequests())

	replay.Report("archive", "FAILED", "a.B: password-in-a-trace")
	fixture.Contains(t, page.Get("connector?name=archive"), "password-in-a-trace")
}

func checkNothingLeaked(t *testing.T, c *fixture.Secured) {
	archive := filepath.Join(t.TempDir(), "bundle.tar.gz")
	c.Run("debug-bundle --profile-seconds 0 --file " + archive)
	for _, text := range []string{
		c.Node(1).Output(),
		c.Run("configs describe --broker 1 --all"),
		real.Run(t, time.Minute, exec.Command("tar", "-xzOf", archive)),
	} {
		fixture.Contains(t, text, "broker")
		fixture.Lacks(t, text, connectPassword, "password-in-a-trace")
	}
}
