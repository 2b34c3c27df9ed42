package api

import "weir/protocol"

// Login is the SASL login of a connection. The handlers of SaslHandshake and SaslAuthenticate call
// it, and the connection implements it. After a successful login, it sets Session.Principal. After
// a failed login, it closes the connection.
type Login interface {
	// Handshake begins a login with a mechanism. It also returns the mechanisms of the listener.
	Handshake(version int16, mechanism string) (code protocol.Code, mechanisms []string)
	// Authenticate takes a token of the client and returns the answer. When the login is complete,
	// lifetimeMs is the time after which the client must log in again, or 0 for never.
	Authenticate(token []byte) (answer []byte, lifetimeMs int64, refused *LoginRefusal)
}

// LoginRefusal is the error that a client gets when its login fails. It contains no secrets, and
// does not reveal whether a user exists.
type LoginRefusal struct {
	Code    protocol.Code
	Message string
}
