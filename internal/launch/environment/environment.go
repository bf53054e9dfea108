// Package environment translates a container's environment variables into
// broker properties, as the Confluent, Apache, Bitnami and wurstmeister images
// do in their entrypoint scripts.
//
// It reads mounted files, but writes nothing and runs no command. A property
// that is set explicitly always wins over one that it derives.
package environment

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/java/properties"
	"barnabas/internal/java/textfile"
)

// Options are the arguments of [Load].
type Options struct {
	Variables []string // NAME=value, as from os.Environ
	Root      string   // where the images' mount points are looked up; "/" outside tests
	File      string   // the base server.properties; if empty, a mounted one is used
	Overrides []string
	JVM       config.JVMOptions
}

// Result is what the environment asks for besides properties.
type Result struct {
	JVM       config.JVMOptions
	ClusterID string            // for a new cluster
	Users     map[string]string // passwords of the SCRAM users to create
	Topics    []Topic
	Apply     []string // files that declare topics, users and so on
	NoEffect  []string // variables that only a JVM or an entrypoint script would use

	// AdminPassword is that of the SCRAM user admin, whom only a new cluster gets.
	AdminPassword string
}

// translator is the state of one Load.
type translator struct {
	*config.Loader
	vars    map[string]string
	root    string
	hasFile bool
	result  Result
}

// Load adds the base file, the variables, the overrides and the images' defaults
// to l. Problems are recorded in l; the error is that of reading the file.
func Load(l *config.Loader, o Options) (Result, error) {
	t := &translator{Loader: l, vars: map[string]string{}, root: o.Root, result: Result{JVM: o.JVM}}
	for _, variable := range o.Variables {
		name, value, _ := strings.Cut(variable, "=")
		t.vars[name] = value
	}

	exclusive := t.find("/bitnami/kafka/config/server.properties")
	file := cmp.Or(o.File, exclusive, t.find("/mnt/shared/config/server.properties", "/opt/bitnami/kafka/config/server.properties"))
	if t.hasFile = file != ""; t.hasFile {
		if err := l.ReadFile(file); err != nil {
			return Result{}, err
		}
	}

	if o.File == "" && exclusive != "" {
		t.Warn(exclusive, "this file disables the mapping of variables to properties, as in the Bitnami image")
	} else {
		t.mapVariables()
	}
	l.Override(o.Overrides)

	t.applyDefaults()
	t.applySecretFiles()
	if t.isBitnami() {
		t.applyBitnami()
	}

	t.readClusterID()
	t.readTopics()
	t.readApply()
	t.result.AdminPassword = t.vars["BARNABAS_ADMIN_PASSWORD"]
	return t.result, nil
}

func oneOf(patterns ...string) *regexp.Regexp {
	return regexp.MustCompile("^(" + strings.Join(patterns, "|") + ")$")
}

// mapVariables sets a property for each variable that names one.
func (t *translator) mapVariables() {
	var (
		// Kubernetes injects these for every service whose name starts with kafka.
		injected = oneOf(`.*_SERVICE_(HOST|PORT(_\w+)?)`, `.*_PORT_\d+_(TCP|UDP|SCTP)(_\w+)?`)
		// These describe the image, or are read elsewhere.
		reserved = oneOf(`VERSION|HOME|OPTS|JMX_OPTS|ENABLE_KRAFT|(KRAFT_)?CLUSTER_ID|CREATE_TOPICS(_SEPARATOR)?|INITIAL_CONTROLLERS`,
			`(ZOOKEEPER_)?SSL_\w+_(FILENAME|CREDENTIALS)`, `(ZOOKEEPER_)?TLS_\w+|ZOOKEEPER_PROTOCOL`,
			`(CLIENT|INTER_BROKER|CONTROLLER|ZOOKEEPER|CERTIFICATE)_(USER|PASSWORD)S?(_FILE)?`)
		unused = oneOf(`\w+_OPTS|DEBUG|LOG|(TOOLS_)?LOG4J_\w+|JMX_\w+|CLIENT_(LISTENER_NAME|SASL_MECHANISM)`)
	)

	names := slices.Sorted(maps.Keys(t.vars))
	for _, name := range []string{"HOSTNAME_COMMAND", "PORT_COMMAND", "BROKER_ID_COMMAND", "RACK_COMMAND", "CUSTOM_INIT_SCRIPT"} {
		if t.vars[name] != "" {
			t.Warn(name, "commands from the environment are not run; pass the result in a KAFKA_ variable instead")
		}
	}

	var mapped []string
	for _, name := range names {
		switch rest, ok := strings.CutPrefix(name, "KAFKA_"); {
		case strings.HasPrefix(name, "CONFLUENT_"):
			t.result.NoEffect = append(t.result.NoEffect, name)
		case !ok, reserved.MatchString(rest), injected.MatchString(name):
		case strings.HasSuffix(name, "_PORT") && strings.Contains(t.vars[name], "://"): // also injected
		case unused.MatchString(rest):
			t.result.NoEffect = append(t.result.NoEffect, name)
		case t.vars["KAFKA_CFG_"+rest] == "":
			mapped = append(mapped, name)
		}
	}

	// Keys with a listener prefix need the listeners' names, so they go last.
	for _, prefixed := range []bool{false, true} {
		for _, name := range mapped {
			if key := propertyName(name); strings.HasPrefix(key, listenerPrefix) == prefixed {
				t.setVariable(name, t.restoreListenerName(key))
			}
		}
	}
}

func (t *translator) setVariable(name, key string) {
	value := unescape(t.vars[name])
	if strings.Contains(value, "_{HOSTNAME_COMMAND}") || strings.Contains(value, "_{PORT_COMMAND}") {
		t.Reject(name, "depends on HOSTNAME_COMMAND or PORT_COMMAND, which are not run; write the host and port into the value")
		return
	}
	// Compose turns an undefined ${X} into an empty value, which means unset
	// except where it is the way to switch something off.
	if value != "" || strings.HasSuffix(key, ".identification.algorithm") || strings.HasSuffix(key, ".listen") {
		t.Set(name, key, value)
	} else if key == "zookeeper.connect" && t.value(key) == "" && t.value("process.roles") == "" {
		t.Warn(name, "the variable is empty, so the broker runs a cluster of its own on the embedded ZooKeeper")
	}
}

const listenerPrefix = "listener.name."

func propertyName(variable string) string {
	name := strings.ToLower(strings.TrimPrefix(strings.TrimPrefix(variable, "KAFKA_"), "CFG_"))
	name = strings.NewReplacer("___", "-", "__", "_", "_", ".").Replace(name)
	return strings.NewReplacer("scram.sha.", "scram-sha-", "clientcnxnsocket", "clientCnxnSocket", "client.cnxn.socket", "clientCnxnSocket").Replace(name)
}

// restoreListenerName puts the underscores back into a prefix such as
// listener.name.sasl.ssl., if a listener has that name.
func (t *translator) restoreListenerName(key string) string {
	restored, longest := key, 0
	for _, name := range t.listenerNames() {
		name = strings.ToLower(name)
		rest, ok := strings.CutPrefix(key, listenerPrefix+strings.ReplaceAll(name, "_", ".")+".")
		if candidate := listenerPrefix + name + "." + rest; ok && len(name) > longest && config.Known(candidate) {
			restored, longest = candidate, len(name)
		}
	}
	return restored
}

// unescape reads a value as Kafka does after the image has written it into a
// properties file. A value of several lines, such as a PEM block, stays whole.
func unescape(value string) string {
	value = strings.TrimSpace(value)
	if entries, malformed := properties.Parse("key=" + value); len(entries) == 1 && len(malformed) == 0 {
		return entries[0].Value
	}
	return strings.ReplaceAll(value, "\\\n", "")
}

// value returns a property, or "" if it is unset.
func (t *translator) value(key string) string {
	text, _ := t.Get(key)
	return text
}

// setDefault sets a property unless it is set or the value is empty.
func (t *translator) setDefault(source, key, value string) {
	if _, set := t.Get(key); !set && value != "" {
		t.Set(source, key, value)
	}
}

func (t *translator) anySet(variables ...string) bool {
	return slices.ContainsFunc(variables, func(name string) bool { return t.vars[name] != "" })
}

// find returns the first of the paths that exists under the root, or "". A path
// that is inaccessible counts, so that reading it reports the cause.
func (t *translator) find(paths ...string) string {
	for _, path := range paths {
		path = filepath.Join(t.root, path)
		if _, err := os.Stat(path); err == nil || os.IsPermission(err) {
			return path
		}
	}
	return ""
}

// readSecret returns the trimmed content of a file that a variable refers to.
func (t *translator) readSecret(variable, path string) string {
	data, err := textfile.Read(path, properties.MaxFileSize)
	if err != nil {
		t.Reject(variable, err.Error())
	}
	return strings.TrimSpace(string(data))
}

// list splits at commas, semicolons and whitespace.
func list(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r == ';' || r <= ' ' })
}

func (t *translator) listenerNames() []string {
	names := list(strings.ToUpper(cmp.Or(t.value("listeners"), t.value("advertised.listeners"))))
	for i := range names {
		names[i], _, _ = strings.Cut(names[i], "://")
	}
	return names
}

// listenersWith returns the broker listeners whose security protocol contains
// "SSL" or "SASL". For "SSL" it includes the controller listeners of a quorum, which
// share the stores.
func (t *translator) listenersWith(layer string) []string {
	protocols := map[string]string{}
	for pair := range strings.SplitSeq(strings.ToUpper(t.value("listener.security.protocol.map")), ",") {
		name, protocol, _ := strings.Cut(pair, ":")
		protocols[strings.TrimSpace(name)] = protocol
	}
	names, controllers := t.listenerNames(), list(strings.ToUpper(t.value("controller.listener.names")))
	if strings.HasSuffix(layer, "SSL") && t.severalNodes() {
		names, controllers = append(names, controllers...), nil
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return slices.Contains(controllers, name) || !strings.Contains(cmp.Or(protocols[name], name), layer)
	})
}

func (t *translator) interBrokerListener() string {
	return strings.ToUpper(cmp.Or(t.value("inter.broker.listener.name"), t.value("security.inter.broker.protocol"), "PLAINTEXT"))
}
