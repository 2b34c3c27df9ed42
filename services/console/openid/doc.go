// Package openid gets a user's token from an OpenID Connect provider, by the authorization code flow
// with PKCE. It stores nothing for a login in progress: the browser keeps a ticket, from which the
// state, the nonce and the code verifier are derived. Start with Provider.
package openid
