package kafka4

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/security/acl"
	"barnabas/test/support/real"
)

// definitions returns the recorded rows of one kind, without that column.
func definitions(t *testing.T, kind string) (rows [][]string) {
	for _, line := range recording(t, definitionsFile) {
		if row := strings.Split(line, "\t"); row[0] == kind {
			rows = append(rows, row[1:])
		}
	}
	if len(rows) == 0 {
		t.Fatal("no definitions of kind ", kind)
	}
	return rows
}

var numericRange = regexp.MustCompile(`^\[(-?[\d.]+),\.\.\.(?:,(-?[\d.]+))?\]$`)

func bounds(validator string) (low, high float64, ok bool) {
	match := numericRange.FindStringSubmatch(validator)
	if match == nil {
		return math.Inf(-1), math.Inf(1), validator == "" || validator == "null"
	}
	low, _ = strconv.ParseFloat(match[1], 64)
	high, err := strconv.ParseFloat(match[2], 64)
	if err != nil {
		high = math.Inf(1)
	}
	return low, high, true
}

// ownDefaults are safer than Kafka's, or take their value from the other internal topics.
var ownDefaults = []string{
	"share.auto.offset.reset", "share.isolation.level",
	"share.coordinator.state.topic.min.isr", "share.coordinator.state.topic.num.partitions", "share.coordinator.state.topic.replication.factor",
}

// What Kafka 3.9 has keeps its default, and its range may be wider than in Kafka 4.
func TestPropertiesHaveKafkasRangesAndNewOnesItsDefaults(t *testing.T) {
	for kind, ours := range map[string][]*config.Definition{
		"broker": config.BrokerDefinitions(), "topic": config.TopicDefinitions(), "group": config.GroupDefinitions(),
	} {
		for _, row := range definitions(t, kind) {
			name, value, validator := row[0], row[2], row[3]
			i := slices.IndexFunc(ours, func(d *config.Definition) bool { return d.Name == name })
			if i < 0 {
				if kind == "group" && !strings.HasPrefix(name, "streams.") {
					t.Errorf("groups lack %s", name)
				}
				continue
			}
			d := ours[i]
			low, high, numeric := bounds(validator)
			ourLow, ourHigh, comparable := bounds(d.Valid.String())
			if numeric && comparable && (ourLow > low || ourHigh < high) {
				t.Errorf("%s property %s allows %s, and in Kafka %s", kind, name, d.Valid, validator)
			}
			isNew := (d.Ours || kind == "group") && !slices.Contains(ownDefaults, name)
			if isNew && d.HasDefault != (value != "<null>") || isNew && d.HasDefault && d.Default != value {
				t.Errorf("%s property %s defaults to %q, and in Kafka to %q", kind, name, d.Default, value)
			}
		}
	}
}

// A file may spell out the default of any property that is new, or that groups use.
func TestKafkasDefaultsAreAcceptedAndNoneIsUnknown(t *testing.T) {
	for _, row := range definitions(t, "broker") {
		name, value := row[0], row[2]
		if config.Known(name) && !strings.HasPrefix(name, "group.") || value == "<null>" && config.Known(name) {
			continue
		}
		file := filepath.Join(t.TempDir(), "server.properties")
		if err := os.WriteFile(file, []byte(name+"="+strings.TrimPrefix(value, "<null>")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, warnings, err := config.Load(file, nil); err != nil || strings.Contains(fmt.Sprint(warnings), "unknown property") {
			t.Errorf("loading %s=%s: error = %v, warnings = %v; want it accepted as a known property", name, value, err, warnings)
		}
	}
}

func TestTheACLCommandGrantsKafkasOperationsOnEachResourceType(t *testing.T) {
	t.Parallel()
	b := real.Barnabas(t, 1, properties...)
	options := map[string][]string{
		"TOPIC": {"--topic", "r"}, "GROUP": {"--group", "r"}, "CLUSTER": {"--cluster"}, "TRANSACTIONAL_ID": {"--transactional-id", "r"},
		"DELEGATION_TOKEN": {"--delegation-token", "r"}, "USER": {"--user-principal", "User:r"},
	}
	acls := func(args ...string) *exec.Cmd {
		return exec.Command(real.Binary(t), append([]string{"acls", "--bootstrap-server", b.Addr}, args...)...)
	}
	for i, row := range definitions(t, "acl") {
		names, add := strings.Split(row[1], ","), append([]string{"--add", "--allow-principal", "User:a"}, options[row[0]]...)
		var want acl.Operations
		for _, name := range names {
			op, _ := acl.ParseOperation(name)
			want, add = want|1<<op, append(add, "--operation", op.String())
		}
		if resource := acl.Topic + acl.ResourceType(i); resource.Operations() != want {
			t.Errorf("%v has the operations %b, and in Kafka %b", resource, resource.Operations(), want)
		}
		real.Run(t, patience, acls(add...))
	}
	b.Stop()
	b.Restart(t)
	for _, row := range definitions(t, "acl") {
		listed := real.Run(t, patience, acls(append([]string{"--list"}, options[row[0]]...)...))
		for name := range strings.SplitSeq(row[1], ",") {
			if !strings.Contains(listed, "operation="+name+",") {
				t.Errorf("%s on %s is not listed:\n%s", name, row[0], listed)
			}
		}
	}
}
