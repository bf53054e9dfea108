package real

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// ProtoPackages returns the roots of two trees of public .proto files: that of
// googleapis-common-protos, and protoc's own includes.
func ProtoPackages(t testing.TB) (googleapis, includes string) {
	t.Helper()
	directory := filepath.Join(Cache(), "protoc")
	need(t, "protoc", filepath.Join(directory, ".complete"))
	return directory, filepath.Join(directory, "grpc_tools", "_proto")
}

// Protoc returns a command that runs the Protobuf compiler with its own includes.
func Protoc(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	directory, _ := ProtoPackages(t)
	cmd := Python(t, "-m", append([]string{"grpc_tools.protoc"}, args...)...)
	cmd.Env = append(cmd.Environ(), "PYTHONPATH="+directory)
	return cmd
}

// Wire returns the class path of Square's Wire, with which Confluent's Java serializers parse Protobuf.
func Wire(t testing.TB) string {
	t.Helper()
	need(t, "javac", "javac")
	need(t, "Wire", filepath.Join(Cache(), "wire", ".complete"))
	return filepath.Join(Cache(), "wire", "*")
}
