package bucket

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const (
	keyBucket       = "storage.s3.bucket.name"
	keyRegion       = "storage.s3.region"
	keyEndpoint     = "storage.s3.endpoint.url"
	keyPathStyle    = "storage.s3.path.style.access.enabled"
	keyKMSKey       = "storage.s3.sse.kms.key.id"
	keyStorageClass = "storage.s3.storage.class"
	keyAccessKey    = "storage.aws.access.key.id"
	keySecretKey    = "storage.aws.secret.access.key"
	keySessionToken = "storage.aws.session.token"
	keyProvider     = "storage.aws.credentials.provider.class"
)

type s3Settings struct {
	bucket       string
	region       string
	endpoint     *url.URL
	dualStack    bool   // only for Amazon's hosts
	pathStyle    string // "true", "false", or empty to choose by the endpoint
	storageClass string
	encryption   encrypt.ServerSide // nil leaves it to the bucket
	credentials  *credentials.Credentials
}

func parseS3(prefix string, get func(string) string) (*s3Settings, error) {
	s := &s3Settings{
		bucket:       get(prefix + keyBucket),
		region:       get(prefix + keyRegion),
		pathStyle:    strings.ToLower(get(prefix + keyPathStyle)),
		storageClass: strings.ToUpper(get(prefix + keyStorageClass)),
	}
	if err := s3utils.CheckValidBucketName(s.bucket); err != nil {
		return nil, fmt.Errorf("%s: %w", prefix+keyBucket, err)
	}
	if s.pathStyle != "" && s.pathStyle != "true" && s.pathStyle != "false" {
		return nil, fmt.Errorf("%s must be true or false", prefix+keyPathStyle)
	}
	if s.storageClass == "GLACIER" || s.storageClass == "DEEP_ARCHIVE" {
		return nil, fmt.Errorf("%s: objects in %s cannot be read at once; use GLACIER_IR or STANDARD_IA",
			prefix+keyStorageClass, s.storageClass)
	}

	endpoint := get(prefix + keyEndpoint)
	if endpoint == "" && s.region == "" {
		return nil, fmt.Errorf("set %s for Amazon S3, or %s for another server", prefix+keyRegion, prefix+keyEndpoint)
	}
	var err error
	s.endpoint, err = url.Parse(cmp.Or(endpoint, "https://s3.amazonaws.com"))
	if err != nil || !isServiceURL(s.endpoint) || strings.Trim(s.endpoint.Path, "/") != "" {
		return nil, fmt.Errorf("%s must be http://HOST[:PORT] or https://HOST[:PORT]", prefix+keyEndpoint)
	}
	s.dualStack = endpoint == "" || strings.Contains(s.endpoint.Host, ".dualstack.")

	if key := get(prefix + keyKMSKey); key != "" {
		s.encryption, err = encrypt.NewSSEKMS(key, nil)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", prefix+keyKMSKey, err)
		}
	}

	s.credentials, err = parseCredentials(prefix, get)
	return s, err
}

// parseCredentials has no default (invariant 5). A provider is first asked when a request is signed.
func parseCredentials(prefix string, get func(string) string) (*credentials.Credentials, error) {
	id, secret, class := get(prefix+keyAccessKey), get(prefix+keySecretKey), get(prefix+keyProvider)
	token := get(prefix + keySessionToken)
	if class == "" && id != "" && secret != "" {
		return credentials.NewStaticV4(id, secret, token), nil
	}
	if token != "" {
		return nil, fmt.Errorf("%s needs %s and %s, and no %s",
			prefix+keySessionToken, prefix+keyAccessKey, prefix+keySecretKey, prefix+keyProvider)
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
