package lint

import (
	"go/version"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const workflowPath = ".github/workflows/test.yml"

// goSetup holds the inputs of actions/setup-go.
type goSetup struct {
	Version     string `yaml:"go-version"`
	CheckLatest bool   `yaml:"check-latest"`
}

// actions/setup-go sets GOTOOLCHAIN=local, so a module that needs a later Go than the installed one fails.
func TestTheWorkflowInstallsAGoThatBuildsEveryModule(t *testing.T) {
	tree := os.DirFS(root(t))
	required := requiredGoVersions(t, tree)

	for _, setup := range goSetups(t, tree) {
		installed := "go" + setup.Version
		if version.Lang(installed) != installed || !setup.CheckLatest {
			t.Fatalf("%s sets up Go with %+v, want a go-version without a patch number, and check-latest", workflowPath, setup)
		}

		for path, needed := range required {
			if version.Compare(installed, version.Lang(needed)) < 0 {
				t.Errorf("%s installs the latest %s, but %s needs %s", workflowPath, installed, path, needed)
			}
		}
	}
}

// goSetups returns the inputs of each step of the workflow that installs Go.
func goSetups(t *testing.T, tree fs.FS) []goSetup {
	t.Helper()
	text, err := fs.ReadFile(tree, workflowPath)
	if err != nil {
		t.Fatal(err)
	}

	var workflow struct {
		Jobs map[string]struct {
			Steps []struct {
				Uses string
				With goSetup
			}
		}
	}
	if err := yaml.Unmarshal(text, &workflow); err != nil {
		t.Fatal(err)
	}

	var setups []goSetup
	for _, job := range workflow.Jobs {
		for _, step := range job.Steps {
			if strings.HasPrefix(step.Uses, "actions/setup-go@") {
				setups = append(setups, step.With)
			}
		}
	}
	if len(setups) == 0 {
		t.Fatalf("%s has no step with actions/setup-go, want one", workflowPath)
	}
	return setups
}

// requiredGoVersions returns the version in each go.mod, such as "go1.26.4", by the file's path.
func requiredGoVersions(t *testing.T, tree fs.FS) map[string]string {
	t.Helper()
	directive := regexp.MustCompile(`(?m)^go (\S+)`)
	skipped := []string{".git", "node_modules", "bin", "dist"}

	required := map[string]string{}
	err := fs.WalkDir(tree, ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains(skipped, d.Name()):
			return fs.SkipDir
		case d.Name() != "go.mod":
			return nil
		}

		text, err := fs.ReadFile(tree, path)
		if m := directive.FindSubmatch(text); m != nil {
			required[path] = "go" + string(m[1])
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if required["go.mod"] == "" {
		t.Fatalf("required versions = %v, want one for go.mod", required)
	}
	return required
}
