package login

import (
	"errors"

	"weir/security"
	"weir/security/sasl"
)

// ErrPassword reports a name and a password that no mechanism of a listener accepts.
var ErrPassword = errors.New("invalid username or password")

// maxSteps limits the messages of a login with a password. SCRAM has two in each direction.
const maxSteps = 4

// CheckPassword returns the user with this name and password. It accepts the users of all
// mechanisms that have passwords, which are PLAIN and SCRAM.
func (l *Listener) CheckPassword(name, password string) (*sasl.Identity, error) {
	if l.HasSASL() {
		for _, mechanism := range security.Mechanisms {
			exchange := l.Begin(mechanism)
			if exchange == nil {
				continue
			}
			client := security.Credentials{Mechanism: mechanism, User: name, Password: password}
			if who := logIn(&client, exchange); who != nil {
				return who, nil
			}
		}
	}
	return nil, ErrPassword
}

// logIn is both sides of a login. It returns nil if one of them refuses it.
func logIn(client *security.Credentials, exchange sasl.Exchange) *sasl.Identity {
	proof, err := client.Proof()
	if err != nil {
		return nil
	}
	var answer []byte
	var who *sasl.Identity
	for range maxSteps {
		token, done, err := proof.Step(answer)
		if err != nil {
			return nil
		}
		if done {
			return who
		}
		if answer, who, err = exchange.Step(token); err != nil {
			return nil
		}
	}
	return nil
}
