package api

import (
	"context"
	"maps"
	"slices"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 49, Name: "AlterClientQuotas", Min: 0, Max: 1, MaxFrame: 16 << 20, Expansion: 24,
	Versions: []string{
		"quotas of users, client ids and addresses (KIP-546)",
		"flexible encoding",
	},
	Access: onCluster(acl.AlterConfigs, denyAlterClientQuotas),
	Audit:  audited(auditAlterClientQuotas),
	Handle: handleAlterClientQuotas,
})

// handleAlterClientQuotas writes the quota znodes. A repeated entity
// gets one result, for its last entry, as in Kafka.
func handleAlterClientQuotas(b *Broker, q *Request) {
	in := new(kmsg.AlterClientQuotasRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}
	b.background(q, func(ctx context.Context) {
		// A user's clients share its key, because their znodes are created and removed with the user's.
		entities := make([]quotaEntity, len(in.Entries))
		owners := make([]znode.EntityName, len(in.Entries))
		for i, entry := range in.Entries {
			entities[i] = entityOf(entry.Entity)
			if entities[i].check() == nil {
				owners[i] = entities[i].node().EntityName
			}
		}
		errs := overlapChanges(b, owners, func(i int) error {
			saw := func(stored map[string]string) { q.replaced.noteSettings(quotaIndex(i), stored) }
			return b.alterQuotas(ctx, entities[i], in.Entries[i].Ops, in.ValidateOnly, saw)
		})

		r := kmsg.NewPtrAlterClientQuotasResponse()
		place := map[any]int{}
		for i, entity := range entities {
			result := quotaResult(entity, b.toError("altering quotas", errs[i]))
			key := entityKey(entity)
			if at, twice := place[key]; twice {
				r.Entries[at] = result
				continue
			}
			place[key] = len(r.Entries)
			r.Entries = append(r.Entries, result)
		}
		b.awaitConfigs(ctx, q)
		q.Reply(r)
	})
}

func quotaResult(entity quotaEntity, e *Error) kmsg.AlterClientQuotasResponseEntry {
	result := kmsg.NewAlterClientQuotasResponseEntry()
	for _, part := range slices.Sorted(maps.Keys(entity.parts)) {
		result.Entity = append(result.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part, Name: entity.parts[part]})
	}
	if e != nil {
		result.ErrorCode, result.ErrorMessage = int16(e.Code), text(e.Message)
	}
	return result
}

func entityOf(parts []kmsg.AlterClientQuotasRequestEntryEntity) quotaEntity {
	e := quotaEntity{parts: map[string]*string{}}
	for _, p := range parts {
		e.parts[p.Type] = p.Name // the last of a kind wins
	}
	return e
}

// entityKey is equal for equal entities that can be altered.
func entityKey(e quotaEntity) any {
	if e.check() != nil {
		return &e // each rejected on its own
	}
	return e.node()
}

// alterQuotas tells saw what the ops apply to.
func (b *Broker) alterQuotas(ctx context.Context, e quotaEntity, ops []kmsg.AlterClientQuotasRequestEntryOp,
	validateOnly bool, saw func(stored map[string]string)) error {
	if err := e.check(); err != nil {
		return err
	}
	return b.Configs.Update(ctx, e.node(), validateOnly, func(stored dynconfig.Config) (map[string]string, error) {
		saw(stored.Props)
		return stored.Props, applyQuotaOps(stored.Props, e, ops)
	})
}

func applyQuotaOps(stored map[string]string, e quotaEntity, ops []kmsg.AlterClientQuotasRequestEntryOp) error {
	for _, op := range ops {
		if op.Remove {
			delete(stored, op.Key)
			continue
		}
		t, known := quotaType(e.kind(), op.Key)
		if !known {
			return reject(wire.InvalidRequest, "Invalid configuration key "+op.Key)
		}
		value, fits := quotaText(t, op.Value)
		if !fits {
			name := map[config.Type]string{config.TypeLong: "LONG", config.TypeInt: "INT"}[t]
			return reject(wire.InvalidRequest, "Configuration "+op.Key+" must be a "+name+" value")
		}
		stored[op.Key] = value
	}
	return nil
}
