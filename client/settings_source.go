package client

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// Source says where a command finds the settings of its client, and the brokers.
type Source struct {
	File      string // a properties file, "" for none
	Server    string // host:port of brokers, separated by commas; takes precedence over File
	Otherwise string // host:port of brokers if neither Server nor File names any
}

// Load returns the client's settings. They include bootstrap.servers.
func (s Source) Load() (Properties, error) {
	p, err := Load(s.File)
	if failed, ok := errors.AsType[*Exception](err); ok && strings.HasSuffix(failed.Class, "NoSuchFileException") {
		return nil, fmt.Errorf("there is no file %s", s.File)
	}
	if err != nil {
		return nil, fmt.Errorf("%s cannot be read: %w", s.File, err)
	}
	p["bootstrap.servers"] = cmp.Or(s.Server, p["bootstrap.servers"], s.Otherwise)
	return p, nil
}
