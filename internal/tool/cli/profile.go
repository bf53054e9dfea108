package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"barnabas/client"
	"barnabas/internal/clientconn"
	"barnabas/internal/java/properties"
	"barnabas/internal/java/textfile"
)

const (
	profileSuffix = ".properties"
	// defaultProfileFile holds the name of the default profile.
	defaultProfileFile = "default"
)

var profileName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)

// Profile is a saved connection: a client properties file that has bootstrap.servers.
type Profile struct {
	Name string
	File string
	// Properties are as written, so references to config providers are not resolved.
	Properties map[string]string
}

// profileDir is the same on Linux and macOS, unlike os.UserConfigDir.
func profileDir() (string, error) {
	base := os.Getenv("XDG_CONFIG_HOME")
	if !filepath.IsAbs(base) {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("cannot locate the profiles: %w", err)
		}
		base = filepath.Join(home, ".config")
	}
	return filepath.Join(base, "barnabas", "profiles"), nil
}

// NewProfile returns an empty profile. It neither reads nor writes the file.
func NewProfile(name string) (*Profile, error) {
	if !profileName.MatchString(name) {
		return nil, Terse("Invalid profile name %q: expected letters, digits, '.', '_' and '-'.", name)
	}
	dir, err := profileDir()
	if err != nil {
		return nil, err
	}
	return &Profile{Name: name, File: filepath.Join(dir, name+profileSuffix)}, nil
}

// LoadProfile reads a saved profile.
func LoadProfile(name string) (*Profile, error) {
	p, err := NewProfile(name)
	if err != nil {
		return nil, err
	}
	p.Properties, err = properties.ReadFile(p.File)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, Errorf("There is no profile %s. \"barnabas profile list\" shows those that are saved.", name)
	case err != nil:
		return nil, err
	case !clientconn.ValidServers(p.Servers()):
		return nil, Errorf("%s: bootstrap.servers must be a list of HOST:PORT.", p.File)
	}
	return p, nil
}

// ProfileNames returns the names of the saved profiles in order.
func ProfileNames() ([]string, error) {
	dir, err := profileDir()
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var names []string
	for _, entry := range entries {
		name, ok := strings.CutSuffix(entry.Name(), profileSuffix)
		if ok && profileName.MatchString(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// Servers returns the profile's bootstrap servers.
func (p *Profile) Servers() string { return strings.TrimSpace(p.Properties["bootstrap.servers"]) }

// hasServers reports whether every address of a list is one of the profile's. Names are not
// resolved: only the text proves that the user meant the same cluster.
func (p *Profile) hasServers(list string) bool {
	own := client.BootstrapAddresses(strings.ToLower(p.Servers()))
	foreign := func(address string) bool { return !slices.Contains(own, address) }
	return !slices.ContainsFunc(client.BootstrapAddresses(strings.ToLower(list)), foreign)
}

// Save writes the profile, readable only by its owner.
func (p *Profile) Save() error { return replacePrivateFile(p.File, FormatProperties(p.Properties)) }

// DefaultProfile returns the name of the default profile, or "" if there is none.
func DefaultProfile() (string, error) {
	dir, err := profileDir()
	if err != nil {
		return "", nil // services and containers often have no home directory
	}
	name, err := textfile.Read(filepath.Join(dir, defaultProfileFile), properties.MaxFileSize)
	// Their HOME may also be another user's directory, or /dev/null.
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOTDIR) {
		return "", nil
	}
	return strings.TrimSpace(string(name)), err
}

// SetDefaultProfile makes a profile the default, or none if the name is empty.
func SetDefaultProfile(name string) error {
	dir, err := profileDir()
	if err != nil {
		return err
	}
	return replacePrivateFile(filepath.Join(dir, defaultProfileFile), name+"\n")
}

// replacePrivateFile renames the new text into place, so that a failure keeps the old credentials.
func replacePrivateFile(path, text string) error {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(dir, ".new-")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	_, err = file.WriteString(text)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	return os.Rename(file.Name(), path)
}

// FormatProperties returns the text of a Java properties file, sorted by name.
func FormatProperties(props map[string]string) string {
	var text strings.Builder
	for _, name := range SortedKeys(props) {
		text.WriteString(properties.Format(name, props[name]))
	}
	return text.String()
}
