// Package mskiam reads the client properties of Amazon MSK's login with IAM. Brokers do not offer that
// mechanism; mirror links and commands use it to reach MSK. The package has no state, and makes no request.
package mskiam

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"barnabas/internal/security/jaas"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/aws"
)

// Name is the value of sasl.mechanism.
const Name = "AWS_MSK_IAM"

// The options of the JAAS entry.
const (
	AccessKeyOption = "awsAccessKeyId"
	SecretKeyOption = "awsSecretAccessKey"
	TokenOption     = "awsSessionToken"
)

const loginModule = "IAMLoginModule"

// ErrNoKeys means that the JAAS entry leaves the identity to the environment.
var ErrNoKeys = errors.New(Name + " needs the options " + AccessKeyOption + " and " + SecretKeyOption + " in sasl.jaas.config")

// Selected reports whether client properties name the mechanism.
func Selected(properties map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(properties["sasl.mechanism"]), Name)
}

// Keys returns the options of sasl.jaas.config that hold keys. It rejects any other way to choose an identity.
func Keys(properties map[string]string) (map[string]string, error) {
	keys := map[string]string{}
	text := strings.TrimSuffix(strings.TrimSpace(properties["sasl.jaas.config"]), ";")
	if text == "" {
		return keys, nil
	}
	entry, err := jaas.ParseEntry(text + ";")
	if err != nil {
		return nil, fmt.Errorf("sasl.jaas.config: %w", err)
	}
	if !strings.HasSuffix(entry.Module, loginModule) {
		return nil, fmt.Errorf("sasl.jaas.config: %s needs an entry of software.amazon.msk.auth.iam.%s", Name, loginModule)
	}
	for option, value := range entry.Options {
		switch option {
		case AccessKeyOption, SecretKeyOption, TokenOption:
			keys[option] = value
		case "awsDebugCreds", "awsMaxRetries", "awsMaxBackOffTimeMs", "awsStsRegion": // these choose no identity
		default:
			return nil, fmt.Errorf("sasl.jaas.config: cannot use the option %s; give keys with %s and %s",
				option, AccessKeyOption, SecretKeyOption)
		}
	}
	return keys, nil
}

// WithKeys signs with the result of [Keys], or returns [ErrNoKeys].
func WithKeys(keys map[string]string) (sasl.Mechanism, error) {
	auth := aws.Auth{AccessKey: keys[AccessKeyOption], SecretKey: keys[SecretKeyOption], SessionToken: keys[TokenOption]}
	switch {
	case auth.AccessKey != "" && auth.SecretKey != "":
		return auth.AsManagedStreamingIAMMechanism(), nil
	case cmp.Or(auth.AccessKey, auth.SecretKey, auth.SessionToken) != "":
		return nil, fmt.Errorf("sasl.jaas.config needs both %s and %s", AccessKeyOption, SecretKeyOption)
	}
	return nil, ErrNoKeys
}

// ForCommand signs with the keys in the properties, or else with those in the environment.
func ForCommand(properties map[string]string) (sasl.Mechanism, error) {
	keys, err := Keys(properties)
	if err != nil {
		return nil, err
	}
	if len(keys) > 0 {
		return WithKeys(keys)
	}
	mechanism, err := WithKeys(map[string]string{
		AccessKeyOption: os.Getenv("AWS_ACCESS_KEY_ID"),
		SecretKeyOption: os.Getenv("AWS_SECRET_ACCESS_KEY"),
		TokenOption:     os.Getenv("AWS_SESSION_TOKEN"),
	})
	if err != nil {
		return nil, fmt.Errorf("%w, or the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; "+
			"aws configure export-credentials --format env prints those of a profile or a role", ErrNoKeys)
	}
	return mechanism, nil
}
