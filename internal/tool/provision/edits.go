package provision

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"barnabas/internal/java/properties"
)

// identityKeys say which node this is and where, so no node takes them from another.
var identityKeys = []string{
	"node.id", "broker.id", "broker.rack", "process.roles", "controller.quorum.voters", "listeners", "advertised.listeners",
}

// edit is what the operator has made of one property.
type edit struct {
	value   string
	removed bool
}

// edits are the operator's changes to the existing nodes' server.properties (invariant 7).
type edits struct {
	shared map[string]edit
	others []string // the sorted keys of those that a new node does not get
}

// readEdits must precede this run's changes to those files.
func (p *plan) readEdits() (edits, error) {
	if p.before == nil || !slices.ContainsFunc(p.after.Nodes, p.lacksProperties) {
		return edits{}, nil
	}

	nodes := slices.DeleteFunc(slices.Clone(p.before.Nodes), p.lacksProperties)
	byKey := map[string][]edit{}
	for _, n := range nodes {
		own, err := p.editsOf(n)
		if err != nil {
			return edits{}, err
		}
		for key, e := range own {
			byKey[key] = append(byKey[key], e)
		}
	}

	found := edits{shared: map[string]edit{}}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		list := byKey[key]
		shared := slices.Equal(list, slices.Repeat(list[:1], len(nodes)))
		if len(nodes) == 1 { // no second node shows that the value fits other machines
			shared = !describesMachine(nodes[0], key, list[0].value)
		}
		if shared && !slices.Contains(identityKeys, key) {
			found.shared[key] = list[0]
		} else {
			found.others = append(found.others, key)
		}
	}
	return found, nil
}

func (p *plan) lacksProperties(n node) bool {
	return p.dir.lacks(filepath.Join(n.directory(), serverFile))
}

func describesMachine(n node, key, value string) bool {
	isPlace := regexp.MustCompile(`\.(dirs?|listen|hosts)$`).MatchString(key)
	namesHost := regexp.MustCompile(`(?i)(^|\W)` + regexp.QuoteMeta(n.Host) + `(\W|$)`).MatchString(value)
	return isPlace || namesHost
}

func (p *plan) readProperties(name string) (map[string]string, error) {
	data, err := p.dir.read(name)
	if err != nil {
		return nil, err
	}

	values, err := properties.ReadAsBroker(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.dir.join(name), err)
	}
	return values, nil
}

// editsOf compares a node's file with the one that was generated.
func (p *plan) editsOf(n node) (map[string]edit, error) {
	actual, err := p.readProperties(filepath.Join(n.directory(), serverFile))
	if err != nil {
		return nil, err
	}

	found := map[string]edit{}
	for key, value := range actual {
		found[key] = edit{value: properties.Trim(value)}
	}
	generated, _ := properties.Parse(p.before.newServerProperties(n))
	for _, entry := range generated {
		e, present := found[entry.Key]
		if !present {
			found[entry.Key] = edit{removed: true}
		} else if e.value == entry.Value {
			delete(found, entry.Key)
		}
	}
	if p.fsync != "" { // the option overrules a line that was removed or changed
		delete(found, fsyncKey)
	}
	if !n.Voter && found[controllerAuthKey].removed { // an earlier release wrote the file
		delete(found, controllerAuthKey)
	}
	return found, nil
}

// apply makes the shared edits in a generated file.
func (e edits) apply(generated string) string {
	var t text
	added := maps.Clone(e.shared)
	for line := range strings.Lines(generated) {
		key, _, _ := strings.Cut(line, "=")
		change, edited := e.shared[key]
		delete(added, key)
		switch {
		case !edited:
			t.WriteString(line)
		case change.removed:
			t.WriteString("#" + line)
		default:
			t.set(key, change.value)
		}
	}
	maps.DeleteFunc(added, func(_ string, change edit) bool { return change.removed })
	if len(added) > 0 {
		t.section("As on the other nodes.")
	}
	for _, key := range slices.Sorted(maps.Keys(added)) {
		t.set(key, added[key].value)
	}
	return t.String()
}

// putNewProperties gives a node its first server.properties. It reports only keys, since values may be secrets.
func (p *plan) putNewProperties(n node, e edits) {
	name := filepath.Join(n.directory(), serverFile)
	p.dir.put(name, []byte(e.apply(p.after.newServerProperties(n))))
	if len(e.shared) > 0 {
		const format = "%s has these settings as the other nodes have them.\n" +
			"Give its machine any file or directory that they name:\n  %s"
		keys := slices.Sorted(maps.Keys(e.shared))
		p.notes = append(p.notes, fmt.Sprintf(format, p.dir.join(name), strings.Join(keys, "\n  ")))
	}
	if len(e.others) > 0 {
		const format = "%s lacks your edits of these settings, which differ between nodes or describe one machine.\n" +
			"Before you start the node, set those that it needs yourself:\n  %s"
		p.byHand = append(p.byHand, fmt.Sprintf(format, p.dir.join(name), strings.Join(e.others, "\n  ")))
	}
}

// remindOfMachines applies whenever the operator is told to copy a server.properties into an existing cluster.
func (p *plan) remindOfMachines() {
	changed := slices.ContainsFunc(p.after.Nodes, func(n node) bool { return len(p.changedFiles(n, serverFile)) > 0 })
	if p.before == nil || !changed || p.onlyRewritesNodes() {
		return
	}
	const format = "init does not see what was edited on the machines, such as the settings of a backup, tiered storage or OAuth.\n" +
		"Copy such edits to each %s first, or nodes will run without them."
	p.notes = append(p.notes, fmt.Sprintf(format, p.dir.join("node-*/"+serverFile)))
}

// putMissing appends a paragraph that sets a key, unless the file has a value of that key.
func (p *plan) putMissing(name, key, want, paragraph string) error {
	data, err := p.dir.read(name)
	if err != nil {
		return err
	}
	existing, err := properties.Read(bytes.NewReader(data))
	if err != nil {
		return fmt.Errorf("%s: %w", p.dir.join(name), err)
	}

	switch value, set := existing[key]; {
	case !set:
		p.dir.put(name, slices.Concat(data, []byte(paragraph)))
	case strings.TrimSpace(value) != want:
		p.leaveToOperator(name, key+"="+want)
	}
	return nil
}
