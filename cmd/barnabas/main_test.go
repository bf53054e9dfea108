package main

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/zk/keeper"
)

func run(args ...string) (string, error) {
	cmd := root()
	var out bytes.Buffer
	cmd.SetArgs(append([]string{}, args...)) // for nil, cobra would read os.Args
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	err := cmd.Execute()
	return out.String(), err
}

func TestTheSuggestedCommandsDoNotCallAScript(t *testing.T) {
	if got := programName("./bin/barnabas"); got != "./bin/barnabas" {
		t.Errorf("program name = %q, want ./bin/barnabas", got)
	}
	if got := programName("bin/kafka-server-start.sh"); strings.Contains(got, "kafka-server-start") {
		t.Errorf("program name = %q, want one that is not Kafka's script", got)
	}
}

func TestTheSuggestedAddressWorksInsideAContainer(t *testing.T) {
	listeners := []config.Listener{
		{Name: "HOST", Protocol: config.Plaintext, Host: "localhost", Port: 9091},
		{Name: "INTERNAL", Protocol: config.Plaintext, Host: "kafka-1", Port: 19092},
	}
	if got, _ := whereToTry(insideContainer(listeners, "INTERNAL")); got != "kafka-1:19092" {
		t.Errorf("suggested address = %q, want kafka-1:19092", got)
	}
}

func TestTheBannerNamesTheRegistryAsClientsReachIt(t *testing.T) {
	advertised := []config.Listener{{Name: "CLIENT", Host: "kafka1", Port: 9092}}
	for bound, want := range map[string]string{
		"https://[::]:8081":     "https://kafka1:8081",
		"http://127.0.0.1:8081": "http://127.0.0.1:8081",
	} {
		if got := reachableURL(bound, advertised); got != want {
			t.Errorf("reachable URL of %s = %s, want %s", bound, got, want)
		}
	}
}

func TestAWrongCommandIsAnError(t *testing.T) {
	for _, line := range [][]string{{"strat"}, {"strat", "--list"}} {
		if _, err := run(line...); err == nil || err.Error() != `unknown command "strat"; did you mean start?` {
			t.Errorf(`%q: error = %v, want an unknown command with the suggestion "start"`, line, err)
		}
	}
	if out, err := run(); err != nil || !strings.Contains(out, "start") {
		t.Errorf("output without a command = %q, %v; want help that names start", out, err)
	}
}

func TestZooKeeperStopsCleanlyBeforeItServes(t *testing.T) {
	server, err := keeper.Open(keeper.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	closed := make(chan struct{})
	closeServer := func() error {
		defer close(closed)
		return server.Close()
	}
	serveLate := func() error {
		<-closed
		return server.Serve(socket)
	}

	signaled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := serveUntilStopped(signaled, []func() error{serveLate}, nil, closeServer); err != nil {
		t.Errorf("error = %v, want none", err)
	}
}
