package provision

import (
	"maps"
	"strings"
	"testing"
	"time"
)

// ownRoot returns the options that trust a new root, those that give its certificate for the host a, and the root in PEM.
func ownRoot(t *testing.T) (trust, certificate, root string) {
	given := newSite(t, "")
	ca, err := newCA("own", time.Now())
	check(t, err)
	pair, err := issue(clientsCA, ca, time.Now(), "a")
	check(t, err)
	key, err := encodeKey(pair)
	check(t, err)

	root = string(encodeCertificates(ca.Certificate))
	return " --client-ca " + given.write("ca.crt", root),
		" --client-cert " + given.write("a.pem", string(key)+string(encodeCertificates(pair.Certificate))), root
}

// inUse returns the files that nodes and clients get.
func (s site) inUse() map[string]string {
	files := s.files()
	maps.DeleteFunc(files, func(name, _ string) bool { return name == stateFile || strings.HasPrefix(name, "ca/") })
	return files
}

func TestASecondTrustCorrectsTheRootOfTheFirst(t *testing.T) {
	wrong, _, _ := ownRoot(t)
	right, certificate, root := ownRoot(t)
	for _, mistake := range []string{wrong, " --ca clients", ""} {
		s := newSite(t, "--nodes a")
		current := s.files()[clientTrustFile]
		s.run("--rotate-ca trust --skip-check" + mistake)
		s.changes("--rotate-ca trust --skip-check"+right, clientTrustFile, stateFile, "node-1/ca.pem")
		s.changes("--rotate-ca trust --skip-check" + right)
		if got := s.files()[clientTrustFile]; got != current+root {
			t.Errorf("after trust%s: ca.pem = %s, want the current CA and the right root", mistake, got)
		}

		s.run("--rotate-ca reissue --skip-check" + certificate)
		s.run("--rotate-ca drop --skip-check")
		if got := s.files()[clientTrustFile]; got != root {
			t.Errorf("after trust%s: ca.pem = %s, want only the right root", mistake, got)
		}
	}
}

func TestAnAbandonedChangeOfCACanBeRepeated(t *testing.T) {
	own, _, _ := ownRoot(t)
	s := newSite(t, "--nodes a")
	want := s.inUse()
	offered := map[string]bool{}
	for _, options := range []string{"", own, "", " --ca nodes", " --ca clients"} {
		s.run("--rotate-ca trust --skip-check" + options)
		trusted := s.files()[clientTrustFile] + s.files()["node-1/node-ca.pem"]
		if offered[trusted] {
			t.Errorf("trust%s: got an abandoned CA, want a new one", options)
		}
		offered[trusted] = true

		s.run("--rotate-ca abandon --skip-check")
		s.changes("--rotate-ca abandon --skip-check")
		if got := s.inUse(); !maps.Equal(got, want) {
			t.Fatalf("after trust%s and abandon: got the files %v, want %v", options, got, want)
		}
	}

	s.run("--rotate-ca trust --skip-check")
	s.run("--rotate-ca reissue --skip-check")
	s.rejects("--rotate-ca abandon --skip-check", "finish it with --rotate-ca drop")
	s.run("--rotate-ca drop --skip-check")
}
