package api

import (
	"context"
	"fmt"
	"slices"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 57, Name: "UpdateFeatures", Min: 0, Max: 2, MaxFrame: 1 << 20, Expansion: 24,
	Versions: []string{
		"finalizes versions of features (KIP-584)",
		"upgrade types, validate_only (KIP-778)",
		"one result for all features (KIP-1022)",
	},
	Access: onCluster(acl.Alter, denyUpdateFeatures),
	Audit:  audited(auditUpdateFeatures),
	Handle: handleUpdateFeatures,
})

// handleUpdateFeatures sets transaction.version. From version 2 on, one invalid update
// cancels all.
func handleUpdateFeatures(b *Broker, q *Request) {
	in := kmsg.NewPtrUpdateFeaturesRequest()
	if !q.Decode(in) {
		return
	}

	r := kmsg.NewPtrUpdateFeaturesResponse()
	fail := func(code wire.Code, message string) {
		r.ErrorCode, r.ErrorMessage, r.Results = int16(code), text(message), nil
		q.Reply(r)
	}

	b.backgroundWait(q, func(ctx, waiting context.Context) {
		// This broker writes the znode itself, but only where it would forward other requests.
		_, found := b.findController(waiting, q, in.TimeoutMillis)
		switch {
		case !found:
			fail(wire.NotController, explain(wire.NotController))
			return
		case b.Config.Load().IBP() < config.V2_7IV0:
			fail(wire.InvalidRequest, "Feature versioning system is disabled.")
			return
		}

		known := b.features(b.Features.Load())
		level := int16(-1)
		at := map[string]int{} // a repeated feature gets one result, for its last entry
		for _, u := range in.FeatureUpdates {
			result := kmsg.UpdateFeaturesResponseResult{Feature: u.Feature}
			rejected := b.checkFeatureUpdate(q.Version, known, &u)
			switch {
			case rejected != nil && q.Version >= 2:
				fail(rejected.Code, "The update failed for all features since the following feature had an error: "+rejected.Message)
				return
			case rejected != nil:
				result.ErrorCode, result.ErrorMessage = int16(rejected.Code), text(rejected.Message)
			case u.Feature == dynconfig.TransactionVersion:
				level = u.MaxVersionLevel
			}

			if i, twice := at[u.Feature]; twice {
				r.Results[i] = result
				continue
			}
			at[u.Feature] = len(r.Results)
			r.Results = append(r.Results, result)
		}

		if level >= 0 && !in.ValidateOnly {
			if e := b.toError("updating features", b.Features.SetTransactions(ctx, level)); e != nil {
				fail(e.Code, e.Message)
				return
			}
		}
		q.Reply(r)
	})
}

// The kinds of upgrade (FeatureUpdate.UpgradeType).
const (
	upgradeFeature         = 1
	safeDowngradeFeature   = 2
	unsafeDowngradeFeature = 3
)

// checkFeatureUpdate returns nil for a valid update.
func (b *Broker) checkFeatureUpdate(version int16, known []feature, u *kmsg.UpdateFeaturesRequestFeatureUpdate) *Error {
	kind := u.UpgradeType
	if version == 0 {
		if kind = upgradeFeature; u.AllowDowngrade {
			kind = safeDowngradeFeature
		}
	}

	i := slices.IndexFunc(known, func(f feature) bool { return f.name == u.Feature })
	if i < 0 && version < 2 {
		return reject(wire.InvalidRequest, unknownFeature(kind, u))
	}

	var reason string
	switch level := u.MaxVersionLevel; {
	case kind < upgradeFeature || kind > unsafeDowngradeFeature:
		reason = "The controller does not support the given upgrade type."
	case i < 0:
		reason = "The controller does not support the given feature."
	case level < 0 || level > known[i].max:
		reason = fmt.Sprintf("Local controller %d only supports versions 0-%d", b.ID, known[i].max)
	case level == known[i].level:
	case known[i].protocol != "":
		reason = fmt.Sprintf("Its level is %d if group.coordinator.rebalance.protocols lists '%s', and 0 otherwise. Change that property on every broker.",
			known[i].max, known[i].protocol)
	case level < known[i].level && kind == upgradeFeature:
		reason = "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade."
	case level > known[i].level && kind != upgradeFeature:
		reason = "Can't downgrade to a newer version."
	case level >= 2 && !b.Peers.AllServeTransactionsV2():
		reason = "A live broker is Kafka, or has not responded yet."
	}

	if reason == "" {
		return nil
	}
	return reject(wire.InvalidUpdateVersion, fmt.Sprintf("Invalid update version %d for feature %s. %s", u.MaxVersionLevel, u.Feature, reason))
}

// unknownFeature is Kafka's message in ZooKeeper mode (KafkaController.processFeatureUpdates).
func unknownFeature(kind int8, u *kmsg.UpdateFeaturesRequestFeatureUpdate) string {
	switch {
	case u.Feature == "":
		return "Feature name can not be empty."
	case kind < upgradeFeature || kind > unsafeDowngradeFeature:
		return "Received unknown upgrade type."
	case u.MaxVersionLevel < 1 && kind != upgradeFeature:
		return "Can not delete non-existing finalized feature."
	case u.MaxVersionLevel < 1:
		return fmt.Sprintf("Can not provide versionLevel: %d less than 1 without setting the SAFE downgradeType in the request.", u.MaxVersionLevel)
	default:
		return "Could not apply finalized feature update because the provided feature is not supported."
	}
}
