package format

import (
	"crypto/rand"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/cluster/bootstrap"
	"barnabas/internal/security"
	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/znode"
)

var scramKeys = []string{"name", "password", "saltedpassword", "salt", "iterations"}

// addSCRAM adds an argument of --add-scram. Unlike Kafka's, its errors quote no part of it,
// because any part of a malformed argument may be the password.
func addSCRAM(credentials bootstrap.Credentials, argument string) error {
	name, list, _ := strings.Cut(strings.TrimSpace(argument), "=")
	i := slices.IndexFunc(security.SCRAMs, func(m *security.SCRAM) bool { return m.Name == name })
	if i < 0 {
		return cli.Terse("--add-scram must begin with SCRAM-SHA-256= or SCRAM-SHA-512=.")
	}
	fields, err := parseFields(list)
	if err != nil {
		return err
	}
	switch fields["name"] {
	case "":
		return cli.Usage("--add-scram lacks the user's name.")
	case security.NodeUser:
		return cli.Terse("The name %s is reserved for the certificates of nodes", security.NodeUser)
	}
	credential, err := derive(security.SCRAMs[i], fields)
	if err != nil {
		return err
	}
	credentials.Add(fields["name"], name, credential.String())
	return nil
}

func parseFields(list string) (map[string]string, error) {
	list, opened := strings.CutPrefix(list, "[")
	if !opened {
		return nil, cli.Usage("--add-scram lacks the [ after its mechanism.")
	}
	list, closed := strings.CutSuffix(list, "]")
	if !closed {
		return nil, cli.Usage("--add-scram lacks the closing ].")
	}
	fields := map[string]string{}
	for field := range strings.SplitSeq(strings.TrimRight(list, ","), ",") {
		key, value, found := strings.Cut(field, "=")
		if !found {
			return nil, cli.Terse("A field of --add-scram is not name=value; a password cannot contain a comma.")
		}
		key = strings.TrimSpace(key)
		if !slices.Contains(scramKeys, key) {
			return nil, cli.Terse("--add-scram has an unknown field. It takes %s.", strings.Join(scramKeys, ", "))
		}
		if len(value) >= 2 && strings.HasPrefix(value, `"`) && strings.HasSuffix(value, `"`) {
			value = value[1 : len(value)-1]
		}
		fields[key] = value
	}
	return fields, nil
}

func derive(m *security.SCRAM, fields map[string]string) (credential znode.SCRAMCredential, err error) {
	iterations := int64(m.MinIterations)
	if text, given := fields["iterations"]; given {
		iterations, err = strconv.ParseInt(text, 10, 32)
	}
	switch {
	case err != nil:
		return credential, cli.Terse("The iterations of --add-scram are not a whole number.")
	case iterations < int64(m.MinIterations):
		return credential, cli.Terse("%s needs at least %d iterations.", m.Name, m.MinIterations)
	case iterations > security.MaxSCRAMIterations:
		return credential, cli.Terse("%s allows at most %d iterations.", m.Name, security.MaxSCRAMIterations)
	}

	salt := []byte(rand.Text())
	if text, given := fields["salt"]; given {
		salt, err = base64.StdEncoding.DecodeString(text)
	}
	if err != nil || len(salt) == 0 {
		return credential, cli.Terse("The salt of --add-scram is empty or not in base64.")
	}

	switch {
	case fields["password"] != "":
		return m.Derive(fields["password"], salt, int32(iterations))
	case fields["saltedpassword"] == "":
		return credential, cli.Usage("--add-scram lacks a password or a saltedpassword.")
	case fields["salt"] == "":
		return credential, cli.Terse("The saltedpassword of --add-scram needs its salt.")
	}

	salted, err := base64.StdEncoding.DecodeString(fields["saltedpassword"])
	if err != nil {
		return credential, cli.Terse("The saltedpassword of --add-scram is not in base64.")
	}
	return m.Credential(salt, salted, int32(iterations)), nil
}
