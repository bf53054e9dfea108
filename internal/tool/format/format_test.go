package format

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/cluster/bootstrap"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/tool/cli"
)

func execute(t *testing.T, args ...string) (string, error) {
	var out strings.Builder
	err := Command().Execute(&cli.Call{Context: t.Context(), Out: &out, Err: &out}, args)
	return out.String(), err
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestRandomUUID(t *testing.T) {
	out, err := execute(t, "random-uuid")
	if _, invalid := wire.ParseUUID(strings.TrimSpace(out)); err != nil || invalid != nil {
		t.Errorf("random-uuid = %q, %v (parse error %v); want a valid UUID", out, err, invalid)
	}
}

// The vector is that of RFC 7677, section 3.
func TestAPasswordAndItsSaltedFormGiveTheSameCredential(t *testing.T) {
	const want = "salt=W22ZaJ0SNY7soEsUEjb6gQ==,stored_key=WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=," +
		"server_key=wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=,iterations=4096"
	for _, secret := range []string{"password=pencil", `saltedpassword="xKSVEDI6tPlSysH6mUQZOeeOp01r6B3fcJbodRPcYV0="`} {
		credentials := bootstrap.Credentials{}
		err := addSCRAM(credentials, `SCRAM-SHA-256=[name=user,salt="W22ZaJ0SNY7soEsUEjb6gQ==",`+secret+"]")
		if got := credentials["user"]["SCRAM-SHA-256"]; err != nil || got != want {
			t.Errorf("credential from %s = %s, %v; want %s", secret, got, err, want)
		}
	}
}

func TestAMalformedCredentialIsRejectedWithoutQuotingIt(t *testing.T) {
	for argument, message := range map[string]string{
		"hunter2":                                                  "must begin with SCRAM-SHA-256=",
		"SCRAM-SHA-512=name=a,password=hunter2":                    "lacks the [",
		"SCRAM-SHA-512=[name=a,password=hunter2":                   "lacks the closing ]",
		"SCRAM-SHA-512=[name=a,password=x,hunter2]":                "is not name=value",
		"SCRAM-SHA-512=[name=a,password=x,hunter2=y]":              "unknown field",
		"SCRAM-SHA-512=[password=hunter2]":                         "lacks the user's name",
		"SCRAM-SHA-512=[name=a]":                                   "lacks a password or a saltedpassword",
		"SCRAM-SHA-512=[name=a,saltedpassword=hunter2]":            "needs its salt",
		"SCRAM-SHA-512=[name=a,password=hunter2,iterations=1]":     "at least 4096",
		"SCRAM-SHA-512=[name=a,password=hunter2,iterations=99999]": "at most 16384",
		"SCRAM-SHA-512=[name=CN=barnabas-node,password=hunter2]":   "reserved",
	} {
		err := addSCRAM(bootstrap.Credentials{}, argument)
		if err == nil || !strings.Contains(err.Error(), message) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("credential %s: error = %v, want %q without the password", argument, err, message)
		}
	}
}

func TestFormatLeavesADirectoryThatIsInUseAlone(t *testing.T) {
	dir := t.TempDir()
	used := filepath.Join(dir, "used")
	fresh := filepath.Join(dir, "fresh")
	file := filepath.Join(dir, "server.properties")
	write(t, file, "log.dirs="+used+","+fresh+"\n")
	write(t, filepath.Join(used, "meta.properties"), "version=0\nbroker.id=0\ncluster.id=one\n")
	format := func(flags ...string) (string, error) {
		const user = "SCRAM-SHA-512=[name=a b.ü,password=hunter2]"
		return execute(t, append([]string{"format", "-c", file, "-S", user}, flags...)...)
	}
	for message, flags := range map[string][]string{
		"is already formatted":        {"-t", "one"},
		"cluster one, not to two":     {"-t", "two", "-g"},
		"printable ASCII characters":  {"-t", "", "-g"},
		"--cluster-id is missing":     {"-g"},
		`Unexpected argument "again"`: {"-t", "one", "-g", "again"},
	} {
		if out, err := format(flags...); err == nil || !strings.Contains(out, message) {
			t.Errorf("format %q = %v, %q; want a failure that says %q", flags, err, out, message)
		}
	}
	if _, err := os.Stat(fresh); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("Stat of the directory after rejected commands: error = %v, want ErrNotExist", err)
	}
	out, err := format("-t", "one", "-g", "--standalone")
	if err != nil || !strings.Contains(out, "Formatting data directory "+fresh) || !strings.Contains(out, "--standalone has no effect") {
		t.Fatalf("format = %v, %q; want %s formatted and a note that --standalone has no effect", err, out, fresh)
	}
	if entries, _ := os.ReadDir(used); len(entries) != 1 {
		t.Errorf("the directory in use has %v", entries)
	}
	f, err := bootstrap.Read(filepath.Join(fresh, bootstrap.FileName))
	if err != nil || f.ClusterID != "one" || f.Credentials["a b.ü"]["SCRAM-SHA-512"] == "" || bytes.Contains(f.Encode(), []byte("hunter2")) {
		t.Errorf(`bootstrap file = %+v, %v; want cluster "one" and the user's credential without the password`, f, err)
	}
}
