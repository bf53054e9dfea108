//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
)

// update replaces the published cells that a run has measured without an error. The systems of a
// workload must be comparable, so it drops those measured beside another build or on other hardware.
func update(path string, run *results) error {
	published, err := readResults(path)
	if err != nil {
		return err
	}
	for _, c := range run.Cells {
		if c.Error != "" || strings.HasPrefix(c.System, previous) {
			continue
		}
		if hardware := run.hardware(); hardware != published.hardware() {
			c.Build += " (" + strings.TrimPrefix(hardware, "virtual machine, ") + ")"
		}
		outdated := func(old *cell) bool {
			return old.Workload == c.Workload && (old.System == c.System || old.Build != c.Build)
		}
		published.Cells = append(slices.DeleteFunc(published.Cells, outdated), c)
	}
	return published.save(path)
}

func (r *results) hardware() string { return r.Environment[0][1] }

// pageBuild returns the build that the page states once, for all tables without a caption.
func (r *results) pageBuild() string { return r.cell("startup", barnabas).Build }

// builds returns a table's caption, which names the build of Barnabas behind each figure: first that
// of most figures, and then the exceptions. A table that has only the page's build needs none.
func (r *results) builds(system string, figures []figure) string {
	var builds []string
	titles := map[string][]string{}
	for _, f := range figures {
		build := r.cell(f.workload, system).Build
		if build != "" && titles[build] == nil {
			builds = append(builds, build)
		}
		titles[build] = append(titles[build], "*"+f.title+"*")
	}
	onlyPageBuild := len(builds) == 1 && builds[0] == r.pageBuild()
	if len(builds) == 0 || onlyPageBuild {
		return ""
	}
	slices.SortStableFunc(builds, func(a, b string) int { return len(titles[b]) - len(titles[a]) })
	var caption strings.Builder
	caption.WriteString("\nBuild: " + builds[0])
	for _, build := range builds[1:] {
		caption.WriteString(fmt.Sprintf("; %s for %s", build, strings.Join(titles[build], " and ")))
	}
	return caption.String() + ".\n"
}
