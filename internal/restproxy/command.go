package restproxy

import (
	"fmt"
	"log/slog"
	"os"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/tool/cli"
	"barnabas/internal/weblogin"
)

//go:generate go test -run TestCommandPage . -update

// Command is "barnabas rest-proxy".
func Command() *cli.Command {
	c := &cli.Command{
		Name: "rest-proxy", Short: "Produce records from HTTP requests and webhooks",
		Actions: []cli.Action{{
			Details: "It serves POST /topics/TOPIC as Confluent's REST proxy does. Below that path, /raw stores any body as one record, " +
				"/lines stores each line, and /array each element of a JSON array. " +
				"200 means that every record is stored. It is an ordinary client of a Barnabas or Apache Kafka cluster. " +
				"It requires an access token if it holds credentials or is reachable from other hosts, and generates one unless " +
				"--token-file or --login is given. Beyond loopback it requires HTTPS.",
			Options:  []string{"listen", "login", "token-file", "tls-cert-file"},
			Rare:     []string{"tls-key-file", "allowed-hosts"},
			Examples: []string{"barnabas rest-proxy", "barnabas rest-proxy --listen 127.0.0.1:8090"},
			Effect:   cli.Adds,
		}},
		Options: []cli.Option{
			{Name: "allowed-hosts", Arg: "names", Text: "Comma-separated further host names that senders use for the proxy."},
			cli.Bootstrap, cli.CommandConfig,
			{Name: "listen", Arg: "host:port", Default: "127.0.0.1:8082", Text: "The address to serve; port 0 picks a free one."},
			{Name: "login", Text: "Write as the Kafka user in each request's Basic credentials, over the protocol and mechanism of --command-config."},
			{Name: "tls-cert-file", Arg: "file", Text: "A PEM certificate chain; enables HTTPS."},
			{Name: "tls-key-file", Arg: "file", Text: "Its PEM private key, if that is a separate file."},
			{Name: "token-file", Arg: "file", Text: "A file with the access token, at least 16 characters."},
		},
		Run: run,
	}
	c.AddSharedOptions()
	return c
}

func fromArgs(a *cli.Args) (o Options, err error) {
	if len(a.Rest) > 0 {
		return o, cli.Usage("Unexpected argument %q.", a.Rest[0])
	}

	hosts := strings.FieldsFunc(strings.Join(a.All("allowed-hosts"), ","), func(r rune) bool { return r == ',' || r == ' ' })
	o = Options{
		Listen: a.Text("listen"), AllowedHosts: hosts, TLSCertFile: a.Text("tls-cert-file"), TLSKeyFile: a.Text("tls-key-file"),
		TokenFile: a.Text("token-file"), Login: a.Has("login"),
		Bootstrap: a.Text("bootstrap-server"), JVM: config.JVMOptionsFromEnv(),
	}
	o.Properties, err = cli.ReadProperties(a.Text("command-config"))
	return o, err
}

func run(c *cli.Call) error {
	o, err := fromArgs(c.Args)
	if err != nil {
		return err
	}
	c.WarnMisspelled(o.Properties)
	o.Bootstrap = c.Servers(o.Bootstrap, o.Properties)

	if o.TokenFile == "" && o.needsToken() {
		if o.TokenFile, err = weblogin.GenerateToken("barnabas-rest-token-"); err != nil {
			return fmt.Errorf("generating an access token: %w; pass --token-file", err)
		}
		defer os.Remove(o.TokenFile)
	}

	s, err := Start(o, slog.New(slog.NewTextHandler(c.Err, nil)))
	if err != nil {
		return cli.Errorf("%v", err) // unwrapped: the hints are about connecting to brokers
	}
	defer s.Close(LongestRequest)

	if o.TokenFile != "" {
		c.Printf("The access token is in %s\n", o.TokenFile)
	}
	c.Printf("The REST proxy is at %s\n", s.URL())
	if c.JSON {
		if err := c.PrintJSON(map[string]string{"url": s.URL(), "tokenFile": o.TokenFile}); err != nil {
			return err
		}
	}

	select {
	case <-c.Context.Done():
		return nil
	case <-s.http.Done():
		return cli.ErrReported
	}
}
