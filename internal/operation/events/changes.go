package events

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/sys/prose"
)

// describeChange says who did what, or tried to.
func describeChange(e *Event, subject string) string {
	who := person(e.User, e.Client, e.Address)
	deed := fmt.Sprintf("change %s (%s)", subject, word(e.Action)) // of a later release
	if describe := actions[e.Action]; describe != nil {
		deed = describe(e, subject)
	}

	outcome, code, _ := strings.Cut(e.Outcome, " ")
	reason := ""
	if code != "" {
		reason = " (" + strings.ToLower(strings.ReplaceAll(code, "_", " ")) + ")"
	}
	switch outcome {
	case "":
		return who + " " + inThePast(deed)
	case "started":
		return who + " began to " + deed
	case "denied":
		return who + " tried to " + deed + ", but was denied"
	case "partial":
		return who + " tried to " + deed + ", which succeeded only in part" + reason
	case "unknown":
		return who + " tried to " + deed + ", which may have succeeded" + reason
	}
	return who + " tried to " + deed + ", which failed" + reason
}

var irregularVerbs = map[string]string{
	"cancel": "canceled", "commit": "committed", "copy": "copied", "deny": "denied", "drop": "dropped", "give": "gave", "grow": "grew",
	"keep": "kept", "make": "made", "reset": "reset", "send": "sent", "set": "set", "stop": "stopped", "take": "took",
}

// inThePast changes the verb with which a phrase begins.
func inThePast(phrase string) string {
	verb, rest, _ := strings.Cut(phrase, " ")
	return cmp.Or(irregularVerbs[verb], strings.TrimSuffix(verb, "e")+"ed") + " " + rest
}

// value returns the new text of a value, or "".
func (e *Event) value(name string) string {
	if i := slices.IndexFunc(e.Values, func(v eventreq.Value) bool { return v.Name == name }); i >= 0 {
		return e.Values[i].New
	}
	return ""
}

// valuesBelow returns the values whose names have a prefix, without it.
func (e *Event) valuesBelow(prefix string) (values []eventreq.Value) {
	for _, v := range e.Values {
		if name, found := strings.CutPrefix(v.Name, prefix); found {
			values = append(values, eventreq.Value{Name: name, Old: v.Old, New: v.New})
		}
	}
	return values
}

// mostValues bounds the configs or partitions that a sentence names.
const mostValues = 6

// setConfigs is the phrase for configs, quotas and the registry's settings.
func setConfigs(e *Event, subject string) string {
	// AlterConfigs repeats all that it keeps.
	changed := slices.DeleteFunc(slices.Clone(e.Values), func(v eventreq.Value) bool { return v.Old == v.New && v.New != eventreq.ValueHidden })
	if len(changed) == 0 {
		return fmt.Sprintf("set the configs of %s to what they were", bare(subject))
	}

	var parts []string
	of := " of " + bare(subject)
	for _, v := range changed {
		parts = append(parts, describeSetting(v, of))
		of = ""
	}
	return "set " + prose.First(parts, mostValues)
}

func describeSetting(v eventreq.Value, of string) string {
	if name, appends := strings.CutPrefix(v.Name, "append."); appends {
		return fmt.Sprintf("%s%s to include %s%s", word(name), of, configValue(name, v.New), formerly(name, v.Old))
	}
	if name, subtracts := strings.CutPrefix(v.Name, "subtract."); subtracts {
		return fmt.Sprintf("%s%s to exclude %s%s", word(name), of, configValue(name, v.New), formerly(name, v.Old))
	}
	if v.Old == "" || v.Old == v.New {
		return fmt.Sprintf("%s%s to %s", word(v.Name), of, configValue(v.Name, v.New))
	}
	return fmt.Sprintf("%s%s from %s to %s", word(v.Name), of, configValue(v.Name, v.Old), configValue(v.Name, v.New))
}

func formerly(name, old string) string {
	if old == "" {
		return ""
	}
	return " (it was " + configValue(name, old) + ")"
}

// configValue returns a value with a unit, as barnabas configs takes it, if that is exact.
func configValue(name, text string) string {
	const longest = 100 * 365 * 24 * int64(time.Hour/time.Millisecond)
	n, _ := strconv.ParseInt(text, 10, 64)
	isSize := strings.HasSuffix(name, ".bytes") || strings.HasSuffix(name, "_byte_rate")
	switch {
	case text == eventreq.ValueDefault || text == eventreq.ValueDeleted:
		return "the default"
	case text == eventreq.ValueHidden:
		return "a hidden value"
	case n == -1 && strings.HasPrefix(name, "retention."):
		return "unlimited"
	case strings.HasSuffix(name, ".ms") && n > 0 && n%1000 == 0 && n < longest:
		return strings.ReplaceAll(prose.Duration(time.Duration(n)*time.Millisecond), " ", "")
	case isSize && n > 0:
		for shift, unit := range slices.Backward([]string{"", "KiB", "MiB", "GiB", "TiB"}) {
			if size := int64(1) << (10 * shift); n%size == 0 {
				return fmt.Sprint(n/size, unit)
			}
		}
	}
	return word(text)
}

func createTopic(e *Event, topic string) string {
	var parts []string
	for _, v := range e.Values {
		n, _ := strconv.ParseInt(v.New, 10, 64)
		switch {
		case v.Name == "partitions" && n > 0:
			parts = append(parts, counted(n, "partition"))
		case v.Name == "replication_factor" && n > 0:
			parts = append(parts, counted(n, "replica"))
		case strings.Contains(v.Name, ".") && !strings.HasPrefix(v.Name, "replicas."):
			parts = append(parts, word(v.Name)+"="+configValue(v.Name, v.New))
		}
	}
	if len(parts) == 0 {
		return "create " + topic
	}
	return "create " + topic + " with " + prose.First(parts, mostValues)
}

func growTopic(e *Event, topic string) string {
	for _, v := range e.Values {
		if v.Name == "partitions" && v.Old != "" {
			return fmt.Sprintf("grow %s from %s to %s partitions", topic, v.Old, v.New)
		}
	}
	return fmt.Sprintf("grow %s to %s partitions", topic, e.value("partitions"))
}

// allRecords is the offset with which DeleteRecords names the high watermark.
const allRecords = "-1"

func deleteRecords(e *Event, topic string) string {
	var parts []string
	for _, v := range e.valuesBelow("offset.") {
		if v.New == allRecords {
			parts = append(parts, "all of partition "+v.Name)
		} else {
			parts = append(parts, fmt.Sprintf("partition %s before offset %s", v.Name, v.New))
		}
	}
	return withList("delete records of "+topic, parts)
}

func reassign(e *Event, topic string) string {
	var parts []string
	cancels := 0
	for _, v := range e.valuesBelow("replicas.") {
		switch {
		case v.New == "cancel":
			cancels++
		case v.Old != "":
			parts = append(parts, fmt.Sprintf("partition %s from brokers %s to %s", v.Name, v.Old, v.New))
		default:
			parts = append(parts, fmt.Sprintf("partition %s to brokers %s", v.Name, v.New))
		}
	}
	if cancels > 0 && len(parts) == 0 {
		return fmt.Sprintf("cancel %s of %s", prose.Count(cancels, "move"), topic)
	}
	return withList("move replicas of "+topic, parts)
}

func electLeaders(e *Event, topic string) string {
	elections := e.valuesBelow("election.")
	if len(elections) > 0 && elections[0].New == "unclean" {
		return fmt.Sprintf("force an unclean election, which can lose records, in %s of %s", prose.Count(len(elections), "partition"), topic)
	}
	return "elect the preferred leaders of " + topic
}

// moveGroup is the phrase for a commit without a member, and for the reset of a share group.
func moveGroup(e *Event, group string) string {
	var back, forward int64
	var parts []string
	for _, o := range e.Offsets {
		switch partition := fmt.Sprintf("%s-%d", word(o.Topic), o.Partition); {
		case o.New == nil:
			parts = append(parts, partition+" to no offset")
		case o.Old == nil:
			parts = append(parts, fmt.Sprintf("%s to %d", partition, *o.New))
		case *o.Old != *o.New:
			back, forward = back+max(0, *o.Old-*o.New), forward+max(0, *o.New-*o.Old)
			parts = append(parts, fmt.Sprintf("%s from %d to %d", partition, *o.Old, *o.New))
		}
	}

	switch {
	case e.Routine && e.Outcome == "":
		return withList("commit offsets for "+group, parts)
	case back > 0 && forward > 0:
		return withList(fmt.Sprintf("move %s back by %s and forward by %s", group, counted(back, "record"), counted(forward, "record")), parts)
	case back > 0:
		return withList(fmt.Sprintf("move %s back by %s", group, counted(back, "record")), parts)
	case forward > 0:
		return withList(fmt.Sprintf("move %s forward, past %s", group, counted(forward, "record")), parts)
	}
	return withList("set the offsets of "+group, parts)
}

// withOldOffsets makes a phrase that also says where the group was, so that it can be put back.
func withOldOffsets(format string) sentence {
	return func(e *Event, group string) string {
		var parts []string
		for _, o := range e.Offsets {
			if o.Old != nil {
				parts = append(parts, fmt.Sprintf("%s-%d was at %d", word(o.Topic), o.Partition, *o.Old))
			}
		}
		return withList(fmt.Sprintf(format, group), parts)
	}
}

func withList(phrase string, parts []string) string {
	if len(parts) == 0 {
		return phrase
	}
	return phrase + " (" + prose.First(parts, mostValues) + ")"
}

func isACL(e *Event) bool { return e.Resource.Kind == "acl" || e.Resource.Kind == "acl-filter" }

// describeRight names what an ACL is about, as in "Read on topic orders".
func describeRight(e *Event) string {
	kind := strings.ToLower(e.value("resource_type"))
	resource := kind + " " + word(e.Resource.Name)
	switch {
	case kind == "cluster":
		resource = "the cluster"
	case e.value("pattern_type") == "PREFIXED":
		resource += "*"
	}
	return e.value("operation") + " on " + resource
}

// holderOf names the principal of an ACL, and its host if it has one.
func holderOf(e *Event) string {
	holder := word(strings.TrimPrefix(e.value("principal"), "User:"))
	if host := e.value("host"); host != "*" && host != "" {
		holder += " at " + word(host)
	}
	return holder
}

func isDeny(e *Event) bool { return strings.EqualFold(e.value("permission"), "deny") }

func createACL(e *Event, rights string) string {
	if isDeny(e) {
		return fmt.Sprintf("deny %s %s", holderOf(e), rights)
	}
	return fmt.Sprintf("grant %s %s", holderOf(e), rights)
}

func deleteACL(e *Event, rights string) string {
	switch {
	case e.Resource.Kind == "acl-filter":
		return fmt.Sprintf("remove any ACL of %s for %s", holderOf(e), rights)
	case isDeny(e):
		return fmt.Sprintf("stop denying %s %s", holderOf(e), rights)
	}
	return fmt.Sprintf("take from %s %s", holderOf(e), rights)
}

func changePassword(e *Event, user string) string {
	setsAny := slices.ContainsFunc(e.Values, func(v eventreq.Value) bool { return v.New != eventreq.ValueDeleted && v.New != eventreq.ValueDefault })
	if len(e.Values) > 0 && !setsAny {
		return "delete the password of " + user
	}
	return "set the password of " + user
}

func submitBalance(e *Event, _ string) string {
	removed := e.value("goal.remove")
	switch isCancel := e.value("cancel") == "true"; {
	case isCancel && removed != "":
		return "cancel the decommissioning of brokers " + removed
	case isCancel:
		return "cancel the moves of replicas"
	case removed != "":
		return "start to decommission brokers " + removed
	case e.value("goal.factors") != "":
		return "start to change the replication factors of topics"
	}
	return "start a rebalance of the brokers"
}
