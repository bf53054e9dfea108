// Package provision implements barnabas init, which writes the files of a secure cluster, and
// later changes them. It produces ordinary configuration: no node knows that it was used.
//
//	cluster.json             the nodes, their shared secret, and which CAs are in use
//	ca/nodes-1.crt, .key     the CA of the nodes, by generation
//	ca/clients-1.crt, .key   the CA of what clients connect to; no key if it is the operator's
//	ca.pem                   what clients trust
//	admin.properties         the first user's password
//	bootstrap.credentials    the same, salted
//	node-1/                  what one machine needs
//
// A run changes the [cluster] in memory, derives every file from it, and only then writes
// those that differ. So a rejected run changes nothing, and an interrupted one can be repeated.
//
// Invariants:
//
//  1. No CA key is below a node's directory.
//  2. CA keys, the shared secret and the admin's password are never replaced. A node's key is replaced only
//     together with its certificate, in one file.
//  3. Everything but ca.pem is readable only by its owner.
//  4. In an existing properties file, only a line that is still as it was generated is changed, or one of
//     the notify.* properties that an option sets.
//  5. A step of a CA change is taken only when every node has loaded the step before. A next CA is
//     abandoned only while every node has a certificate of the current one.
//  6. A node's files are written only after they have passed the checks of barnabas start.
//  7. A new server.properties gets the edits that all others share. The rest are named.
//  8. Every node has an outside address, or none has. Its name is in the certificate that clients see.
package provision
