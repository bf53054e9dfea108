//go:build interop

package tools

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

//tier:release runs a cluster for a rarer case of a command
func TestAFirstSchemaTakesTwoAttempts(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	file := filepath.Join(t.TempDir(), "payment.avsc")
	fixture.Check(t, os.WriteFile(file, []byte(`{"type":"record","name":"P","fields":[{"name":"id","type":"int"}]}`), 0o600))
	register := "schemas register payments-value -f " + file

	// The advice is followed as printed, but for the port.
	advice := c.Exits(1, register, "stop a broker, and start it again")
	property := regexp.MustCompile(`--override (\S+):8081`).FindStringSubmatch(advice)
	if property == nil {
		t.Fatalf("the error is %q, want a property with its value", advice)
	}
	node := c.Node(1)
	node.Stop()
	node.Properties = append(node.Properties, property[1]+":"+real.FreePort(t))
	c.Start(node)
	c.Succeeds(register, "has id 1")

	for _, command := range []string{"produce", "console-producer"} {
		fixture.Contains(t, produceLines(t, c.User, 1, command+" payments", `{"id":0}`), "has a schema for its values", "value.format=schema")
	}
	produceLines(t, c.User, 0, "produce payments --property value.format=text", `{"id":1}`) // which creates the topic
	fixture.Lacks(t, produceLines(t, c.User, 0, "produce payments --property value.format=schema", `{"id":2}`), "Warning")
	c.Succeeds("consume payments --offset 1 -p 0 -o json", `"value":{"id":2}`)
}

func TestProduceTakesKeysAndHeaders(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	c.CreateTopic("t", 1)

	produceLines(t, c.User, 0, "produce t -k a -H x=1 -H y:2", "one")
	produceLines(t, c.User, 0, "topic produce -t t -K:", "b:two:2")
	produceLines(t, c.User, 0, `produce t -K \t`, "c\tthree")
	fixture.Equal(t, c.Read("t", 0), "0:a=one", "1:b=two:2", "2:c=three")
	c.Succeeds("consume t -n 1 -v", "x:1,y:2")

	for options, want := range map[string]string{
		"-K :": "separator", "-K : -k a": "does not go together", "-K : --input json": "does not go together",
		"--key-separator=": "is empty", "-K : --property key.separator=;": "Leave out one", "-H x": "name=value",
	} {
		fixture.Contains(t, produceLines(t, c.User, 1, "produce t "+options, "keyless"), want)
	}
	if got := len(c.Read("t", 0)); got != 3 {
		t.Errorf("the topic has %d records after the mistakes, want 3", got)
	}

	t.Run("a header with a colon before its equals sign", func(t *testing.T) {
		u := c.In(t)
		u.CreateTopic("headers", 1)
		said := produceLines(t, u, 0, "produce headers -H sig:YWJjZA== -H urn:x=1 -H link=a:b -H plain:c", "one")
		fixture.Contains(t, said, "Warning:", "-H sig=VALUE")
		fixture.Lacks(t, said, "YWJj", "link", "plain")
		u.Succeeds("consume headers -o json", `"key":"urn:x"`, `"key":"link"`, `"key":"plain"`)
	})

	t.Run("only kcat's form warns of kcat's partitioner", func(t *testing.T) {
		u := c.In(t)
		u.CreateTopic("hashed", 2)
		fixture.Contains(t, produceLines(t, u, 0, "-P -t hashed -K:", "a:1"), "Warning:", "CRC-32")
		fixture.Lacks(t, produceLines(t, u, 0, "produce -t hashed -K:", "a:2"), "Warning:")
		fixture.Equal(t, strings.Fields(u.Run("-C -t hashed")), "1", "2")
	})

	t.Run("blank lines", func(t *testing.T) {
		u := c.In(t)
		u.CreateTopic("blank", 1)
		produceLines(t, u, 0, "produce blank -K :", "a:1", " ", "b:2\r", "\r", "")
		produceLines(t, u, 0, "console-producer blank --property parse.key=true --property parse.headers=true", "h:v\tc\t3", "")
		fixture.Contains(t, produceLines(t, u, 1, "produce blank -K :", "", " "), "separator")
		produceLines(t, u, 0, "produce blank -k d", "") // which is an empty value
		fixture.Equal(t, u.Read("blank", 0), "0:a=1", "1:b=2", "2:c=3", "3:d=")
	})
}

// produceLines runs a command with some input, checks its exit status, and returns what it prints.
func produceLines(t *testing.T, u fixture.User, status int, line string, input ...string) string {
	t.Helper()
	cmd := u.Command(line)
	cmd.Stdin = strings.NewReader(strings.Join(input, "\n") + "\n")
	p := real.Start(t, "produce", cmd)
	if got := p.Wait(time.Minute); got != status {
		t.Fatalf("%s exits with %d, want %d:\n%s", line, got, status, p.Output())
	}
	return p.Output()
}
