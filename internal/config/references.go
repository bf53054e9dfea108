package config

import (
	"maps"

	"barnabas/internal/properties"
)

// resolveStatic replaces references to config providers in static properties.
func resolveStatic(static map[string]string, p *problems) map[string]string {
	providers := properties.NewProviders(static)
	return resolve(static, p, func(string) properties.Providers { return providers })
}

// resolveDynamic replaces references in a dynamic layer. Providers that the
// layer itself declares serve only passwords, which are never shown: otherwise
// AlterConfigs and DescribeConfigs would disclose any file or variable. For the
// same reason the layer cannot reconfigure a static provider.
func (b *Broker) resolveDynamic(layer map[string]string, p *problems) map[string]string {
	both := map[string]string{}
	maps.Copy(both, layer)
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
// property that DescribeConfigs or an error would show. References that are
// already in effect may stay.
func (b *Broker) checkNewReferences(p *problems, layer, current map[string]string) {
	for key, text := range layer {
		if d := brokerDefinition(key); d == nil || d.Sensitive() {
			continue
		}
		if resolved, err := properties.NewProviders(b.static).Expand(text); err != nil || resolved != text && resolved != current[key] {
			p.add(BadValue, key, key+": in a dynamic config, only passwords may refer to a config provider")
		}
	}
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
