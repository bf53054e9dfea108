package schemas

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"barnabas/internal/registry/catalog"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/sr"
)

// A request of the copy stays well below the registry's limits on a body's bytes and JSON values.
const (
	copyPartBytes  = 1 << 20
	copyPartValues = 10_000
)

// interruptionWarning is for a copy that is repeated after its cutover, perhaps by mistake.
const interruptionWarning = "this registry has schemas and was taking new ones, which a copy suspends; " +
	"the same command with --cutover ends that"

// copyReport is the output of --copy.
type copyReport struct {
	Source   string `json:"source,omitempty"`
	Subjects int    `json:"subjects"`
	Versions int    `json:"versions"`
	catalog.Copied
	DryRun  bool `json:"dry_run"`
	Cutover bool `json:"cutover"`
}

// checkCopyOptions rejects options that would be ignored.
func checkCopyOptions(a *cli.Args) error {
	for _, name := range []string{"from", "from-config", "cutover"} {
		if a.Has(name) && !a.Has("copy") {
			return cli.Usage("--%s is only for copy.", name)
		}
	}
	needsSource := a.Has("copy") && (!a.Has("cutover") || a.Count("from", "from-config") > 0)
	if needsSource && strings.TrimSpace(a.Text("from")) == "" {
		return cli.Usage("Name the registry to copy from with --from URL.")
	}
	return cmp.Or(a.Exclude("copy", "subject"), a.Exclude("accept-loss", "subject", "registry-url"))
}

func (s *schemasCall) copy() error {
	report := copyReport{DryRun: s.Args.Has("dry-run"), Cutover: s.Args.Has("cutover")}
	var parts []catalog.Copy
	if s.Args.Has("from") {
		source, err := s.readSource()
		if err != nil {
			return err
		}
		report.Source = source.name
		report.Subjects = len(source.subjects)
		report.Versions = len(source.versions)
		report.Warnings = source.warnings
		parts = splitCopy(source)
	}

	// All parts are checked before the first is applied, so that a conflict changes nothing.
	result, err := s.sendParts(parts, true)
	if err == nil && len(result.Conflicts) == 0 && result.Interrupts && !report.Cutover {
		report.Warnings = append(report.Warnings, interruptionWarning)
		if !report.DryRun {
			err = s.Confirm("This registry is in use, and will reject new schemas until a --cutover.")
		}
	}

	if err == nil && len(result.Conflicts) == 0 && !report.DryRun {
		result, err = s.sendParts(parts, false)
		if len(result.Conflicts) > 0 {
			return cli.Errorf("the copy stopped partway, at a conflict that the check before it did not find:\n  %s",
				strings.Join(result.Conflicts, "\n  "))
		}
	}

	if err == nil && len(result.Conflicts) == 0 && report.Cutover {
		var last catalog.Copied
		last, err = s.sendParts([]catalog.Copy{{Source: report.Source, Cutover: true}}, report.DryRun)
		if report.Source == "" {
			result = last
		}
	}
	if err != nil {
		return err
	}

	result.Warnings = append(report.Warnings, result.Warnings...)
	report.Copied = result
	return s.printCopy(report)
}

// readSource also finds the subjects that only the target has.
func (s *schemasCall) readSource() (*schemaSource, error) {
	source, err := openSchemaSource(s.Args.Text("from"), s.Args.Text("from-config"))
	if err != nil {
		return nil, err
	}
	if id := kafkaClusterOf(s.Context, s.registry); id != "" && id == kafkaClusterOf(s.Context, source.client) {
		return nil, cli.Errorf("%s keeps its schemas in this Kafka cluster, so there is nothing to copy", source.name)
	}

	if err := source.read(s.Context); err != nil {
		return nil, fmt.Errorf("nothing was copied: %w", err)
	}
	if err := s.leaveOutFreeze(source); err != nil {
		return nil, fmt.Errorf("nothing was copied: %w", err)
	}
	source.warnOfKeys()

	ctx, cancel := context.WithTimeout(s.Context, registryTimeout)
	defer cancel()
	here, err := s.registry.Subjects(ctx)
	if err != nil {
		return nil, explainRegistry(err)
	}

	here = slices.DeleteFunc(here, func(subject string) bool {
		_, found := slices.BinarySearch(source.subjects, subject)
		return found
	})
	if len(here) > 0 {
		source.warnings = append(source.warnings, "these subjects are not at the source, and stay here: "+strings.Join(here, ", "))
	}
	return source, nil
}

// kafkaClusterOf returns the id of the cluster that stores a registry, or "" if it does not say.
func kafkaClusterOf(ctx context.Context, registry *sr.Client) string {
	ctx, cancel := context.WithTimeout(ctx, registryTimeout)
	defer cancel()
	var response struct {
		Scope struct{ Clusters map[string]string }
	}
	_ = registry.Do(ctx, http.MethodGet, "/v1/metadata/id", nil, &response) // many registries lack it
	return response.Scope.Clusters["kafka-cluster"]
}

// splitCopy returns at least one part, with all versions before the settings.
func splitCopy(source *schemaSource) []catalog.Copy {
	parts := []catalog.Copy{{Source: source.name}}
	var bytes, values int
	partFor := func(entry any, mayBeFirst bool) *catalog.Copy {
		text, _ := json.Marshal(entry) // it was decoded from JSON
		commas := strings.Count(string(text), ",") + 1
		full := bytes+len(text) > copyPartBytes || values+commas > copyPartValues
		if full && mayBeFirst && bytes > 0 {
			parts = append(parts, catalog.Copy{Source: source.name})
			bytes = 0
			values = 0
		}
		bytes += len(text)
		values += commas
		return &parts[len(parts)-1]
	}
	for i, v := range source.versions {
		// Two texts with one id are compared only if they are in one part.
		previous := source.versions[max(i-1, 0)]
		part := partFor(v, previous.ContextID() != v.ContextID() || previous.Text == v.Text)
		part.Versions = append(part.Versions, v)
	}
	for _, settings := range source.settings {
		part := partFor(settings, true)
		part.Settings = append(part.Settings, settings)
	}
	return parts
}

// sendParts returns the sum of the results. Unless it is a dry run, it stops at a conflict.
func (s *schemasCall) sendParts(parts []catalog.Copy, dryRun bool) (sum catalog.Copied, err error) {
	for i, part := range parts {
		part.DryRun = dryRun
		var result catalog.Copied
		ctx, cancel := context.WithTimeout(s.Context, registryTimeout)
		err := s.registry.Do(ctx, http.MethodPost, "/"+catalog.CopyPath, part, &result)
		cancel()
		if hasStatus(err, http.StatusNotFound, http.StatusMethodNotAllowed) {
			return sum, errors.New("the target must be the registry of Barnabas")
		}
		if err != nil && !dryRun {
			return sum, fmt.Errorf("the copy is incomplete; repeat it once this is resolved: %w", explainRegistry(err))
		}
		if err != nil {
			return sum, explainRegistry(err)
		}

		if i == 0 {
			sum.Open = result.Open
			sum.Interrupts = result.Interrupts
		}
		sum.Added += result.Added
		sum.Updated += result.Updated
		sum.Settings += result.Settings
		sum.Conflicts = append(sum.Conflicts, result.Conflicts...)
		sum.Warnings = append(sum.Warnings, result.Warnings...)

		if len(sum.Conflicts) > 0 && !dryRun {
			break
		}
	}
	return sum, nil
}

func (s *schemasCall) printCopy(r copyReport) error {
	if len(r.Conflicts) > 0 {
		fmt.Fprintf(s.Err, "Nothing was copied, because the registries conflict:\n  %s\n"+
			"Copy into an empty registry, or permanently delete these versions here if no record needs them.\n",
			strings.Join(r.Conflicts, "\n  "))
		nothing := copyReport{Source: r.Source, Subjects: r.Subjects, Versions: r.Versions, DryRun: r.DryRun,
			Conflicts: r.Conflicts}
		return cmp.Or(s.print(nothing, "%s", ""), cli.ErrReported)
	}

	var text strings.Builder
	if r.Source != "" {
		fmt.Fprintf(&text, "%s has %s with %s.\n", r.Source, cli.Counted(r.Subjects, "subject"), cli.Counted(r.Versions, "version"))
		format := "Added %s, updated the soft deletion of %d, and changed %s.\n"
		if r.DryRun {
			format = "A copy would add %s, update the soft deletion of %d, and change %s.\n"
		}
		fmt.Fprintf(&text, format, cli.Counted(r.Added, "version"), r.Updated, cli.Counted(r.Settings, "setting"))
	}
	for _, warning := range r.Warnings {
		fmt.Fprintf(&text, "Warning: %s.\n", warning)
	}

	switch {
	case r.DryRun:
		text.WriteString("This was a dry run, so nothing was changed.\n")
	case r.Source == "" && !r.Open:
		text.WriteString("No copy awaits its cutover, so nothing was changed.\n")
	case r.Source == "":
		text.WriteString("This registry now gives out ids. They skip 100,000, for those that the source gave out after the last copy.\n")
	case r.Cutover:
		text.WriteString("This registry now gives out ids. Register no more schemas at the source.\n")
	default:
		text.WriteString("This registry takes no new schemas until the cutover. Repeat the command to copy later changes.\n" +
			"Once the source takes no more schemas, repeat it with --cutover.\n")
	}
	return s.print(r, "%s", &text)
}
