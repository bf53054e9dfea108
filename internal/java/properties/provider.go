package properties

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"barnabas/internal/java/textfile"
)

const providersKey = "config.providers"

// reference matches ${provider:key} and ${provider:path:key}.
var reference = regexp.MustCompile(`\$\{([^}:]*):(?:([^}:]*):)?([^}]*)\}`)

// conventionalNames mark a reference even where no provider is declared.
var conventionalNames = []string{"file", "dir", "directory", "env"}

// Providers are the config providers that a set of properties declares
// (KIP-421). Unlike Kafka, which leaves an unresolvable reference in place and
// so turns it into a password, they report it as an error.
type Providers struct {
	names []string
	props map[string]string
}

// NewProviders reads config.providers and config.providers.NAME.* from props.
func NewProviders(props map[string]string) Providers {
	return Providers{names: splitList(props[providersKey]), props: props}
}

// IsProviderKey reports whether a key declares or configures a provider.
func IsProviderKey(key string) bool {
	return key == providersKey || strings.HasPrefix(key, providersKey+".")
}

// HasReference reports whether a value contains the syntax of a reference.
func HasReference(value string) bool { return reference.MatchString(value) }

// Resolve returns a copy of props with every reference replaced. The error
// names each key that has an unresolvable one.
func Resolve(props map[string]string) (map[string]string, error) {
	providers, resolved := NewProviders(props), maps.Clone(props)
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(props)) {
		var err error
		if resolved[key], err = providers.Expand(props[key]); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", key, err))
		}
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	return resolved, nil
}

// Expand replaces the references in one value. Substituted text is not expanded
// again, and never appears in the error.
func (p Providers) Expand(value string) (string, error) {
	var failure error
	expanded := reference.ReplaceAllStringFunc(value, func(ref string) string {
		m := reference.FindStringSubmatch(ref)
		if failure != nil || len(p.names) == 0 && !slices.Contains(conventionalNames, m[1]) {
			return ref
		}
		if !slices.Contains(p.names, m[1]) && !slices.Contains(conventionalNames, m[1]) { // it may be part of a password
			failure = fmt.Errorf("cannot resolve a ${...} whose provider %s does not list", providersKey)
			return ref
		}
		text, err := p.lookup(m[1], m[2], m[3])
		if err != nil {
			failure = fmt.Errorf("cannot resolve %s: %w", ref, err)
		}
		return text
	})
	if failure != nil {
		return "", failure
	}
	return expanded, nil
}

func (p Providers) lookup(name, path, key string) (string, error) {
	if !slices.Contains(p.names, name) {
		return "", fmt.Errorf("%s does not list %q", providersKey, name)
	}
	prefix := providersKey + "." + name + "."
	setting := func(key string) string { return strings.TrimSpace(p.props[prefix+key]) }
	const kafka = "org.apache.kafka.common.config.provider."
	switch class := setting("class"); class {
	case kafka + "FileConfigProvider":
		return fromFile(path, key, setting("param.allowed.paths"))
	case kafka + "DirectoryConfigProvider":
		return fromDirectory(path, key, setting("param.allowed.paths"))
	case kafka + "EnvVarConfigProvider", "io.strimzi.kafka.EnvVarConfigProvider":
		return fromEnvironment(path, key, setting("param.allowlist.pattern"))
	case "":
		return "", fmt.Errorf("%sclass is not set", prefix)
	default:
		return "", fmt.Errorf("unsupported provider class %s; use %sFileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider", class, kafka)
	}
}

func fromFile(path, key, allowed string) (string, error) {
	path, err := allowedPath(path, allowed)
	if err != nil {
		return "", err
	}
	data, err := readRegular(path)
	if err != nil {
		return "", err
	}
	props, err := parseMap(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	value, ok := props[key]
	if !ok {
		return "", fmt.Errorf("%s has no key %q", path, key)
	}
	return value, nil
}

func fromDirectory(dir, name, allowed string) (string, error) {
	dir, err := allowedPath(dir, allowed)
	if err != nil {
		return "", err
	}
	if name != filepath.Base(name) {
		return "", fmt.Errorf("%q is not a file name", name)
	}
	data, err := readRegular(filepath.Join(dir, name))
	return string(data), err
}

// readRegular rejects pipes and devices, which could block a running broker.
func readRegular(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	return textfile.Read(path, MaxFileSize)
}

func allowedPath(path, allowed string) (string, error) {
	if path == "" {
		return "", errors.New("expected ${provider:path:key}")
	}
	if allowed == "" {
		return path, nil
	}
	for _, root := range splitList(allowed) {
		if rel, err := filepath.Rel(root, path); err == nil && filepath.IsLocal(rel) {
			return filepath.Clean(path), nil
		}
	}
	return "", fmt.Errorf("%s is outside the provider's allowed.paths", path)
}

func fromEnvironment(path, name, allowlist string) (string, error) {
	if path != "" {
		return "", errors.New("expected ${provider:VARIABLE}")
	}
	if allowlist != "" {
		pattern, err := regexp.Compile("^(?:" + allowlist + ")$")
		if err != nil {
			return "", fmt.Errorf("allowlist.pattern: %w", err)
		}
		if !pattern.MatchString(name) {
			return "", fmt.Errorf("%s does not match the provider's allowlist.pattern", name)
		}
	}
	value, ok := os.LookupEnv(name)
	if !ok {
		return "", fmt.Errorf("environment variable %s is not set", name)
	}
	return value, nil
}

func splitList(s string) []string {
	var items []string
	for item := range strings.SplitSeq(s, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}
