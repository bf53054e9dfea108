package recovery

import (
	"cmp"
	"slices"

	"barnabas/internal/java/javaregex"
	"barnabas/internal/mirror"
	"barnabas/internal/protocol/command"
	"barnabas/internal/tool/cli"
)

// preview is the dry run of an action. It reads the state of the links, and does not contact the source.
func (m *mirrorCall) preview(action string) error {
	var links []mirror.LinkStatus
	if err := command.CallController(m.Context, m.kafka, mirror.StatusCommand, mirror.Request{}, &links); err != nil {
		return err
	}

	wanted := m.request.Link
	var names []string
	for _, l := range links {
		names = append(names, l.Name)
	}
	i := slices.Index(names, wanted.Name)
	pattern, err := javaregex.CompileWhole(cmp.Or(wanted.Topics, ".*"))
	if err != nil {
		return cli.Terse("--topics is not a valid regular expression: %v", err)
	}

	switch {
	case action == "create" && i >= 0:
		return cli.Errorf("Link %s exists.", wanted.Name)
	case i < 0 && (action == "create" || action == "follow") && wanted.Source != "":
		m.Would("create link %s, which copies the topics that match %s from %s", wanted.Name, wanted.Topics, wanted.Source)
	case i < 0:
		return cli.Errorf("There is no link %s.%s", wanted.Name, cli.DidYouMean(wanted.Name, names))
	case action == "promote" || action == "failover" || action == "delete":
		if action != "delete" {
			if err := m.checkRepeat(action, links[i]); err != nil {
				return err
			}
		}
		for _, t := range links[i].Topics {
			if matches, _ := pattern.Match(t.Name); matches && t.State != mirror.Finished {
				m.Would("end the mirroring of %s and make it writable, %s", t.Name, m.endsWith(action, links[i]))
			}
		}
		if action == "delete" {
			m.Would("delete link %s", wanted.Name)
		}
	default:
		m.Would("%s link %s from %s, which is %s", action, wanted.Name, links[i].Source, links[i].State)
	}

	if m.request.Reverse || action == "follow" {
		m.Would("make the topics read-only in this cluster")
	}
	if m.request.Truncate {
		m.Would("set aside the records that the source does not have")
	}
	if m.request.FollowDeletions {
		m.Would("delete the records that the source has deleted")
	}
	return m.EndDryRun(nil)
}

// endsWith says which records a topic has after an action that ends its mirroring.
func (m *mirrorCall) endsWith(action string, link mirror.LinkStatus) string {
	switch {
	case action == "promote":
		return "once it has all records of the source"
	case action == "failover" && link.Consistent && !m.Args.Has("latest"):
		return "with the records after " + describeCut(link) + " set aside"
	}
	return "with the records that have arrived"
}
