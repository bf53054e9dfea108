//go:build containers

package containers

import (
	"regexp"
	"strings"
	"testing"
)

// The cluster has no route out, so a library that tried to pull an image would fail.
func TestTestcontainersStartsTheImage(t *testing.T) {
	const installed, programs = "bin/testcontainers/", "test/packaging/containers/testdata/"
	loaded := shell{t, nil}.run("docker load --quiet --input " + installed + "image.tar")
	image := strings.TrimSpace(strings.TrimPrefix(loaded, "Loaded image:"))
	for _, library := range []struct {
		name, command string
		containers    int
	}{
		{"Java", installed + "java/java -XX:TieredStopAtLevel=1 -cp '" + installed + "java/*:" + installed + "java' RoundTrip", 3},
		{"Go", installed + "go", 1},
		{"Python", installed + "python/bin/python " + programs + "round_trip.py", 1},
		{"Node", "NODE_PATH=" + installed + "node/node_modules " + installed + "nodejs/bin/node " + programs + "round_trip.cjs", 1},
	} {
		t.Run(library.name, func(t *testing.T) {
			s := shell{t, []string{
				"TESTCONTAINERS_RYUK_DISABLED=true", "TESTCONTAINERS_CHECKS_DISABLE=true",
				"TESTCONTAINERS_HOST_OVERRIDE=localhost", // inside a container, Java would pull an image to find the host
			}}
			out := s.run(library.command + " " + image)
			if strings.Count(out, "consumed two loaves") != library.containers {
				t.Errorf("the program printed:\n%s\nwant \"consumed two loaves\" %d times", out, library.containers)
			}
			t.Log(regexp.MustCompile(`started in \d+ ms`).FindAllString(out, -1))
		})
	}
}
