package service

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"barnabas/internal/java/properties"
	"barnabas/internal/java/textfile"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/quorum"
)

// serverLine is the value of server.N: host:port[:port][:type][;[host:]port]. Of several
// addresses separated by "|", the first is used.
const serverLine = `^(\[[^\]]+\]|[^:;|]*):(\d+)(?::\d+)?(?:\|[^;]*?)?(?::(?i:(participant|observer)))?(?:;(?:(\[[^\]]+\]|[^:]*):)?(\d+))?$`

// member is a server.N line.
type member struct {
	id, host, port         string
	observer               bool
	clientHost, clientPort string
}

// takeEnsemble removes the settings of an ensemble from props, and returns them as
// flags. A single server runs standalone, unless its directory is a quorum's.
func takeEnsemble(props map[string]string) (flags []string, err error) {
	members, err := takeMembers(props)
	if err != nil || len(members) == 0 {
		return nil, err
	}
	dir := props["dataDir"]
	if dir == "" {
		return nil, nil // checkZooKeeper rejects it
	}
	if len(members) == 1 && !quorum.IsDir(vfs.OS, dir) {
		return nil, members[0].applyClientAddress(props)
	}

	if err := checkEnsemble(props); err != nil {
		return nil, err
	}

	text, err := textfile.Read(filepath.Join(dir, "myid"), 1<<10)
	if err != nil {
		return nil, fmt.Errorf("a server of an ensemble needs its id, the N of its server.N line, in the file myid of dataDir: %w", err)
	}
	id := strings.TrimSpace(string(text))
	if n, err := strconv.ParseUint(id, 10, 31); err == nil {
		id = strconv.FormatUint(n, 10)
	}

	var own *member
	var voters []string
	for i, m := range members {
		if m.id == id {
			own = &members[i]
		}
		if !m.observer {
			voters = append(voters, m.id+"@"+m.host+":"+m.port)
		}
	}
	if own == nil {
		return nil, fmt.Errorf("%s has the id %.20q, but there is no server.N line for it", filepath.Join(dir, "myid"), id)
	}

	listen := own.host
	if strings.EqualFold(props["quorumListenOnAllIPs"], "true") {
		listen = ""
	}
	flags = []string{"--id=" + own.id, "--voters=" + strings.Join(voters, ","), "--peer-listen=" + listen + ":" + own.port}
	if own.observer {
		flags = append(flags, "--observer="+own.host+":"+own.port)
	}
	if logs := props["dataLogDir"]; logs != "" {
		flags = append(flags, "--apache-log-dir="+logs)
	}

	applied := []string{"dataLogDir", "quorumListenOnAllIPs", "peerType", "sslQuorum"}
	if strings.EqualFold(props["sslQuorum"], "true") { // read through --security-config
		for _, key := range []string{"keyStore.location", "keyStore.password", "keyStore.type", "trustStore.location", "trustStore.password",
			"trustStore.type", "clientAuth", "hostnameVerification", "enabledProtocols", "ciphersuites"} {
			applied = append(applied, "ssl.quorum."+key)
		}
	}
	for _, key := range applied {
		delete(props, key)
	}
	return flags, own.applyClientAddress(props)
}

// loadZooKeeperFile rejects a server.N line that would be lost, and leave a smaller
// ensemble or a standalone server: one that is misspelled or repeats an id.
func loadZooKeeperFile(file string) (map[string]string, error) {
	text, err := textfile.Read(file, properties.MaxFileSize)
	if err != nil {
		return nil, err
	}
	repaired, _ := properties.Repair(string(text))
	entries, _ := properties.Parse(repaired) // Load reports the malformed ones
	key, servers := regexp.MustCompile(`^(?i:servers?)[._-]?0*(\d+)$`), map[string]string{}
	for _, e := range entries {
		m, value := key.FindStringSubmatch(e.Key), strings.TrimSpace(e.Value)
		switch {
		case m == nil:
		case !strings.HasPrefix(e.Key, "server."):
			return nil, fmt.Errorf("%s:%d: unknown setting %s; did you mean server.%s?", file, e.Line, e.Key, m[1])
		case servers[m[1]] != "" && servers[m[1]] != value:
			return nil, fmt.Errorf("%s:%d: server.%s is set twice; give each server its own id", file, e.Line, m[1])
		default:
			servers[m[1]] = value
		}
	}
	return properties.Load(file)
}

func takeMembers(props map[string]string) (members []member, err error) {
	if file := props["dynamicConfigFile"]; file != "" {
		dynamic, err := loadZooKeeperFile(file)
		if err != nil {
			return nil, fmt.Errorf("dynamicConfigFile: %w", err)
		}
		delete(dynamic, "version")
		delete(props, "dynamicConfigFile")
		maps.Copy(props, dynamic)
	}

	syntax := regexp.MustCompile(serverLine)
	var keys []string
	for _, key := range cli.SortedKeys(props) {
		if strings.HasPrefix(key, "server.") {
			keys = append(keys, key)
		}
	}

	for _, key := range keys {
		id, err := strconv.ParseUint(strings.TrimPrefix(key, "server."), 10, 31)
		m := syntax.FindStringSubmatch(strings.TrimSpace(props[key]))
		switch {
		case err == nil && m != nil:
			members = append(members, member{strconv.FormatUint(id, 10), m[1], m[2], strings.EqualFold(m[3], "observer"), m[4], m[5]})
			delete(props, key)
		case len(keys) > 1 || strings.Contains(props[key], ";"): // a standalone server does not need its line
			return nil, fmt.Errorf("%s=%s: expected server.N=host:port:port, optionally with :observer and ;clientPort", key, props[key])
		}
	}
	return members, nil
}

func (m member) applyClientAddress(props map[string]string) error {
	if m.clientPort == "" {
		return nil
	}
	if port := props["clientPort"]; port != "" && port != m.clientPort {
		return fmt.Errorf("clientPort=%s differs from the client port %s of server.%s", port, m.clientPort, m.id)
	}
	props["clientPort"] = m.clientPort
	if !net.ParseIP(strings.Trim(m.clientHost, "[]")).IsUnspecified() {
		props["clientPortAddress"] = cmp.Or(m.clientHost, props["clientPortAddress"])
	}
	return nil
}

func checkEnsemble(props map[string]string) error {
	var problems []error
	for _, key := range cli.SortedKeys(props) {
		if strings.HasPrefix(key, "group.") || strings.HasPrefix(key, "weight.") || key == "oraclePath" {
			problems = append(problems, fmt.Errorf("%s: only majority quorums are supported; remove it or run Apache ZooKeeper", key))
		}
	}
	return errors.Join(problems...)
}
