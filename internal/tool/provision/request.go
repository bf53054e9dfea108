package provision

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/java/keystore"
	"barnabas/internal/java/properties"
	"barnabas/internal/java/textfile"
	"barnabas/internal/tool/cli"
)

// request is a command line, with the files that it names.
type request struct {
	out          string
	nodes        []address
	external     []address // of all nodes, or of none
	replacements []replacement
	removals     []address
	promotions   []address
	demotions    []address
	renew        bool
	fsync        string // the value of fsyncKey that an option asks for, if any
	step, onlyCA string
	notify       []setting

	ownCertificates []ownCertificate
	ownCA           []*x509.Certificate
}

type replacement struct{ old, next address }

// ownCertificate is a key pair of the operator's, for clients to see.
type ownCertificate struct {
	tls.Certificate
	file string
}

func (r request) changesExisting() bool {
	return len(r.replacements)+len(r.removals)+len(r.promotions)+len(r.demotions) > 0 || r.renew || r.step != ""
}

// parseRequest parses the options of "barnabas init" and reads any certificates that the user
// supplies. It does not check the addresses against the existing cluster.
func parseRequest(a *cli.Args) (r request, err error) {
	if err := checkOptions(a); err != nil {
		return r, err
	}

	r = request{out: a.Text("out"), renew: a.Has("renew"), step: a.Text("rotate-ca"), onlyCA: a.Text("ca")}
	switch {
	case a.Has("fsync"):
		r.fsync = allTopics
	case a.Has("no-fsync"):
		r.fsync = noTopics
	}

	r.nodes, err = parseAddresses(a.All("nodes"))
	if err != nil {
		return r, cli.Terse("--nodes: %v", err)
	}
	r.external, err = parseList(a.All("external"), parseExternal)
	if err != nil {
		return r, cli.Terse("--external: %v", err)
	}

	r.removals, err = parseAddresses(a.All("remove"))
	if err != nil {
		return r, cli.Terse("--remove: %v", err)
	}
	r.promotions, err = parseAddresses(a.All("promote"))
	if err != nil {
		return r, cli.Terse("--promote: %v", err)
	}
	r.demotions, err = parseAddresses(a.All("demote"))
	if err != nil {
		return r, cli.Terse("--demote: %v", err)
	}

	for _, text := range a.All("replace") {
		pair, err := parseAddresses(strings.Split(text, "="))
		if err != nil {
			return r, cli.Terse("--replace: %v", err)
		}
		if len(pair) != 2 || !strings.Contains(text, "=") {
			return r, cli.Usage("--replace %s: expected OLD=NEW", text)
		}
		r.replacements = append(r.replacements, replacement{pair[0], pair[1]})
	}

	r.notify, err = readNotifySettings(a)
	if err != nil {
		return r, err
	}

	err = r.readOwnCertificates(a)
	return r, err
}

func checkOptions(a *cli.Args) error {
	for _, name := range []string{"out", "rotate-ca", "ca", "client-ca", "notify-url-file", "heartbeat-url-file", "notify-name"} {
		value, err := a.One(name)
		if err != nil {
			return err
		}
		option, _ := Command().Option(name)
		if a.Has(name) && option.Values != nil && !slices.Contains(option.Values, value) {
			return cli.Usage("--%s %q: expected one of %s", name, value, strings.Join(option.Values, ", "))
		}
	}

	keys := len(a.All("client-key"))
	switch {
	case len(a.Rest) > 0:
		return cli.Usage("Unexpected argument %q; separate the nodes with commas and no spaces", a.Rest[0])
	case a.Text("out") == "":
		return a.Require("out")
	case a.Count("ca", "skip-check") > 0 && !a.Has("rotate-ca"):
		return cli.Usage("--ca and --skip-check need --rotate-ca")
	case keys > 0 && keys != len(a.All("client-cert")):
		return cli.Usage("Give one --client-key for each --client-cert, in the same order")
	}

	if err := a.Exclude("fsync", "no-fsync"); err != nil {
		return err
	}
	if err := a.Exclude("rotate-ca", "replace", "remove"); err != nil {
		return err
	}
	// The quorum must have its new voter before it loses or moves another.
	if err := a.Exclude("promote", "remove", "replace", "rotate-ca", "check"); err != nil {
		return err
	}
	if err := a.Exclude("demote", "promote", "remove", "replace", "rotate-ca", "check"); err != nil {
		return err
	}
	return a.Exclude("check", "nodes", "external", "replace", "remove", "renew", "fsync", "no-fsync", "rotate-ca", "client-cert", "client-ca",
		"notify-url-file", "heartbeat-url-file", "notify-name")
}

func parseAddresses(lists []string) ([]address, error) { return parseList(lists, parseAddress) }

func parseList(lists []string, parse func(string) (address, error)) (addresses []address, err error) {
	for _, list := range lists {
		for text := range strings.SplitSeq(list, ",") {
			a, err := parse(text)
			if err != nil {
				return nil, err
			}
			addresses = append(addresses, a)
		}
	}
	return addresses, nil
}

func (r *request) readOwnCertificates(a *cli.Args) error {
	keys := a.All("client-key")
	if len(keys) == 0 {
		keys = a.All("client-cert")
	}
	for i, file := range a.All("client-cert") {
		pair, err := keystore.LoadPEM(file, keys[i])
		if err != nil {
			return fmt.Errorf("--client-cert %s: %w", file, err)
		}
		r.ownCertificates = append(r.ownCertificates, ownCertificate{pair, file})
	}
	if !a.Has("client-ca") {
		return nil
	}
	text, err := textfile.Read(a.Text("client-ca"), properties.MaxFileSize)
	if err == nil {
		r.ownCA, err = decodeCertificates(text)
	}
	if err != nil {
		return fmt.Errorf("--client-ca %s: %w", a.Text("client-ca"), err)
	}
	return nil
}
