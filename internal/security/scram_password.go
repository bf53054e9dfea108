package security

import (
	"crypto/pbkdf2"

	"barnabas/internal/zk/znode"
)

// FromPassword derives the stored credential with the default iteration count.
func (m *SCRAM) FromPassword(password string, salt []byte) (znode.SCRAMCredential, error) {
	salted, err := pbkdf2.Key(m.hash, password, salt, int(m.MinIterations), m.hash().Size())
	if err != nil {
		return znode.SCRAMCredential{}, err
	}
	return m.Credential(salt, salted, m.MinIterations), nil
}
