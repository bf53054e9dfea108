package backup

import (
	"errors"
	"fmt"

	"barnabas/internal/bucket"
)

const (
	// PropertyPrefix begins the names of all properties of a backup.
	PropertyPrefix = "backup."
	secretProperty = "backup.encryption.secret"
	minSecretBytes = 16
	secretAdvice   = "such as the output of openssl rand -hex 32; keep a copy outside the cluster, because nothing can be restored without it"
	storeName      = "barnabas-backup"
)

// Settings give access to the backups in one store.
type Settings struct {
	Store    bucket.Store
	Location string // for messages
	Secret   string

	// KeyIterations lets tests derive keys cheaply. No property sets it, and 0 is the count of the stored format.
	KeyIterations int
}

// ParseSettings reads the backup properties, and returns nil if they name neither a store
// nor a secret. It sends no request.
func ParseSettings(get func(name string) string) (*Settings, error) {
	where, err := bucket.ParseSettings(PropertyPrefix, get)
	secret := get(secretProperty)
	switch {
	case errors.Is(err, bucket.ErrNotConfigured) && secret == "":
		return nil, nil
	case err != nil:
		return nil, err
	case len(secret) < minSecretBytes:
		return nil, fmt.Errorf("%s must have at least %d characters, %s", secretProperty, minSecretBytes, secretAdvice)
	}
	store, err := where.Open(storeName)
	return &Settings{Store: bucket.OptionalConditions(store), Location: where.String(), Secret: secret}, err
}
