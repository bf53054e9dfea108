package ui

import (
	"errors"
	"net/http"
	"slices"

	"barnabas/internal/tool/admin"

	"github.com/twmb/franz-go/pkg/kerr"
)

// shareGroup is the kind of a share group (KIP-932) in the list of groups.
const shareGroup = "share"

func getShareGroup(r *request) (any, error) {
	g, err := admin.DescribeShareGroup(r.ctx, r.admin, r.query.Get("name"))
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = &problem{http.StatusNotFound, "The share group does not exist.", "The Groups page lists those that do."}
	}
	return g, err
}

// summarizeShare fills in the row of a share group, for one topic if given.
func (r *request) summarizeShare(row *groupRow, topic string) error {
	g, err := admin.DescribeShareGroup(r.ctx, r.admin, row.Name)
	if err != nil {
		return err
	}
	row.State, row.Members, row.Lag = g.State, len(g.Members), 0
	for _, p := range g.Offsets {
		if topic == "" || p.Topic == topic {
			row.Topics, row.Lag = append(row.Topics, p.Topic), row.Lag+max(0, p.Lag)
		}
	}
	if row.Topics = slices.Compact(row.Topics); g.TotalLag < 0 {
		row.Lag = unknown
	}
	return nil
}
