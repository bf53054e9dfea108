package ui

import (
	"cmp"
	"errors"
	"net/http"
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
		if entity := parts.String(); r.matches(entity) || slices.ContainsFunc(strings.Split(entity, ", "), r.matches) {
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
	Limit *previewed[float64]
}

func (q quotaChange) resource() string { return q.Parts.String() }

// checkShownQuota fails if a change would replace a limit that its dialog has not shown.
func (r *request) checkShownQuota(in quotaChange) error {
	if in.Limit == nil {
		return nil
	}
	found, err := quotas.Find(r.ctx, r.kafka, quotas.Filter{})
	if err != nil {
		return unsent(err)
	}

	var current *float64
	for _, q := range found {
		if limit, isSet := q.Limits[in.Key]; isSet && quotaEntity(q.Entity.Names()).String() == in.Parts.String() {
			current = &limit
		}
	}
	switch {
	case !in.Limit.differsFrom(current):
		return nil
	case in.Limit.Value == nil:
		return &problem{http.StatusConflict, in.Parts.String() + " already has " + in.Key + ".", "Edit it in the list."}
	}
	return changedSincePreview("%s has changed", in.Key)
}

func alterQuota(r *request, in quotaChange) (string, error) {
	if err := r.checkShownQuota(in); err != nil {
		return "", err
	}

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
