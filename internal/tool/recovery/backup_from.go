package recovery

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/internal/backup"
	"barnabas/internal/bucket"
	"barnabas/internal/java/properties"
	"barnabas/internal/java/textfile"
	"barnabas/internal/tool/cli"
)

// readStore returns the backup properties in the file of --from, which may be a whole server.properties.
//
// It reads the file as a broker does. But brokers that got a secret with an ä from their environment have that letter
// itself, so UTF-8 is taken if only that opens a backup.
func readStore(c *cli.Call) (map[string]string, *backup.Settings, error) {
	if !c.Args.Has("from") {
		return nil, nil, nil
	}
	file := c.Args.Text("from")
	data, err := textfile.Read(file, properties.MaxFileSize)
	if err != nil {
		return nil, nil, err
	}

	values, settings, err := parseStore(data, properties.ReadAsBroker)
	inUTF8, other, otherErr := parseStore(data, properties.Read)
	readsAlike := otherErr != nil || maps.Equal(values, inUTF8)
	switch {
	case readsAlike, err == nil && opensBackup(c, settings):
	case opensBackup(c, other):
		return inUTF8, other, nil
	default:
		c.Notef(`%s is read as ISO 8859-1, as a broker reads it. If the brokers had its values from elsewhere, `+
			`write their other characters as \uXXXX.`, file)
	}

	if err != nil {
		return nil, nil, cli.Errorf("%s: %v", file, err)
	}
	return values, settings, nil
}

// parseStore returns the backup properties of a file, in a form that brokers on other machines can use too.
func parseStore(data []byte, read func(io.Reader) (map[string]string, error)) (map[string]string, *backup.Settings, error) {
	values, err := read(bytes.NewReader(data))
	if err == nil {
		values, err = properties.Resolve(values)
	}
	if err != nil {
		return nil, nil, err
	}

	maps.DeleteFunc(values, func(key, _ string) bool { return !strings.HasPrefix(key, backup.PropertyPrefix) })
	for key, value := range values {
		values[key] = properties.Trim(value)
	}

	if root := backup.PropertyPrefix + "storage.root"; values[root] != "" {
		if values[root], err = filepath.Abs(values[root]); err != nil {
			return nil, nil, err
		}
	}
	if err := bucket.InlineCertificates(backup.PropertyPrefix, values); err != nil {
		return nil, nil, err
	}

	settings, err := backup.ParseSettings(func(name string) string { return values[name] })
	if err == nil && settings == nil {
		err = errors.New("no backup is configured in this file; it needs backup.encryption.secret, and backup.storage.root, " +
			"backup.storage.s3.bucket.name or backup.storage.azure.container.name, as the backup's brokers had them")
	}
	return values, settings, err
}

// opensBackup reports whether a backup that --backup selects is readable from here. For a restore, only the brokers
// need to reach the store.
func opensBackup(c *cli.Call, settings *backup.Settings) bool {
	ctx, cancel := context.WithTimeout(c.Context, cli.RequestTimeout)
	defer cancel()
	listings, _ := settings.List(ctx, backup.Selection{Backup: c.Args.Text("backup")}) // the command reports a failure
	return slices.ContainsFunc(listings, func(l backup.Listing) bool { return l.Error == "" })
}
