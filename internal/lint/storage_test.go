package lint

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"testing"
)

// partitionWriters are the packages that change a partition's files through package partdir.
var partitionWriters = []string{
	"internal/storage",
	"internal/storage/listing",
	"internal/storage/rollmark",
	"internal/storage/snapshot",
}

// logDirectoryWriters are their functions that change the top of a log directory, or remove what
// has left a log.
var logDirectoryWriters = []string{
	"cancelStranded", "creationFailed", "detach", "distrustPageCache", "markClean", "moveAside",
	"persistSetAside", "prepareSetAside", "probeSpace", "readMarkers", "removeNow", "removeRedoFile", "rescueHeld",
	"resumeMoves", "retire", "retireRedo", "save", "saveBootID", "saveFlags", "setAsideUnreplayed",
}

var changesEntries = regexp.MustCompile(
	`\b(fs|fsys|FS|FS\(\))\.(OpenFile|Mkdir|Remove|RemoveAll|Rename)$|^vfs\.(WriteFile|ReplaceFile)|\.AcquireFlag$`)

func TestPartitionFilesChangeThroughTheirDirectory(t *testing.T) {
	set, sources := parse(t)
	for _, s := range sources {
		if s.test || !slices.Contains(partitionWriters, directory(s.path)) {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				return !slices.Contains(logDirectoryWriters, n.Name.Name)
			case *ast.CallExpr:
				if name := types.ExprString(n.Fun); changesEntries.MatchString(name) {
					t.Errorf("%s: nothing syncs the directory after %s. Use partdir.Dir, or for a file outside a partition, extend logDirectoryWriters",
						set.Position(n.Pos()), name)
				}
			}
			return true
		})
	}
}
