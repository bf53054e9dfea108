package service

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/config"
)

func TestAnEnsembleWithoutDataDirIsToldSo(t *testing.T) {
	props := map[string]string{"clientPort": "2181", "server.1": "a:1:2", "server.2": "b:1:2"}
	if _, _, err := zookeeperFlags(props, config.JVMOptions{}); err == nil || err.Error() != "dataDir is not set" {
		t.Errorf(`ensemble without dataDir: error = %v, want "dataDir is not set"`, err)
	}
}

func TestNoServerOfAnEnsembleIsLost(t *testing.T) {
	const both = "--id=1 --voters=1@a:1,2@b:1"
	for _, c := range [][3]string{
		{"1\n", "server.2=b:1:2\nserver.2=b:1:2", both},
		{"\ufeff01\r\n", "server.2=b:1:2", both},
		{"\xff\xfe1\x00\r\x00\n\x00", "server.2=b:1:2", both}, // from PowerShell's echo
		{"1", "server.1=b:1:2", "zoo.cfg:2: server.1 is set twice"},
		{"1", "Server.2=b:1:2", "did you mean server.2?"},
		{"1", "server2=b:1:2", "did you mean server.2?"},
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{"myid": c[0], "zoo.cfg": "server.1=a:1:2\n" + c[1]} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var flags []string
		props, err := loadZooKeeperFile(filepath.Join(dir, "zoo.cfg"))
		if err == nil {
			props["dataDir"] = dir
			flags, err = takeEnsemble(props)
		}
		if got := fmt.Sprint(flags, err); !strings.Contains(got, c[2]) {
			t.Errorf("myid %q and %q: %s, want %s", c[0], c[1], got, c[2])
		}
	}
}
