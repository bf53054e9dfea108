// Package keystore builds TLS configurations from the key stores, trust stores
// and ssl.* properties that Java uses.
//
// It reads JKS, PKCS12 and PEM, with or without encrypted keys, and detects the
// format from the content. It rejects JCEKS, PKCS11 and DSA keys. It has no
// state, and libraries do all cryptography.
//
// # Invariants
//
//  1. A connection never uses a protocol version or cipher suite outside the
//     configured lists, or a version below TLS 1.2.
//  2. A configured trust store is never replaced by the system's.
//  3. No password and no key appears in an error.
//  4. Every chain that a connection accepts has passed checkConstraints.
package keystore
