package file

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v3"

	"weir/proxy"
)

// The files in the state directory that remember the ports of brokers, and their upstream addresses.
const (
	portsName   = "ports.yaml"
	brokersName = "brokers.yaml"
)

// ReadPorts reads the ports that SavePorts has saved in a state directory. Without a directory or a
// file, there are none.
func ReadPorts(directory string) ([]proxy.BrokerPort, error) {
	return readList[proxy.BrokerPort](directory, portsName)
}

// ReadBrokers is ReadPorts for SaveBrokers.
func ReadBrokers(directory string) ([]proxy.KnownBroker, error) {
	return readList[proxy.KnownBroker](directory, brokersName)
}

func readList[E any](directory, name string) (all []E, err error) {
	if directory == "" {
		return nil, nil
	}
	name = filepath.Join(directory, name)
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = yaml.Unmarshal(text, &all)
	}
	if err != nil {
		return nil, fmt.Errorf("state: %s: %w", name, err)
	}
	return all, nil
}

// SavePorts saves the ports of brokers in a state directory. If the directory does not exist, it is
// created.
func SavePorts(directory string, all []proxy.BrokerPort) error {
	if err := os.MkdirAll(directory, 0o700); err != nil {
		return err
	}
	return saveState(directory, portsName,
		"Written by weir proxy: the ports of brokers. No other cluster gets them, because clients return to them.", all)
}

// SaveBrokers is SavePorts for the upstream addresses of brokers.
func SaveBrokers(directory string, all []proxy.KnownBroker) error {
	if err := os.MkdirAll(directory, 0o700); err != nil {
		return err
	}
	return saveState(directory, brokersName,
		"Written by weir proxy: the addresses of brokers, which it tries if no bootstrap server responds.", all)
}
