package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// The properties of a store, without their prefix. The names are those of Aiven's plugin for Kafka.
const (
	keyPrefix    = "key.prefix"
	keyRoot      = "storage.root"
	keyBucket    = "storage.s3.bucket.name"
	keyRegion    = "storage.s3.region"
	keyEndpoint  = "storage.s3.endpoint.url"
	keyPathStyle = "storage.s3.path.style.access.enabled"
	keyAccessKey = "storage.aws.access.key.id"
	keySecretKey = "storage.aws.secret.access.key"
	keyProvider  = "storage.aws.credentials.provider.class"
)

// ErrNotConfigured means that the properties name neither a directory nor a bucket.
var ErrNotConfigured = errors.New("no store is configured")

// Settings say where a store is and how to log in to it.
type Settings struct {
	prefix      string
	root        string
	bucket      string
	region      string
	endpoint    *url.URL
	pathStyle   string // "true", "false", or empty to choose by the endpoint
	credentials *credentials.Credentials
}

// ParseSettings reads the properties whose names start with prefix. get returns
// the value of a property, or "" if it is not set.
func ParseSettings(prefix string, get func(name string) string) (Settings, error) {
	s := Settings{
		prefix:    get(prefix + keyPrefix),
		root:      get(prefix + keyRoot),
		bucket:    get(prefix + keyBucket),
		region:    get(prefix + keyRegion),
		pathStyle: strings.ToLower(get(prefix + keyPathStyle)),
	}
	switch {
	case s.root == "" && s.bucket == "":
		return s, fmt.Errorf("%w: set %s or %s", ErrNotConfigured, prefix+keyRoot, prefix+keyBucket)
	case s.root != "" && s.bucket != "":
		return s, fmt.Errorf("set only one of %s and %s", prefix+keyRoot, prefix+keyBucket)
	case checkKey(s.prefix+"name") != nil:
		return s, fmt.Errorf("%s: %q must be a relative path without empty, . or .. elements", prefix+keyPrefix, s.prefix)
	case s.root != "":
		return s, nil
	}
	if err := s3utils.CheckValidBucketName(s.bucket); err != nil {
		return s, fmt.Errorf("%s: %w", prefix+keyBucket, err)
	}
	if s.pathStyle != "" && s.pathStyle != "true" && s.pathStyle != "false" {
		return s, fmt.Errorf("%s must be true or false", prefix+keyPathStyle)
	}
	endpoint := get(prefix + keyEndpoint)
	if endpoint == "" && s.region == "" {
		return s, fmt.Errorf("set %s for Amazon S3, or %s for another server", prefix+keyRegion, prefix+keyEndpoint)
	}
	var err error
	s.endpoint, err = url.Parse(cmp.Or(endpoint, "https://s3.amazonaws.com"))
	if err != nil || !isEndpoint(s.endpoint) {
		return s, fmt.Errorf("%s must be http://HOST[:PORT] or https://HOST[:PORT]", prefix+keyEndpoint)
	}
	s.credentials, err = parseCredentials(prefix, get)
	return s, err
}

func isEndpoint(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	onlyHost := u.User == nil && strings.Trim(u.Path, "/") == "" && u.RawQuery == ""
	return isHTTP && onlyHost && u.Hostname() != ""
}

// parseCredentials has no default (invariant 5). A provider is first asked when a request is signed.
func parseCredentials(prefix string, get func(string) string) (*credentials.Credentials, error) {
	id, secret, class := get(prefix+keyAccessKey), get(prefix+keySecretKey), get(prefix+keyProvider)
	if class == "" && id != "" && secret != "" {
		return credentials.NewStaticV4(id, secret, ""), nil
	}
	if class == "" || id != "" || secret != "" {
		return nil, fmt.Errorf("set either %s and %s, or %s", prefix+keyAccessKey, prefix+keySecretKey, prefix+keyProvider)
	}
	switch strings.TrimPrefix(class, "software.amazon.awssdk.auth.credentials.") {
	case "EnvironmentVariableCredentialsProvider":
		return credentials.NewEnvAWS(), nil
	case "InstanceProfileCredentialsProvider", "ContainerCredentialsProvider", "WebIdentityTokenFileCredentialsProvider":
		return credentials.NewIAM(""), nil
	}
	return nil, fmt.Errorf("%s: %s is not supported; use EnvironmentVariableCredentialsProvider, "+
		"InstanceProfileCredentialsProvider, ContainerCredentialsProvider or WebIdentityTokenFileCredentialsProvider",
		prefix+keyProvider, class)
}

// Open returns the store below the key prefix and name. It sends no request.
func (s Settings) Open(name string) (Store, error) {
	if err := checkKey(s.prefix + name); err != nil {
		return nil, err
	}
	if s.root != "" {
		return &directory{root: filepath.Clean(s.root), base: filepath.Join(s.root, s.prefix+name)}, nil
	}
	store, err := openS3(s)
	if err != nil {
		return nil, err
	}
	return Sub(store, s.prefix+name+"/"), nil
}

// String returns the location of the store, without credentials.
func (s Settings) String() string {
	if s.root != "" {
		return filepath.Join(s.root, s.prefix)
	}
	return "s3://" + s.bucket + "/" + s.prefix
}
