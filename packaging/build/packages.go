package main

import (
	"cmp"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	"github.com/goreleaser/nfpm/v2/rpm"
)

const debianCopyright = `Format: https://www.debian.org/doc/packaging-manuals/copyright-format/1.0/
Upstream-Name: barnabas
Comment: THIRD_PARTY_LICENSES has the licenses of the linked modules.

Files: *
Copyright: The Barnabas authors
License: Apache-2.0
 See /usr/share/common-licenses/Apache-2.0.
`

func (t *target) writeDeb(w io.Writer) error {
	return t.writePackage(w, deb.Default, "passwd", "/lib/systemd/system", "vendor-completions")
}

func (t *target) writeRPM(w io.Writer) error {
	return t.writePackage(w, rpm.DefaultRPM, "/usr/sbin/useradd", "/usr/lib/systemd/system", "site-functions")
}

// writePackage takes what differs between distributions: the dependency that
// provides useradd, and the directories of units and of zsh completions.
func (t *target) writePackage(w io.Writer, format nfpm.Packager, useradd, unitDir, zshDir string) error {
	source := func(name string) string { return filepath.Join(t.source, "packaging", name) }
	info := &nfpm.Info{
		Name: "barnabas", Arch: t.arch, Platform: t.os, Version: t.version, MTime: t.time, DisableGlobbing: true,
		Section: "net", License: "Apache-2.0", Maintainer: "The Barnabas authors",
		Description: "Apache Kafka broker in one static binary, with an embedded ZooKeeper",
	}
	docs := t.docs
	if info.Depends = []string{useradd}; format == nfpm.Packager(deb.Default) {
		info.Depends, info.Deb.Predepends = nil, info.Depends // for the preinst script
		docs = append(slices.Clone(docs), file{path: "copyright", data: []byte(debianCopyright)})
	}
	info.RPM.BuildHost = "localhost"
	info.Scripts = nfpm.Scripts{PreInstall: source("linux/preinstall"), PostInstall: source("linux/postinstall"), PreRemove: source("linux/preremove")}
	info.Contents = files.Contents{
		{Source: source("linux/barnabas.service"), Destination: unitDir + "/barnabas.service", FileInfo: &files.ContentFileInfo{Mode: 0o644, MTime: t.time}},
		{Source: source("server.properties"), Destination: "/etc/barnabas/server.properties", Type: files.TypeConfigNoReplace,
			FileInfo: &files.ContentFileInfo{Mode: 0o640, Group: "barnabas", MTime: t.time}}, // it may hold passwords
	}
	for i, f := range slices.Concat(t.systemFiles(), under("usr/share/doc/barnabas", docs), []file{
		{path: "usr/share/bash-completion/completions/barnabas", data: t.completions["bash"]},
		{path: "usr/share/zsh/" + zshDir + "/_barnabas", data: t.completions["zsh"]},
		{path: "usr/share/fish/vendor_completions.d/barnabas.fish", data: t.completions["fish"]},
	}) {
		content := &files.Content{Source: f.target, Destination: "/" + f.path, Type: files.TypeSymlink, FileInfo: &files.ContentFileInfo{Mode: 0o777, MTime: t.time}}
		if f.target == "" { // nfpm reads content from disk only
			content.Source, content.Type = filepath.Join(t.work, strconv.Itoa(i)), files.TypeFile
			content.FileInfo.Mode = fs.FileMode(cmp.Or(f.mode, 0o644))
			if err := os.WriteFile(content.Source, f.data, 0o600); err != nil {
				return err
			}
		}
		info.Contents = append(info.Contents, content)
	}
	return format.Package(nfpm.WithDefaults(info), w)
}
