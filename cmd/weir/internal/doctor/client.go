package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strconv"

	"weir/security"
	"weir/security/connect"
)

// NewClient reads the settings of a Kafka client: security.protocol, ssl.* and sasl.*.
func NewClient(get security.Setting) (Client, error) {
	c := Client{}
	named, _ := get("security.protocol")
	uses, err := connect.ParseProtocol(cmp.Or(named, "PLAINTEXT"))
	if err != nil {
		return c, err
	}
	if uses.TLS {
		ssl, err := security.NewSSL(get)
		if err != nil {
			return c, err
		}
		c.TLS = ssl.Client
	}
	if !uses.SASL {
		return c, nil
	}
	c.Mechanism = connect.MechanismName(get)
	if !connect.Supports(c.Mechanism) {
		return c, nil
	}
	m, err := connect.ReadMechanism(get)
	_, isSet := get("sasl.jaas.config")
	switch {
	case errors.Is(err, connect.ErrNoModule):
		return c, errors.New("sasl.jaas.config is not set: set it to a login module with the user name " +
			"and the password")
	case err != nil && isSet:
		return c, fmt.Errorf("sasl.jaas.config: %w", err)
	case err != nil:
		return c, err
	}
	c.Login = m
	return c, nil
}

// ParseAddress reads host:port, with brackets around an IPv6 address.
func ParseAddress(s string) (Address, error) {
	host, text, err := net.SplitHostPort(s)
	if err != nil {
		return Address{}, fmt.Errorf("%q is not a valid address: use host:port, for example localhost:9092", s)
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil || port == 0 || host == "" {
		return Address{}, fmt.Errorf("%q is not a valid address: use host:port, with a port from 1 to 65535", s)
	}
	return Address{host, int32(port)}, nil
}
