// Command build writes the release artifacts of "make dist": tarballs, deb and rpm
// packages, OCI images and their checksums. The same commit and Go version give
// the same bytes. It is a module of its own to keep its dependencies out of the
// product's.
package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

// release is what all artifacts share.
type release struct {
	source, out, work string // directories
	version, commit   string
	time              time.Time // of every file

	scripts     []string          // Kafka's script names, without .sh
	completions map[string][]byte // by shell
}

// target is a release for one platform.
type target struct {
	*release
	os, arch string
	binary   []byte
	docs     []file
}

func main() {
	var r release
	flag.StringVar(&r.source, "source", "../..", "root of the repository")
	flag.StringVar(&r.out, "out", "../../dist", "output directory")
	flag.StringVar(&r.version, "version", "", "version of the release")
	flag.StringVar(&r.commit, "commit", "", "commit of the release")
	epoch := flag.Int64("epoch", 0, "time of the commit in Unix seconds")
	platforms := flag.String("platforms", "", "OS/ARCH pairs, separated by spaces")
	onlyLicenses := flag.Bool("licenses", false, "write only "+licensesFile+", as the Dockerfile does")
	flag.Parse()
	r.time = time.Unix(*epoch, 0).UTC()
	var err error
	if *onlyLicenses {
		err = r.writeLicenses()
	} else {
		err = r.build(strings.Fields(*platforms))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

func (r *release) build(platforms []string) (err error) {
	if r.work, err = os.MkdirTemp("", "barnabas-dist-"); err != nil {
		return err
	}
	defer os.RemoveAll(r.work)
	if err := errors.Join(os.MkdirAll(r.out, 0o755), r.inspectBinary()); err != nil {
		return err
	}
	var sums bytes.Buffer
	for _, platform := range platforms {
		t, err := r.target(platform)
		if err != nil {
			return err
		}
		artifacts := map[string]func(io.Writer) error{".tar.gz": t.writeTarball}
		if t.os == "linux" {
			artifacts[".deb"], artifacts[".rpm"], artifacts[".image.tar"] = t.writeDeb, t.writeRPM, t.writeImage
		}
		for _, suffix := range slices.Sorted(maps.Keys(artifacts)) {
			var content bytes.Buffer
			name := t.name() + suffix
			if err := artifacts[suffix](&content); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			if err := os.WriteFile(filepath.Join(r.out, name), content.Bytes(), 0o644); err != nil {
				return err
			}
			fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(content.Bytes()), name)
			fmt.Printf("%5.1f MB  %s\n", float64(content.Len())/1e6, name)
		}
	}
	return os.WriteFile(filepath.Join(r.out, "SHA256SUMS"), sums.Bytes(), 0o644)
}

func (t *target) name() string { return fmt.Sprintf("barnabas-%s-%s-%s", t.version, t.os, t.arch) }

// run runs a program in the repository, with Go set to build for the target.
func (t *target) run(program string, args ...string) ([]byte, error) {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr, cmd.Env = t.source, os.Stderr, append(os.Environ(), "CGO_ENABLED=0", "GOOS="+t.os, "GOARCH="+t.arch)
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cmd, err)
	}
	return out, nil
}

func (t *target) compile() (path string, err error) {
	path = filepath.Join(t.work, t.name(), "barnabas")
	_, err = t.run("go", "build", "-trimpath", "-buildvcs=false", "-o", path,
		"-ldflags", fmt.Sprintf("-s -w -X main.version=%s -X main.commit=%s", t.version, t.commit), "./cmd/barnabas")
	return path, err
}

func (r *release) target(platform string) (*target, error) {
	t := &target{release: r}
	t.os, t.arch, _ = strings.Cut(platform, "/")
	path, err := t.compile()
	if err != nil {
		return nil, err
	}
	if t.binary, err = os.ReadFile(path); err != nil {
		return nil, err
	}
	t.docs, err = t.documentation()
	return t, err
}

// inspectBinary asks a binary for this machine for its script names and completions.
func (r *release) inspectBinary() error {
	host := &target{release: r, os: runtime.GOOS, arch: runtime.GOARCH}
	binary, err := host.compile()
	if err != nil {
		return err
	}
	links, err := host.run(binary, "install-links", filepath.Join(r.work, "links"))
	if err != nil {
		return err
	}
	for link := range strings.Lines(string(links)) {
		r.scripts = append(r.scripts, filepath.Base(strings.TrimSpace(link)))
	}
	r.completions = map[string][]byte{}
	for _, shell := range []string{"bash", "zsh", "fish"} {
		if r.completions[shell], err = host.run(binary, "completion", shell); err != nil {
			return err
		}
	}
	return nil
}
