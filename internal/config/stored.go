package config

import (
	"maps"
	"slices"
	"strings"
)

// WithStored is With for properties as they were found in ZooKeeper, where
// anyone may have written them and passwords are encoded. An invalid key is
// omitted with a warning and does not cancel the others.
//
// Omitting a key that controls access would reopen a port or revive a password.
// In that case all such keys keep their current values, and
// [Broker.UnappliedAccess] reports it.
func (b *Broker) WithStored(perBroker, clusterWide map[string]string) (*Broker, []Warning) {
	own, warnings := b.Stored(perBroker, true)
	all, more := b.Stored(clusterWide, false)
	next, conflicts := b.withoutConflicts(own, all)
	warnings = slices.Concat(warnings, more, conflicts)
	slices.SortStableFunc(warnings, func(a, b Warning) int { return strings.Compare(a.Key, b.Key) })

	var unapplied []Warning
	for _, w := range warnings {
		_, stored := perBroker[w.Key]
		if _, applied := own[w.Key]; stored && !applied && next.ControlsAccess(w.Key) {
			unapplied = append(unapplied, w)
		}
	}
	if len(unapplied) > 0 {
		maps.DeleteFunc(own, func(key, _ string) bool { return isListenerSetting(key) })
		for key, text := range b.perBroker {
			if isListenerSetting(key) {
				own[key] = text
			}
		}
		next, _ = b.withoutConflicts(own, all)
	}
	next.unappliedAccess = unapplied
	return next, warnings
}

// UnappliedAccess returns the stored properties that control access and could
// not be applied. A broker must not start with any.
func (b *Broker) UnappliedAccess() []Warning { return b.unappliedAccess }

func isListenerSetting(key string) bool {
	_, base := mechanismKey(key)
	return strings.HasPrefix(base, "sasl.") || hasAnyPrefix(key, []string{"listener", "advertised.listeners", "ssl.", "sasl.", "principal."})
}

// ControlsAccess reports whether a dynamic key decides who can connect to one of
// this broker's listeners.
func (b *Broker) ControlsAccess(key string) bool {
	d := scopedDefinition(key)
	if d == nil || key == "advertised.listeners" || !isListenerSetting(d.Name) {
		return false
	}
	if listener := listenerOf(key); listener != "" {
		protocol, _ := b.ListenerProtocol(listener)
		return b.hasListenerPrefix(key) && protocol != Plaintext
	}
	return d.Mode != ReadOnly && key != "sasl.jaas.config" && !slices.Contains(listenerSecurityKeys, key)
}

// withoutConflicts deletes keys from the layers until the rules across
// properties hold, and returns a new snapshot.
func (b *Broker) withoutConflicts(perBroker, clusterWide map[string]string) (*Broker, []Warning) {
	var warnings []Warning
	for {
		next, err := b.With(perBroker, clusterWide)
		if err == nil {
			return next, warnings
		}
		if len(perBroker)+len(clusterWide) == 0 { // the static properties are invalid
			return b.WithID(b.id), warnings
		}
		e := First(err)
		layer, key := b.culprit(e, perBroker, clusterWide)
		delete(layer, key)
		warnings = append(warnings, ignored(key, e))
	}
}

// culprit returns the key that an error names, else one whose removal changes
// the error, else any key.
func (b *Broker) culprit(e *Error, perBroker, clusterWide map[string]string) (layer map[string]string, key string) {
	layers := []map[string]string{perBroker, clusterWide}
	for _, l := range layers {
		if _, ok := l[e.Key]; ok {
			return l, e.Key
		}
	}
	for _, l := range layers {
		for _, k := range slices.Sorted(maps.Keys(l)) {
			layer, key = l, k
			text := l[k]
			delete(l, k)
			_, err := b.With(perBroker, clusterWide)
			l[k] = text
			if err == nil || !strings.Contains(err.Error(), e.Text) {
				return layer, key
			}
		}
	}
	return layer, key
}

// Stored returns one layer of dynamic properties as found in ZooKeeper, with its
// passwords decoded and without the keys that are invalid on their own or as a team.
// References to config providers are checked but stay in place.
func (b *Broker) Stored(layer map[string]string, perBroker bool) (map[string]string, []Warning) {
	var warnings []Warning
	if perBroker {
		layer, warnings = b.DecodePasswords(layer)
	} else {
		layer = maps.Clone(layer)
	}
	var p problems
	resolved := b.resolveDynamic(layer, &p)
	checkDynamic(&p, resolved, perBroker)
	for _, e := range p.list {
		delete(resolved, e.Key)
	}

	// A team that stayed here although it is ignored would fail the check of every later change.
	for _, e := range append(p.list, dropInvalidTeams(resolved)...) {
		warnings = append(warnings, ignored(e.Key, e))
		delete(layer, e.Key)
	}
	return layer, warnings
}

func ignored(key string, e *Error) Warning {
	return Warning{Key: key, Text: e.Text + "; this dynamic property is ignored"}
}
