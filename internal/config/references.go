package config

import (
	"maps"
	"slices"
	"strings"

	"barnabas/internal/java/properties"
)

// allowedProvidersProperty is the system property that lists the permitted classes.
const allowedProvidersProperty = "org.apache.kafka.automatic.config.providers"

// withAllowedProviders returns a layer without the providers that the JVM options
// forbid, and reports those.
func withAllowedProviders(layer map[string]string, jvm JVMOptions, p *problems) map[string]string {
	list, restricted := jvm.Lookup(allowedProvidersProperty)
	allowed := strings.Fields(strings.ReplaceAll(list, ",", " "))
	kept := make(map[string]string, len(layer))
	for key, text := range layer {
		if restricted && declaresProvider(key) && !slices.Contains(allowed, trim(text)) {
			p.add(BadValue, key, key+": the class is not listed in -D"+allowedProvidersProperty)
		} else {
			kept[key] = text
		}
	}
	return kept
}

func declaresProvider(key string) bool {
	return properties.IsProviderKey(key) && strings.HasSuffix(key, ".class")
}

// resolveStatic replaces references to config providers in static properties.
func resolveStatic(static map[string]string, jvm JVMOptions, p *problems) map[string]string {
	providers := properties.NewProviders(withAllowedProviders(static, jvm, p))
	return resolve(static, p, func(string) properties.Providers { return providers })
}

// resolveDynamic replaces references in a dynamic layer. Providers that the
// layer itself declares serve only passwords, which are never shown: otherwise
// AlterConfigs and DescribeConfigs would disclose any file or variable. For the
// same reason the layer cannot reconfigure a static provider.
func (b *Broker) resolveDynamic(layer map[string]string, p *problems) map[string]string {
	both := withAllowedProviders(layer, b.jvm, p)
	maps.Copy(both, b.static)
	both["config.providers"] = b.static["config.providers"] + "," + layer["config.providers"]
	return resolve(layer, p, func(key string) properties.Providers {
		if d := brokerDefinition(key); d != nil && d.Sensitive() {
			return properties.NewProviders(both)
		}
		return properties.NewProviders(b.static)
	})
}

// checkNewReferences keeps a client from reading a secret by referring to it in a
// property that DescribeConfigs or an error would show, or by declaring a provider
// without the limits of the static ones. What is already in effect may stay.
func (b *Broker) checkNewReferences(p *problems, layer, current map[string]string) {
	for key, text := range layer {
		if declaresProvider(key) && b.static[key] == "" && text != current[key] && b.limitsProviders() {
			p.add(BadValue, key, key+": providers cannot be added dynamically while a static one has allowed.paths or allowlist.pattern")
		}
		if d := scopedDefinition(key); d == nil || d.Sensitive() {
			continue
		}
		if resolved, err := properties.NewProviders(b.static).Expand(text); err != nil || resolved != text && resolved != current[key] {
			p.add(BadValue, key, key+": in a dynamic config, only passwords may refer to a config provider")
		}
	}
}

// limitsProviders reports whether a static provider restricts what may be read.
func (b *Broker) limitsProviders() bool {
	for key, text := range b.static {
		limit := strings.HasSuffix(key, ".param.allowed.paths") || strings.HasSuffix(key, ".param.allowlist.pattern")
		if limit && properties.IsProviderKey(key) && trim(text) != "" {
			return true
		}
	}
	return false
}

// HasJAASReference reports whether a JAAS entry in an unresolved layer refers to
// a config provider. Errors quote parts of an entry, such as its module or keytab.
func HasJAASReference(layer map[string]string) bool {
	for key, text := range layer {
		if strings.HasSuffix(key, "sasl.jaas.config") && properties.HasReference(text) {
			return true
		}
	}
	return false
}

// resolve omits and reports the keys that have an unresolvable reference.
func resolve(layer map[string]string, p *problems, providers func(key string) properties.Providers) map[string]string {
	resolved := make(map[string]string, len(layer))
	for key, text := range layer {
		if text, err := providers(key).Expand(text); err != nil {
			p.add(BadValue, key, key+": "+err.Error())
		} else {
			resolved[key] = text
		}
	}
	return resolved
}
