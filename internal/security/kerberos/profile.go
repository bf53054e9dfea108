package kerberos

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"barnabas/internal/java/textfile"
)

const (
	maxConfigSize   = 1 << 20
	maxIncludeDepth = 8
)

// profile is a section or a brace block of krb5.conf. Blocks of one name are
// merged, and values keep the order of the files. gokrb5's parser takes neither
// includes nor nested blocks, and panics on some files that Java reads.
type profile struct {
	values map[string][]string
	blocks map[string]*profile
}

// block returns the block of this name, which it adds if necessary.
func (p *profile) block(name string) *profile {
	if p.blocks[name] == nil {
		p.blocks[name] = newProfile()
	}
	return p.blocks[name]
}

func newProfile() *profile {
	return &profile{values: map[string][]string{}, blocks: map[string]*profile{}}
}

// first returns the value of a setting that counts, or "".
func (p *profile) first(name string) string {
	if values := p.values[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// read adds a file and those that it includes.
func (p *profile) read(path string, depth int) error {
	if depth > maxIncludeDepth {
		return fmt.Errorf("%s: includes are nested too deeply", path)
	}
	data, err := textfile.Read(path, maxConfigSize)
	if err != nil {
		return err
	}
	open := []*profile{newProfile()} // lines before the first section are ignored
	lastName := ""
	for line := range strings.Lines(string(data)) {
		line = strings.TrimSpace(line)
		switch words := strings.Fields(line); {
		case len(words) == 2 && words[0] == "include":
			err = p.read(words[1], depth+1)
		case len(words) == 2 && words[0] == "includedir":
			err = p.readDir(words[1], depth+1)
		case strings.HasPrefix(line, "["):
			name, _, _ := strings.Cut(line[1:], "]")
			open = []*profile{p.block(strings.ToLower(strings.TrimSpace(name)))}
		default:
			open, lastName = parseLine(line, open, lastName)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// parseLine adds the settings of a line to the innermost open block. It returns the
// blocks that stay open, and the name that a brace on the next line would open.
func parseLine(line string, open []*profile, name string) ([]*profile, string) {
	for line = strings.TrimSpace(line); line != "" && line[0] != '#' && line[0] != ';'; line = strings.TrimSpace(line) {
		inner := open[len(open)-1]
		switch line[0] {
		case '{':
			open, line = append(open, inner.block(name)), line[1:]
			continue
		case '}':
			open, line = open[:max(1, len(open)-1)], line[1:]
			continue
		}
		name, line, _ = strings.Cut(line, "=")
		if name, line = strings.TrimSpace(name), strings.TrimSpace(line); line == "" || line[0] == '{' {
			continue
		}
		value := line
		if line = ""; len(open) > 1 && strings.Count(value, "}") > strings.Count(value, "{") {
			end := strings.LastIndexByte(value, '}')
			value, line = value[:end], value[end:]
		}
		if comment := strings.IndexAny(value, "#;"); comment >= 0 {
			value = value[:comment]
		}
		inner.values[name] = append(inner.values[name], strings.Trim(strings.TrimSpace(value), `"'`))
	}
	return open, name
}

func (p *profile) readDir(dir string, depth int) error {
	files, err := os.ReadDir(dir)
	for _, f := range files {
		if ext := filepath.Ext(f.Name()); err == nil && f.Type() != fs.ModeDir && (ext == "" || ext == ".conf") {
			err = p.read(filepath.Join(dir, f.Name()), depth)
		}
	}
	return err
}
