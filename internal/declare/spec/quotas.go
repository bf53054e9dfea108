package spec

import (
	"maps"
	"slices"

	"barnabas/internal/operation/units"
)

// quotaNames has Kafka's name for each key of a quota. The keys are Strimzi's.
var quotaNames = map[string]string{
	"producerByteRate":       "producer_byte_rate",
	"consumerByteRate":       "consumer_byte_rate",
	"requestPercentage":      "request_percentage",
	"controllerMutationRate": "controller_mutation_rate",
	"connectionCreationRate": "connection_creation_rate",
}

func (l *loader) readQuota(o *object) {
	entity := Entity{User: o.text("user"), ClientID: o.text("clientId"), IP: o.text("ip")}
	l.addQuota(o, entity, "user", "clientId", "ip")
	switch {
	case o.invalid:
	case entity == Entity{}:
		o.failf("user", "a quota needs a user, a clientId or an ip; %s stands for all", Default)
	case entity.IP != "" && entity != Entity{IP: entity.IP}:
		o.failf("ip", "a quota for an ip cannot have a user or a clientId")
	}
}

func (l *loader) addQuota(o *object, entity Entity, otherKeys ...string) {
	keys := slices.Sorted(maps.Keys(quotaNames))
	o.allow(append(otherKeys, keys...)...)
	quota := Quota{Entity: entity, Limits: Config{}, At: o.at}
	for _, key := range keys {
		text := o.text(key)
		if text == "" {
			continue
		}

		limit, ok := o.withoutUnit(key, units.FindDefinition("clients", quotaNames[key]), plainNumber(text))
		if !ok {
			continue
		}
		if n, ok := parseNumber(limit); !ok || n.Sign() <= 0 {
			o.failf(key, "%s must be a number above 0, not %.40q", key, text)
		}
		quota.Limits[quotaNames[key]] = Setting{limit, o.position(key)}
	}
	if entity != (Entity{}) && l.once("the quota of "+entity.String(), o.at) {
		l.spec.Quotas = append(l.spec.Quotas, quota)
	}
}
