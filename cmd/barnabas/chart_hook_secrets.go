package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"barnabas/internal/java/properties"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/provision"
)

const (
	// chartPods is the chart's limit for replicas. All get their certificates at once, because the
	// Job may not change a Secret when the cluster grows.
	chartPods = 32

	// initArchive is the only key of the Secret NAME-init.
	initArchive = "cluster.tar.gz"
)

// initProperties are the keys that the chart's template "barnabas.initProperties" reads from the Secret.
var initProperties = []string{
	"auto.create.topics.enable", "log.flush.visible.topics", "log.roll.by.retention.enable",
	"majority.leader.election.wait.ms", "password.encoder.secret",
}

// createSecrets creates NAME-init, which keeps the directory of barnabas init, and then NAME-security, which
// the pods mount. The second is derived from the first, so a run that was interrupted can be repeated.
// The Job may not read Secrets through the API. It finds those that exist among its mounts.
func createSecrets(c *cli.Call, isInstalled bool) error {
	name, mounts := c.Args.Text("create-secrets"), c.Args.Text("mounts")
	if mounts == "" || c.Args.Text("account") == "" {
		return cli.Usage("--create-secrets needs --mounts and --account.")
	}
	security, directory := name+"-security", name+"-init"

	_, err := os.Stat(filepath.Join(mounts, "security", "ca.pem"))
	if err == nil {
		c.Printf("The Secret %s exists, and stays as it is.\n", security)
		return nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	api, err := newSecretsAPI(c.Args.Text("account"), c.Args.Text("metadata"))
	if err != nil {
		return err
	}
	archive, err := os.ReadFile(filepath.Join(mounts, "init", initArchive))
	if errors.Is(err, fs.ErrNotExist) {
		// New Secrets would have another CA, another password for admin, and no key for the stored passwords.
		if isInstalled {
			return fmt.Errorf("the installed cluster's Secrets %s and %s are missing: restore one, "+
				"or see docs/operate/kubernetes.md#if-the-secrets-are-lost", security, directory)
		}
		archive, err = runInit(c.Context, name, api.namespace)
		if err != nil {
			return fmt.Errorf("barnabas init: %w", err)
		}
		err = api.create(c.Context, directory, map[string][]byte{initArchive: archive})
	}
	if err != nil {
		return err
	}

	files, err := podFiles(archive)
	if err != nil {
		return fmt.Errorf("%s of the Secret %s: %w", initArchive, directory, err)
	}
	if err := api.create(c.Context, security, files); err != nil {
		return err
	}
	c.Printf("Created the Secret %s from the directory of barnabas init, which is in the Secret %s.\n", security, directory)
	return nil
}

// runInit returns the directory of a new cluster as a compressed archive.
func runInit(ctx context.Context, name, namespace string) ([]byte, error) {
	dir, err := os.MkdirTemp("", "cluster")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	var hosts []string
	for pod := range chartPods {
		hosts = append(hosts, fmt.Sprintf("%s-%d.%s.svc", name, pod, namespace))
	}
	// The first run fixes the voters, and so the addresses in admin.properties, at the chart's three.
	for _, nodes := range [][]string{hosts[:3], hosts} {
		var stderr strings.Builder
		call := &cli.Call{Context: ctx, Out: io.Discard, Err: &stderr}
		if err := provision.Command().Execute(call, []string{"--out", dir, "--nodes", strings.Join(nodes, ",")}); err != nil {
			return nil, fmt.Errorf("%w\n%s", err, stderr.String())
		}
	}

	// admin.properties names ca.pem by a path that exists only in this pod.
	adminPath := filepath.Join(dir, "admin.properties")
	admin, err := os.ReadFile(adminPath)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(adminPath, bytes.ReplaceAll(admin, []byte(dir+"/"), nil), 0o600); err != nil {
		return nil, err
	}

	var archive bytes.Buffer
	compressor := gzip.NewWriter(&archive)
	writer := tar.NewWriter(compressor)
	err = errors.Join(writer.AddFS(os.DirFS(dir)), writer.Close(), compressor.Close())
	return archive.Bytes(), err
}

// podFiles returns the keys of NAME-security. They are those that the manual's commands give security.secret.
func podFiles(archive []byte) (map[string][]byte, error) {
	directory, err := unpack(archive)
	if err != nil {
		return nil, err
	}

	const serverProperties = "node-1/server.properties"
	sources := map[string]string{
		"admin.properties":      "admin.properties",
		"bootstrap.credentials": "node-1/bootstrap.credentials",
		"ca.pem":                "node-1/ca.pem",
		"node-ca.pem":           "node-1/node-ca.pem",
	}
	for pod := range chartPods {
		sources[fmt.Sprintf("node-%d.pem", pod)] = fmt.Sprintf("node-%d/node.pem", pod+1)
		sources[fmt.Sprintf("server-%d.pem", pod)] = fmt.Sprintf("node-%d/server.pem", pod+1)
	}
	files := map[string][]byte{}
	for key, source := range sources {
		if len(directory[source]) == 0 {
			return nil, fmt.Errorf("%s is missing", source)
		}
		files[key] = directory[source]
	}

	if len(directory[serverProperties]) == 0 {
		return nil, fmt.Errorf("%s is missing", serverProperties)
	}
	settings, err := properties.Read(bytes.NewReader(directory[serverProperties]))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", serverProperties, err)
	}
	for _, key := range initProperties {
		files[key] = []byte(settings[key])
	}
	return files, nil
}

// unpack returns the files of a compressed archive by their paths.
func unpack(archive []byte) (map[string][]byte, error) {
	decompressor, err := gzip.NewReader(bytes.NewReader(archive))
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for reader := tar.NewReader(decompressor); ; {
		header, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		}
		if err != nil {
			return nil, err
		}
		files[path.Clean(header.Name)], err = io.ReadAll(reader)
		if err != nil {
			return nil, err
		}
	}
}
