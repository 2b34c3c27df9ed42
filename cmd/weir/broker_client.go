package main

import (
	"context"
	"errors"
	"net"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/client"
	"weir/config"
)

// errLoginNeeded says that a part of this process cannot be a client of its broker.
var errLoginNeeded = errors.New("clients of this broker must authenticate")

// ownClient returns the options of a Kafka client without a login for the broker of this process.
func ownClient(s *config.Static, all []broker.ClientListener) ([]kgo.Opt, error) {
	l, certified, err := consoleListener(s, all)
	if err != nil || certified || l.Protocol == config.SASLPlaintext ||
		l.Protocol == config.SASLSSL {
		return nil, errLoginNeeded
	}
	pages, err := consoleSetup(s, all)
	if err != nil {
		return nil, err
	}
	// The dialer of the console already speaks TLS.
	pages.Client["security.protocol"] = config.Plaintext.String()
	options, err := client.Options(pages.Client)
	if err != nil {
		return nil, err
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		return pages.Dial(ctx, network, address)
	}
	return append(options, kgo.Dialer(dial)), nil
}
