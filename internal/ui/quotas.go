package ui

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"barnabas/internal/operation"
	"barnabas/internal/operation/quotas"

	"github.com/twmb/franz-go/pkg/kerr"
)

// quotaEntity has a name for each of user, client-id and ip that it selects. nil is the default.
type quotaEntity map[string]*string

func (e quotaEntity) String() string {
	var parts []string
	for kind, name := range e {
		parts = append(parts, kind+"="+*cmp.Or(name, new("<default>")))
	}
	slices.Sort(parts)
	return strings.Join(parts, ", ")
}

type quotaRow struct {
	Entity string      `json:"entity"`
	Parts  quotaEntity `json:"parts"`
	Key    string      `json:"key"`
	Value  float64     `json:"value"`
}

func getQuotas(r *request) (any, error) {
	found, err := quotas.Find(r.ctx, r.kafka, quotas.Filter{})
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return nil, operation.WithMessage(err, "The UI's principal lacks DescribeConfigs on the cluster.")
	}

	var rows []quotaRow
	for _, q := range found {
		parts := quotaEntity(q.Entity.Names())
		if entity := parts.String(); r.matches(entity) {
			for key, limit := range q.Limits {
				rows = append(rows, quotaRow{entity, parts, key, limit})
			}
		}
	}
	sortRows(r, rows, func(q quotaRow, _ string) (int64, string) { return 0, q.Entity + " " + q.Key })
	return paginate(r, rows), operation.WithoutMessage(err)
}

type quotaChange struct {
	Parts quotaEntity
	Key   string
	Value *float64 // nil removes the quota
}

func (q quotaChange) resource() string { return q.Parts.String() }

func alterQuota(r *request, in quotaChange) (string, error) {
	var change quotas.Change
	for kind, name := range in.Parts {
		change.Entity = append(change.Entity, quotas.Part{Type: kind, Name: name})
	}

	if in.Value == nil {
		change.Remove = []string{in.Key}
		return "Removed " + in.Key + ".", quotas.Alter(r.ctx, r.kafka, change, false)
	}
	change.Set = map[string]float64{in.Key: *in.Value}
	return "Set " + in.Key + ".", quotas.Alter(r.ctx, r.kafka, change, false)
}
