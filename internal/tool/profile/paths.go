package profile

import (
	"net/url"
	"path/filepath"
	"regexp"
	"strings"

	"barnabas/internal/java/properties"
	"barnabas/internal/security/jaas"
)

// pathReference matches the ${provider:path:key} of a config provider.
var pathReference = regexp.MustCompile(`\$\{([^}:]*):([^}:]+):([^}]*)\}`)

// makePathsAbsolute lets a profile find its files from any working directory. dir is the present one.
func makePathsAbsolute(props map[string]string, dir string) {
	for name, value := range props {
		if name == "sasl.jaas.config" {
			value = jaas.ReplaceOptions(value, func(option, value string) string { return absoluteSetting(option, value, dir) })
		} else {
			value = absoluteSetting(name, value, dir)
		}

		props[name] = pathReference.ReplaceAllStringFunc(value, func(reference string) string {
			m := pathReference.FindStringSubmatch(reference)
			// A reference cannot hold a path with its own delimiters.
			if !readsAnyPath(props, m[1]) || strings.ContainsAny(dir, ":}") {
				return reference
			}
			return "${" + m[1] + ":" + absolute(m[2], dir) + ":" + m[3] + "}"
		})
	}
}

// absoluteSetting returns the value of a property or a JAAS option, with an absolute path if it names a file.
func absoluteSetting(name, value, dir string) string {
	path := strings.TrimSpace(value)
	if path == "" || properties.HasReference(path) {
		return value
	}

	switch {
	case strings.HasSuffix(name, "store.location"):
		return absolute(path, dir)
	case name == "keyTab" || name == "ticketCache":
		return absolute(strings.TrimPrefix(strings.TrimPrefix(path, "FILE:"), "file:"), dir)
	case name == "sasl.oauthbearer.token.endpoint.url" && strings.HasPrefix(path, "file:") && !strings.HasPrefix(path, "file:/"):
		return (&url.URL{Scheme: "file", Path: absolute(strings.TrimPrefix(path, "file:"), dir)}).String()
	}
	return value
}

// readsAnyPath reports whether a config provider reads files. One with allowed.paths is left alone,
// since it compares the paths as they are written.
func readsAnyPath(props map[string]string, provider string) bool {
	prefix := "config.providers." + provider + "."
	class := strings.TrimSpace(props[prefix+"class"])
	readsFiles := strings.HasSuffix(class, ".FileConfigProvider") || strings.HasSuffix(class, ".DirectoryConfigProvider")
	return readsFiles && props[prefix+"param.allowed.paths"] == ""
}

func absolute(path, dir string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}
