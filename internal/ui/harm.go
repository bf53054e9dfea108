package ui

import (
	"barnabas/internal/operation/clients"
	"barnabas/internal/operation/configs"
	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/topics"
	"barnabas/internal/security/acl"
)

// harm is whom a change may hurt, in the words of the commands. No action depends on it.
type harm struct {
	Warnings []string `json:"warnings"`
	Note     string   `json:"note"` // why there may be more
}

// getHarm serves the dialogs that delete records, add partitions or end a principal's access.
func getHarm(r *request) (any, error) {
	name := r.query.Get("name")
	switch of := r.query.Get("of"); of {
	case "deletion":
		return r.unread(groups.RecordDeletion{Whole: []string{name}}), nil
	case "config":
		return r.unread(r.deletionByConfig(name)), nil
	case "growth":
		t, err := r.topic(name)
		if err != nil || deniesConfigs(t) {
			return harm{Warnings: []string{}}, err
		}
		return harm{Warnings: array(groups.WarnOfKeys(r.ctx, r.kafka, groups.Growth{Topic: name}))}, nil
	case "access":
		if !r.may(acl.DescribeConfigs) {
			return harm{[]string{}, clients.ErrDenied.Error()}, nil
		}
		return harm{Warnings: array(clients.Connected(r.ctx, r.kafka, name))}, nil
	default:
		return nil, invalid("of=%s: expected deletion, config, growth or access.", of)
	}
}

func (r *request) unread(deletion groups.RecordDeletion) harm {
	losses, incomplete := groups.Unread(r.ctx, r.kafka, deletion)
	h := harm{Warnings: array(groups.DescribeLosses(losses))}
	if incomplete != nil {
		h.Note = "Not all groups could be checked for unread records: " + explain(incomplete).Message
	}
	return h
}

// deletionByConfig reads the change of one config of a topic or a broker. Without a value, it removes the override.
func (r *request) deletionByConfig(name string) (deletion groups.RecordDeletion) {
	kind, key := r.query.Get("kind"), r.query.Get("key")
	change := configs.Change{Remove: []string{key}}
	if r.query.Has("value") {
		value, err := convertUnit(kind, key, r.query.Get("value"))
		if err != nil { // it is still being typed, and the change would be rejected
			return deletion
		}
		change = configs.Change{Set: map[string]string{key: value}}
	}

	mayTighten := len(topics.ConfigChange{Set: change.Set, Remove: change.Remove}.Tightened()) > 0
	switch {
	case mayTighten && kind == "topic":
		deletion.Configs = map[string]configs.Change{name: change}
	case mayTighten && kind == "broker":
		deletion.Defaults = change.Set
	}
	return deletion
}
