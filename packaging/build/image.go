package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// The volume and the user id are those of the Apache and Confluent images, so
// that their volumes can be taken over. The Dockerfile repeats them.
const (
	volume   = "/var/lib/kafka/data"
	imageUID = 1000
)

// imageName is fully qualified, so that no runtime tries to pull it.
const imageName = "localhost/barnabas"

func (t *target) imageFiles() []file {
	var roots []byte // for identity providers with a public certificate
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			roots = append(roots, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	legal := slices.DeleteFunc(slices.Clone(t.docs), func(f file) bool { return strings.Contains(f.path, "/") })
	return slices.Concat(t.systemFiles(), under("usr/share/doc/barnabas", legal), []file{
		{path: "etc/passwd", data: fmt.Appendf(nil, "barnabas:x:%d:0::%s:/sbin/nologin\n", imageUID, volume)},
		{path: "etc/ssl/certs/ca-certificates.crt", data: roots},
		{path: "opt/kafka/bin", target: "/usr/lib/barnabas/bin"},
		{path: "tmp/", mode: 0o1777},
		{path: volume[1:] + "/", mode: 0o775, uid: imageUID},
	})
}

func (t *target) image() (v1.Image, error) {
	var content bytes.Buffer
	compressed, _ := gzip.NewWriterLevel(&content, gzip.BestCompression) // only an invalid level fails
	if err := errors.Join(t.writeTar(compressed, t.imageFiles()), compressed.Close()); err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content.Bytes())), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	base, err = mutate.ConfigFile(base, &v1.ConfigFile{OS: t.os, Architecture: t.arch, Created: v1.Time{Time: t.time}, RootFS: v1.RootFS{Type: "layers"}, Config: v1.Config{
		User: fmt.Sprintf("%d:0", imageUID), WorkingDir: volume, Env: []string{"PATH=/usr/bin:/usr/lib/barnabas/bin"},
		Cmd:     []string{"barnabas", "start", "--from-env"},
		Volumes: map[string]struct{}{volume: {}}, ExposedPorts: map[string]struct{}{"9092/tcp": {}},
		Healthcheck: &v1.HealthConfig{Test: []string{"CMD", "barnabas", "health", "--from-env"}, Interval: 5 * time.Second, Timeout: 10 * time.Second, StartPeriod: 5 * time.Minute},
		Labels:      map[string]string{"org.opencontainers.image.version": t.version, "org.opencontainers.image.revision": t.commit},
	}})
	if err != nil {
		return nil, err
	}
	return mutate.AppendLayers(base, layer)
}

// writeImage writes an OCI layout with the manifest.json that "docker load" reads.
func (t *target) writeImage(w io.Writer) error {
	image, err := t.image()
	if err != nil {
		return err
	}
	dir, err := layout.Write(filepath.Join(t.work, t.name(), "image"), empty.Index)
	if err != nil {
		return err
	}
	var repoTags []string
	for _, tag := range []string{"latest", strings.NewReplacer("+", "_", "~", "_").Replace(t.version)} {
		name := imageName + ":" + tag
		names := map[string]string{"org.opencontainers.image.ref.name": tag, "io.containerd.image.name": name}
		platform := v1.Platform{OS: t.os, Architecture: t.arch}
		if err := dir.AppendImage(image, layout.WithAnnotations(names), layout.WithPlatform(platform)); err != nil {
			return err
		}
		repoTags = append(repoTags, name)
	}
	manifest, err := image.Manifest()
	if err != nil {
		return err
	}
	docker, err := json.Marshal(tarball.Manifest{{
		Config: "blobs/sha256/" + manifest.Config.Digest.Hex, Layers: []string{"blobs/sha256/" + manifest.Layers[0].Digest.Hex},
		RepoTags: repoTags,
	}})
	if err != nil {
		return err
	}
	files, err := readTree(string(dir), ".")
	if err != nil {
		return err
	}
	return t.writeTar(w, append(files, file{path: "manifest.json", data: docker}))
}
