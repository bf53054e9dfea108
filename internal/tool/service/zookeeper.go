package service

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/security/zkauth"
	"barnabas/internal/tool/cli"
)

// zookeeperSettings are the keys of zookeeper.properties that are a flag of
// "barnabas zookeeper". unit follows the value.
var zookeeperSettings = map[string]struct{ flag, unit string }{
	"dataDir":                {"dir", ""},
	"tickTime":               {"tick-time", "ms"},
	"minSessionTimeout":      {"min-session-timeout", "ms"},
	"maxSessionTimeout":      {"max-session-timeout", "ms"},
	"maxClientCnxns":         {"max-client-connections", ""},
	"jute.maxbuffer":         {"max-buffer", ""},
	"4lw.commands.whitelist": {"words", ""},
	"DigestAuthenticationProvider.superDigest": {"super-digest", ""},
	"enforceQuota":            {"enforce-quota", ""},
	"extendedTypesEnabled":    {"ttl-nodes", ""},
	"ssl.keyStore.location":   {"ssl-keystore-location", ""},
	"ssl.trustStore.location": {"ssl-truststore-location", ""},
}

// zookeeperFlags translates zookeeper.properties, and ZooKeeper's system
// properties, to flags. ignored names the settings that have no effect.
func zookeeperFlags(file map[string]string, jvm config.JVMOptions) (flags, ignored []string, err error) {
	props := map[string]string{"maxClientCnxns": "60", "tickTime": "3000", "4lw.commands.whitelist": "srvr"} // ZooKeeper's defaults
	for _, key := range slices.Concat(cli.SortedKeys(zookeeperSettings), zkauth.UnsupportedRestrictions) {
		if value := cmp.Or(jvm.Property("zookeeper."+key), jvm.Property(key)); value != "" {
			props[key] = value
		}
	}
	maps.Copy(props, file)

	ensemble, err := takeEnsemble(props)
	if err != nil {
		return nil, nil, err
	}
	if err := checkZooKeeper(props); err != nil {
		return nil, nil, err
	}

	if strings.EqualFold(props["ssl.clientAuth"], "none") {
		delete(props, "ssl.trustStore.location")
	}
	delete(props, "ssl.clientAuth")

	flags = []string{"--listen=" + takeAddress(props, "clientPort"), "--ssl-listen=" + takeAddress(props, "secureClientPort")}
	for _, key := range cli.SortedKeys(props) {
		value := props[key]
		switch setting, ok := zookeeperSettings[key]; {
		case slices.Contains(zkauth.ServerSettings, key): // read through --security-config
		case strings.HasPrefix(key, "authProvider.") && strings.HasSuffix(value, ".SASLAuthenticationProvider"): // built in
		case !ok:
			ignored = append(ignored, key)
		case setting.unit != "" && value == "-1": // the default
		case setting.flag == "words":
			flags = append(flags, "--words=srvr,"+strings.ReplaceAll(value, " ", ""))
		default:
			flags = append(flags, "--"+setting.flag+"="+value+setting.unit)
		}
	}
	return append(flags, ensemble...), ignored, nil
}

// takeAddress removes a port and its address from props and returns host:port, or "".
func takeAddress(props map[string]string, key string) string {
	host, port := props[key+"Address"], props[key]
	delete(props, key)
	delete(props, key+"Address")
	if port == "" {
		return ""
	}
	return net.JoinHostPort(strings.Trim(host, "[]"), port)
}

func checkZooKeeper(props map[string]string) error {
	var problems []error
	reject := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	for _, key := range cli.SortedKeys(props) {
		value := props[key]
		_, notInteger := strconv.Atoi(value)
		switch {
		case slices.Contains(zkauth.UnsupportedRestrictions, key) && value != "" && !strings.EqualFold(value, "false"):
			reject("%s restricts access and is not supported; remove it or run Apache ZooKeeper", key)
		case notInteger != nil && (zookeeperSettings[key].unit != "" || strings.HasSuffix(key, "lientPort") || key == "maxClientCnxns"):
			reject("%s=%s: expected an integer", key, value)
		}
	}

	if props["dataDir"] == "" {
		reject("dataDir is not set")
	}
	if props["clientPort"] == "" && props["secureClientPort"] == "" {
		reject("neither clientPort nor secureClientPort is set")
	}
	if auth := strings.ToLower(props["ssl.clientAuth"]); props["secureClientPort"] != "" && auth != "none" && (auth == "want" || props["ssl.trustStore.location"] == "") {
		reject("secureClientPort needs ssl.clientAuth=none, or ssl.clientAuth=need with ssl.trustStore.location")
	}

	if dir := props["dataLogDir"]; dir != "" && filepath.Clean(dir) != filepath.Clean(props["dataDir"]) {
		// Starting from the snapshots alone would lose the latest transactions.
		if logs, err := os.ReadDir(filepath.Join(dir, "version-2")); len(logs) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) {
			reject("dataLogDir holds transaction logs, but the embedded ZooKeeper reads only dataDir; run \"barnabas zookeeper import --from %s --from-logs %s --dir NEW\", set dataDir=NEW and remove dataLogDir", problem.Quote(props["dataDir"]), problem.Quote(dir))
		}
	}
	return errors.Join(problems...)
}
