// Package signon signs people in at an OpenID Connect provider, by the authorization code flow
// with PKCE. It obtains their ID token. The brokers decide what that token may do.
//
// The browser keeps all state, as three values that are sealed with a key derived from the client
// secret. So any UI with the same settings serves any request, also after a restart.
//
//	attempt        state, nonce and PKCE verifier, while the browser is at the provider
//	session token  the ID token; sent with every request, and short-lived
//	renewal token  the refresh token; sent only to renew or end the session
//
// # Invariants
//
//  1. A code or a refresh token is sent at most once for each call, since a provider may take a
//     second use for theft. [Error.Retriable] is set only if it was not sent at all.
//  2. No token, code or secret appears in an error, or in a URL that this package makes.
//  3. Every request to the provider uses HTTPS, or stays on loopback.
//  4. [New] and [Client.Open] never contact the provider.
//
// # State
//
// A [Client] is immutable, and has no lock. The library's goroutine that fetches the provider's
// keys ends within the timeout of one request.
package signon
