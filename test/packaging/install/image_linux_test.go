//go:build interop

package install

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/real"

	"go.yaml.in/yaml/v3"
)

func decode(t *testing.T, unmarshal func([]byte, any) error, file string, into any) {
	t.Helper()
	if err := unmarshal(must(os.ReadFile(file))(t), into); err != nil {
		t.Fatal(err)
	}
}

func testImage(t *testing.T, archive string) {
	if size := must(os.Stat(archive))(t).Size(); size >= 22e6 {
		t.Errorf("the image has %d bytes, want less than 22 MB", size)
	}
	layout, volume, state := t.TempDir(), filepath.Join(t.TempDir(), "volume"), t.TempDir()
	run(t, "tar", "-xf", archive, "-C", layout)
	var docker []struct{ Config string }
	var image struct {
		Config struct{ Healthcheck struct{ Test []string } }
	}
	decode(t, json.Unmarshal, filepath.Join(layout, "manifest.json"), &docker)
	decode(t, json.Unmarshal, filepath.Join(layout, docker[0].Config), &image)

	for i, want := range []string{"0\n", "0\n1\n"} {
		name := fmt.Sprintf("barnabas-test-%d-%d", os.Getpid(), i)
		runc := func(args ...string) *exec.Cmd {
			return exec.Command("runc", append([]string{"--root", state}, args...)...)
		}
		inside := func(args ...string) *exec.Cmd { return runc(append([]string{"exec", name}, args...)...) }
		container := real.Start(t, "container", runc("run", "--bundle", unpack(t, layout, volume), name))
		t.Cleanup(func() { _ = runc("delete", "--force", name).Run() })
		container.UntilRunning(2*time.Minute, "starts", func() bool { return strings.Contains(container.Output(), "is ready") })
		container.UntilRunning(time.Minute, "is healthy", func() bool { return inside(image.Config.Healthcheck.Test[1:]...).Run() == nil })
		produce := inside("kafka-console-producer", "--bootstrap-server", "localhost:9092", "--topic", "t")
		produce.Stdin = strings.NewReader(fmt.Sprintln(i))
		real.Run(t, time.Minute, produce)
		if got := real.Run(t, time.Minute, inside("/opt/kafka/bin/kafka-console-consumer.sh", "--bootstrap-server", "localhost:9092", "--topic", "t", "--from-beginning", "--max-messages", fmt.Sprint(i+1))); got != want {
			t.Errorf("container %d consumed %q", i, got)
		}
		if code := container.Stop(); code != 0 {
			t.Errorf("exit status %d", code)
		}
	}
	if uid := must(os.Stat(filepath.Join(volume, "greetings-0")))(t).Sys().(*syscall.Stat_t).Uid; uid != 1000 {
		t.Errorf("the broker ran as user %d", uid)
	}
}

// unpack returns a fresh bundle with the environment and volume of the compose example.
func unpack(t *testing.T, layout, volume string) (bundle string) {
	var compose struct {
		Services map[string]struct {
			Environment map[string]string
			Volumes     []string
		}
	}
	decode(t, yaml.Unmarshal, "../../../packaging/compose/one-broker.yaml", &compose)
	service := compose.Services["kafka"]
	_, mountPoint, _ := strings.Cut(service.Volumes[0], ":")
	bundle = filepath.Join(t.TempDir(), "bundle")
	run(t, "umoci", "unpack", "--image", layout+":latest", bundle)
	if _, err := os.Stat(volume); err != nil { // Docker initializes a volume from the image
		run(t, "cp", "-a", filepath.Join(bundle, "rootfs", mountPoint), volume)
	}
	var spec map[string]any
	decode(t, json.Unmarshal, filepath.Join(bundle, "config.json"), &spec)
	process := spec["process"].(map[string]any)
	process["terminal"] = false
	for name, value := range service.Environment {
		process["env"] = append(process["env"].([]any), name+"="+value)
	}
	spec["mounts"] = append(spec["mounts"].([]any), map[string]any{"destination": mountPoint, "source": volume, "options": []string{"bind"}})
	if err := errors.Join(os.WriteFile(filepath.Join(bundle, "config.json"), must(json.Marshal(spec))(t), 0o644),
		os.WriteFile(filepath.Join(bundle, "rootfs/etc/hosts"), []byte("127.0.0.1 localhost kafka\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	return bundle
}
