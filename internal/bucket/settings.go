package bucket

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
)

// The properties of a store, without their prefix. The names are those of Aiven's plugin for Kafka, where it has one.
const (
	keyPrefix = "key.prefix"
	keyRoot   = "storage.root"
)

// ErrNotConfigured means that the properties name no directory, bucket or container.
var ErrNotConfigured = errors.New("no store is configured")

// Settings say where a store is and how to log in to it. They have one of root, s3 and azure.
type Settings struct {
	prefix string
	root   string
	s3     *s3Settings
	azure  *azureSettings
	roots  *x509.CertPool // nil for the system's
}

// ParseSettings reads the properties whose names start with prefix. get returns
// the value of a property, or "" if it is not set.
func ParseSettings(prefix string, get func(name string) string) (Settings, error) {
	s := Settings{prefix: get(prefix + keyPrefix), root: get(prefix + keyRoot)}
	kinds := slices.DeleteFunc([]string{keyRoot, keyBucket, keyContainer}, func(key string) bool {
		return get(prefix+key) == ""
	})
	switch {
	case len(kinds) == 0:
		return s, fmt.Errorf("%w: set %s, %s or %s", ErrNotConfigured, prefix+keyRoot, prefix+keyBucket, prefix+keyContainer)
	case len(kinds) > 1:
		return s, fmt.Errorf("set only one of %s and %s", prefix+kinds[0], prefix+kinds[1])
	case checkKey(s.prefix+"name") != nil:
		return s, fmt.Errorf("%s: %q must be a relative path without empty, . or .. elements", prefix+keyPrefix, s.prefix)
	case kinds[0] != keyBucket && get(prefix+keyKMSKey) != "": // the objects would not have the promised encryption
		return s, fmt.Errorf("%s needs %s", prefix+keyKMSKey, prefix+keyBucket)
	case kinds[0] == keyContainer && get(prefix+keyStorageClass) != "":
		return s, fmt.Errorf("%s needs %s; on Azure, set the account's access tier", prefix+keyStorageClass, prefix+keyBucket)
	case kinds[0] == keyRoot:
		return s, nil
	}

	var err error
	if kinds[0] == keyBucket {
		s.s3, err = parseS3(prefix, get)
	} else {
		s.azure, err = parseAzure(prefix, get)
	}
	if err != nil {
		return s, err
	}

	s.roots, err = parseCertificates(prefix, get)
	return s, err
}

// CheckRequested rejects the properties with which a client's request would use the broker's own
// role or read its files. The client could have the broker send its token to any endpoint.
func CheckRequested(prefix string, properties map[string]string) error {
	const ownOnly = "%s is accepted only in the brokers' own configuration; " +
		"give them the backup properties and omit --from, or use %s"
	switch {
	case properties[prefix+keyProvider] != "":
		return fmt.Errorf(ownOnly, prefix+keyProvider, "an access key")
	case properties[prefix+keyTrustFile] != "":
		return fmt.Errorf(ownOnly, prefix+keyTrustFile, prefix+keyTrusted)
	}
	return nil
}

// isServiceURL reports whether a URL has a scheme of HTTP, a host, and neither credentials nor a query.
func isServiceURL(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && u.Hostname() != "" && u.User == nil && u.RawQuery == ""
}

// Open returns the store below the key prefix and name. It sends no request.
func (s Settings) Open(name string) (Store, error) {
	err := checkKey(s.prefix + name)
	if err != nil {
		return nil, err
	}
	var whole Store
	switch {
	case s.s3 != nil:
		whole, err = openS3(*s.s3, s.roots)
	case s.azure != nil:
		whole, err = openAzure(*s.azure, s.roots)
	default:
		return &directory{files: hostFiles{}, root: filepath.Clean(s.root), base: filepath.Join(s.root, s.prefix+name)}, nil
	}
	if err != nil {
		return nil, err
	}
	return Sub(whole, s.prefix+name+"/"), nil
}

// String returns the location of the store, without credentials.
func (s Settings) String() string {
	switch {
	case s.s3 != nil:
		return "s3://" + s.s3.bucket + "/" + s.prefix
	case s.azure != nil:
		return s.azure.location + "/" + s.prefix
	}
	return filepath.Join(s.root, s.prefix)
}
