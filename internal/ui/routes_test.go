package ui

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

// The brokers audit what an action asks of them. Its own line also covers what it writes to ZooKeeper.
func TestEveryRouteThatChangesAnythingIsALoggedAction(t *testing.T) {
	source, err := os.ReadFile("server.go")
	if err != nil {
		t.Fatal(err)
	}
	routes := regexp.MustCompile(`"(?:POST|PUT|PATCH|DELETE) .*?[:,] +([\w.]+)`).FindAllStringSubmatch(string(source), -1)
	if len(routes) == 0 {
		t.Fatal("server.go has no routes")
	}

	changeNothing := []string{"s.logIn", "s.logOut", "s.signOnStep", "checkSchema"}
	for _, route := range routes {
		if handler := route[1]; handler != "action" && !slices.Contains(changeNothing, handler) {
			t.Errorf("%s: make it an action if it changes anything, and list it here otherwise", route[0])
		}
	}
}
