package spec

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// generatedKey has the password in the Secret that Strimzi generates under a user's name.
const generatedKey = "password"

// secretKey names a value in a Kubernetes Secret.
type secretKey struct{ secret, key string }

// wantedSecret is a password that is looked up after all files are read, since any may have the Secret.
type wantedSecret struct {
	secretKey
	user int // index in Spec.Users
	// optional is set for the Secret named after the user, which the file did not ask for.
	optional bool
}

// secretDocument is decoded only if a user needs it, because it may belong to another program.
type secretDocument struct {
	at      Position
	owner   owner
	encoded *object
	plain   *object
}

func (l *loader) readSecret(o *object) {
	o.need("metadata")
	metadata := o.child("metadata")
	name := metadata.required("name")
	l.secrets[name] = append(l.secrets[name], secretDocument{o.at, ownerOf(metadata), o.child("data"), o.child("stringData")})
}

func (d secretDocument) value(key string) (string, error) {
	if d.plain.has(key) {
		return strings.Join(d.plain.texts(key), ""), nil
	}
	value, err := base64.StdEncoding.DecodeString(strings.Join(d.encoded.texts(key), ""))
	if err != nil {
		return "", fmt.Errorf("the value at %s is not base64", d.encoded.position(key))
	}
	return string(value), nil
}

func (l *loader) resolveSecrets() {
	for _, wanted := range l.wanted {
		user := &l.spec.Users[wanted.user]
		of, isKafkaUser := l.kafkaUsers[user.Name]
		password, err := l.lookUp(wanted.secretKey, of)
		if errors.Is(err, fs.ErrNotExist) && isKafkaUser {
			// Strimzi copies the password of a secretKeyRef into the Secret that it generates.
			password, err = l.lookUp(secretKey{user.Name, generatedKey}, of)
			if err == nil {
				l.notef(user.At, "user %s gets the password in Secret %[1]s, because the key %s of Secret %s is missing",
					user.Name, wanted.key, wanted.secret)
			}
		}
		user.Password = password
		switch missing := errors.Is(err, fs.ErrNotExist); {
		case err == nil || wanted.secret == "" || (missing && wanted.optional):
		case missing:
			l.errs.Addf(user.At, "user %s: neither the files nor the directory of Secrets have the key %s of Secret %s",
				user.Name, wanted.key, wanted.secret)
		default:
			l.errs.Addf(user.At, "user %s: key %s of Secret %s: %w", user.Name, wanted.key, wanted.secret, err)
		}
	}
}

// lookUp never gives a user the password that is meant for another cluster.
func (l *loader) lookUp(key secretKey, user owner) (string, error) {
	documents := slices.DeleteFunc(slices.Clone(l.secrets[key.secret]), func(d secretDocument) bool {
		return !d.owner.mayBe(user) || !d.owner.mayBe(parseOwner(l.Cluster))
	})
	if len(documents) > 1 {
		return "", fmt.Errorf("the Secret at %s is already declared at %s", documents[1].at, documents[0].at)
	}
	if len(documents) == 1 {
		value, err := documents[0].value(key.key)
		password := strings.TrimRight(value, "\r\n")
		if password != "" || err != nil {
			return password, err
		}
	}
	path := filepath.Join(key.secret, key.key)
	if l.Secrets == "" || !filepath.IsLocal(path) {
		return "", fs.ErrNotExist
	}
	return readPasswordFile(filepath.Join(l.Secrets, path))
}
