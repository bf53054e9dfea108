package users

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"

	"barnabas/internal/security"

	"github.com/twmb/franz-go/pkg/kadm"
)

// SaltPassword returns the change that gives a user a password for one mechanism.
//
// The salt is ASCII, like those of Kafka's tools, because clients such as kafka-ts decode it as
// text. Given only a password, kadm would choose arbitrary bytes.
func SaltPassword(user, password string, mechanism kadm.ScramMechanism, iterations int32) (kadm.UpsertSCRAM, error) {
	if err := checkIterations(iterations); err != nil {
		return kadm.UpsertSCRAM{}, err
	}
	newHash := sha256.New
	if mechanism == kadm.ScramSha512 {
		newHash = sha512.New
	}
	salt := []byte(rand.Text())
	salted, err := pbkdf2.Key(newHash, password, salt, int(iterations), newHash().Size())
	return kadm.UpsertSCRAM{User: user, Mechanism: mechanism, Iterations: iterations, Salt: salt, SaltedPassword: salted}, err
}

// checkIterations applies the brokers' bounds, since the client computes the hash before a broker could reject a huge number.
func checkIterations(iterations int32) error {
	if iterations < defaultIterations || iterations > security.MaxSCRAMIterations {
		return reject("The iterations are between %d and %d.", defaultIterations, security.MaxSCRAMIterations)
	}
	return nil
}
