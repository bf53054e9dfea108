package metrics

import (
	"archive/zip"
	"cmp"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/metrics/jmx"
)

// settings configure one endpoint.
type settings struct {
	origin   string // the property or option, for errors
	address  string
	ruleFile string // "" for the built-in rules
	naming   jmx.Naming
	pprof    bool
}

// readSettings returns an endpoint for each JMX exporter among the Java agents,
// and one for http.listen.
func readSettings(c *config.Broker, log *slog.Logger) (all []settings, err error) {
	if port := c.JVM().Property("com.sun.management.jmxremote.port"); port != "" {
		log.Warn("JMX over RMI is not served; use http.listen for Prometheus metrics", "jmx_port", port)
	}

	for _, agent := range c.JVM().Agents() {
		s, isExporter, err := parseAgent(agent)
		if err != nil {
			return nil, err
		}
		if !isExporter {
			jar, _, _ := strings.Cut(agent, "=") // its arguments may hold secrets
			log.Warn("ignoring Java agent", "jar", jar)
		} else if !slices.Contains(all, s) { // KAFKA_OPTS and EXTRA_ARGS may both have it
			all = append(all, s)
		}
	}

	own := settings{origin: "http.listen", address: c.String("http.listen"), ruleFile: c.String("metrics.rules.file"), pprof: c.Bool("http.pprof.enable")}
	if own.address != "" {
		if all, err = addListener(all, own); err != nil {
			return nil, err
		}
	} else if own.ruleFile != "" || own.pprof {
		log.Warn("metrics.rules.file and http.pprof.enable have no effect without http.listen")
	}

	if naming, forced := map[string]jmx.Naming{"0.x": jmx.Naming0, "1.x": jmx.Naming1}[c.String("metrics.rules.naming")]; forced {
		for i := range all {
			all[i].naming = naming
		}
	}
	return all, nil
}

// addListener adds the endpoint of http.listen. On an agent's port it takes that
// agent's place and keeps its rule file, which may restrict access.
func addListener(agents []settings, own settings) ([]settings, error) {
	port, ok := portOf(own.address)
	if !ok {
		return nil, fmt.Errorf("invalid http.listen=%s: expected HOST:PORT or :PORT, such as 127.0.0.1:9404", own.address)
	}
	for i, agent := range agents {
		if other, _ := portOf(agent.address); other != port || port == 0 {
			continue
		}
		if cmp.Or(own.ruleFile, agent.ruleFile) != agent.ruleFile {
			return nil, fmt.Errorf("metrics.rules.file and %s name different rule files for port %d", agent.origin, port)
		}
		own.ruleFile, own.naming = agent.ruleFile, agent.naming
		agents[i] = own
		return agents, nil
	}
	return append(agents, own), nil
}

func portOf(address string) (uint64, bool) {
	_, text, _ := net.SplitHostPort(address)
	port, err := strconv.ParseUint(text, 10, 16)
	return port, err == nil
}

// parseAgent reads JAR=[HOST:]PORT:RULES. Installations rename the jar, so the
// form of the arguments identifies the exporter as well as its name does.
func parseAgent(agent string) (s settings, isExporter bool, err error) {
	jar, arguments, _ := strings.Cut(agent, "=")
	s.origin = "-javaagent:" + agent
	named := regexp.MustCompile(`(?i)jmx.?(prometheus|exporter)|prometheus.?jmx`).MatchString(filepath.Base(jar))
	hasRules := strings.HasSuffix(arguments, ".yml") || strings.HasSuffix(arguments, ".yaml")
	m := regexp.MustCompile(`^(?:([\w.-]+|\[.+\]):)?(\d+):(.+)$`).FindStringSubmatch(arguments)
	if !named && (m == nil || !hasRules) || hasRules && !strings.Contains(arguments, ":") { // without a port, it only pushes to OpenTelemetry
		return s, false, nil
	}
	if m != nil {
		s.address, s.ruleFile, s.naming = m[1]+":"+m[2], m[3], namingOf(jar)
	}
	if _, ok := portOf(s.address); !ok {
		return s, true, fmt.Errorf("invalid %s: expected JAR=[HOST:]PORT:RULES", s.origin)
	}
	return s, true, nil
}

// namingOf finds the exporter's major version in the jar's name or, failing
// that, in its content: 1.x bundles version 1 of the Prometheus client.
func namingOf(jar string) jmx.Naming {
	if m := regexp.MustCompile(`(\d+)(\.\d+)+`).FindStringSubmatch(filepath.Base(jar)); m != nil {
		if m[1] == "0" {
			return jmx.Naming0
		}
		return jmx.Naming1
	}
	archive, err := zip.OpenReader(jar)
	if err != nil {
		return jmx.Naming0
	}
	defer archive.Close()
	if slices.ContainsFunc(archive.File, func(f *zip.File) bool { return strings.Contains(f.Name, "io/prometheus/metrics/model/") }) {
		return jmx.Naming1
	}
	return jmx.Naming0
}
