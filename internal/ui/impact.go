package ui

import (
	"strings"

	"barnabas/internal/operation/groups"
)

// impactView is what a reset or a deletion does to a group, and how to undo it.
type impactView struct {
	Group   string `json:"group"`
	Summary string `json:"summary"` // how many records it skips or repeats
	// Old are the present offsets, as a file for --from-file.
	Old string `json:"old"`
	// Restore is the command that reads that file. There is none for a group in ZooKeeper.
	Restore string `json:"restore"`
	// WithoutOffset are the partitions that have none, as in "orders:0,2".
	WithoutOffset []string `json:"withoutOffset"`
	// Clear is the command that removes the offsets which a reset gives to those.
	Clear string `json:"clear"`
	// Warning says why there are no offsets to show, or what Restore does not bring back.
	Warning string `json:"warning"`
}

func oldOffsets(impact groups.Impact) string { return strings.Join(impact.Rows(false), "\n") }

func (r *request) viewImpact(kind string, impact groups.Impact) impactView {
	v := impactView{Group: impact.Group, Summary: impact.Summary(), Old: oldOffsets(impact), WithoutOffset: array(impact.Scopes())}
	if len(impact.Old) > 0 && kind != zookeeperGroup {
		v.Restore = r.commandLine(impact.RestoreCommand("FILE")...)
	}
	if len(impact.Old) > 0 && kind == shareGroup {
		v.Warning = "The old offsets do not restore which of the later records were acknowledged."
	}

	// A share group can delete only the offsets of whole topics.
	if len(v.WithoutOffset) > 0 && kind == kafkaGroup && !impact.IsDeletion {
		arguments := []string{"consumer-groups", "delete-offsets", "--group", impact.Group}
		for _, scope := range v.WithoutOffset {
			arguments = append(arguments, "--topic", scope)
		}
		v.Clear = r.commandLine(arguments...)
	}
	return v
}

// knownBounds is groups.KnownBounds within the time for a detail.
func (r *request) knownBounds(topics ...string) groups.Bounds {
	r, cancel := r.detail()
	defer cancel()
	return groups.KnownBounds(r.ctx, r.kafka, topics...)
}
