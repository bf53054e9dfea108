package state

import (
	"encoding/json"
	"errors"

	"barnabas/internal/config"
)

// passwordKey is any property that package config encodes.
const passwordKey = "sasl.jaas.config"

// SetSecrets stores the credentials for the source, encrypted if the broker has a password.encoder.secret.
func (l *LinkNode) SetSecrets(c *config.Broker, secrets map[string]string) error {
	if l.Secrets, l.Encrypted = "", false; len(secrets) == 0 {
		return nil
	}
	plain, _ := json.Marshal(secrets) // cannot fail for this type
	encoded, err := c.EncodePasswords(map[string]string{passwordKey: string(plain)})
	if errors.Is(err, config.ErrNoSecret) {
		l.Secrets = string(plain)
		return nil
	}
	l.Secrets, l.Encrypted = encoded[passwordKey], true
	return err
}

// StoresPlainSecret reports whether secrets that need encryption are stored without it.
func (l LinkNode) StoresPlainSecret() bool {
	var secrets map[string]string
	return !l.Encrypted && json.Unmarshal([]byte(l.Secrets), &secrets) == nil && NeedEncryption(secrets)
}

// NeedEncryption reports whether secrets have a SASL login or a private key. AWS_MSK_IAM without a secret key
// does not count, since it uses the broker's own credentials.
func NeedEncryption(secrets map[string]string) bool {
	usesRole := secrets["sasl.mechanism"] == "AWS_MSK_IAM" && secrets["awsSecretAccessKey"] == ""
	hasLogin := secrets["sasl.mechanism"] != "" && !usesRole
	return hasLogin || secrets["ssl.keystore.key"] != ""
}

// DecodeSecrets returns what SetSecrets has stored.
func (l LinkNode) DecodeSecrets(c *config.Broker) (secrets map[string]string, err error) {
	if l.Secrets == "" {
		return nil, nil
	}
	stored := map[string]string{passwordKey: l.Secrets}
	if l.Encrypted {
		stored, _, _ = c.ReencodePasswords(stored) // for password.encoder.old.secret
		stored, _ = c.DecodePasswords(stored)
	}
	if json.Unmarshal([]byte(stored[passwordKey]), &secrets) != nil {
		return nil, errors.New("cannot decrypt the link's credentials: all brokers need the same " +
			"password.encoder.secret; after changing it, run `mirror update --source-config`")
	}
	return secrets, nil
}
