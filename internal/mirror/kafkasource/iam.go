package kafkasource

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/security"
	"barnabas/internal/security/mskiam"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/aws"
)

const (
	roleKey     = "mirror.aws.role.enable"
	roleTimeout = 10 * time.Second // of each request for a role's credentials
)

// Secrets returns what an [Opener] needs of the client properties for a source, with the content of their files.
func Secrets(properties map[string]string, jvm config.JVMOptions) (map[string]string, error) {
	if !usesIAM(properties) {
		return security.Client{Properties: security.FromMap(properties), JVM: jvm}.Inline()
	}
	secrets, err := security.Client{Properties: security.FromMap(withoutSASL(properties)), JVM: jvm}.Inline()
	if err != nil {
		return nil, err
	}
	secrets["security.protocol"] = protocolOf(properties)
	secrets["sasl.mechanism"] = mskiam.Name
	keys, err := mskiam.Keys(properties)
	if err != nil {
		return nil, err
	}
	maps.Copy(secrets, keys)
	return secrets, nil
}

func protocolOf(properties map[string]string) string {
	return strings.ToUpper(strings.TrimSpace(properties["security.protocol"]))
}

func usesIAM(properties map[string]string) bool {
	return strings.HasPrefix(protocolOf(properties), "SASL_") && mskiam.Selected(properties)
}

func withoutSASL(properties map[string]string) map[string]string {
	transport := maps.Clone(properties)
	transport["security.protocol"] = strings.TrimPrefix(protocolOf(properties), "SASL_")
	return transport
}

// iamMechanism signs with a link's keys, or else with the broker's credentials if its operator allows that.
func iamMechanism(secrets map[string]string, broker *config.Broker) (sasl.Mechanism, error) {
	mechanism, err := mskiam.WithKeys(secrets)
	if !errors.Is(err, mskiam.ErrNoKeys) {
		return mechanism, err
	}
	if !broker.Bool(roleKey) {
		return nil, fmt.Errorf("%w. To use the brokers' own AWS credentials instead, set %s=true on all of them", err, roleKey)
	}
	// A role's credentials are renewed well before they expire, since MSK rejects too short a session.
	role := credentials.New(&credentials.IAM{Client: &http.Client{Timeout: roleTimeout}})
	environment := credentials.NewEnvAWS()
	return aws.ManagedStreamingIAM(func(context.Context) (aws.Auth, error) { return ownCredentials(environment, role) }), nil
}

// ownCredentials prefers the environment's keys to the role's. credentials.Chain would drop the role's
// error, so that a denial by STS would read as if there were no role.
func ownCredentials(environment, role *credentials.Credentials) (aws.Auth, error) {
	value, err := environment.GetWithContext(nil)
	if err != nil || value.AccessKeyID == "" {
		value, err = role.GetWithContext(nil)
	}
	switch {
	case err != nil:
		return aws.Auth{}, fmt.Errorf("the broker has no AWS credentials in its environment, and cannot get those of a role: %w", err)
	case value.AccessKeyID == "":
		return aws.Auth{}, errors.New("the broker has no AWS credentials in its environment, and no role")
	}
	return aws.Auth{AccessKey: value.AccessKeyID, SecretKey: value.SecretAccessKey, SessionToken: value.SessionToken}, nil
}
