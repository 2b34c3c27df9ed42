package container

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"weir/config"
)

// redpandas is the configuration file of Redpanda's image.
const redpandas = "/etc/redpanda/redpanda.yaml"

// endpoint is a listener in that file, or where clients reach it.
type endpoint struct {
	Address string `yaml:"address"`
	Name    string `yaml:"name"`
	Port    int    `yaml:"port"`
	Method  string `yaml:"authentication_method"`
}

// ofRedpanda reads the addresses in Redpanda's configuration file, if there is one. Container
// libraries and compose files mount it.
func ofRedpanda(name string) (config.Source, error) {
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return config.Source{}, nil
	}
	if err != nil {
		return config.Source{}, err
	}
	var file struct {
		Redpanda struct {
			Listeners  []endpoint `yaml:"kafka_api"`
			Advertised []endpoint `yaml:"advertised_kafka_api"`
		} `yaml:"redpanda"`
	}
	if err := yaml.Unmarshal(text, &file); err != nil {
		return config.Source{}, fmt.Errorf("%s: %w", name, err)
	}
	set := map[string]string{}
	var listeners, advertised, all []string
	for _, e := range file.Redpanda.Listeners {
		if e.Method != "" && e.Method != "none" {
			return config.Source{}, fmt.Errorf("%s: listener %s has authentication_method: %s, but this "+
				"image supports only none: configure authentication with the variables of Kafka's images",
				name, e.Name, e.Method)
		}
		listeners = append(listeners, e.String())
		all = append(all, e.listener()+":PLAINTEXT")
	}
	for _, e := range file.Redpanda.Advertised {
		advertised = append(advertised, e.String())
	}
	if len(listeners) > 0 {
		set["listeners"], set[protocols] = strings.Join(listeners, ","), strings.Join(all, ",")
		set["inter.broker.listener.name"] = file.Redpanda.Listeners[0].listener()
	}
	if len(advertised) > 0 {
		set["advertised.listeners"] = strings.Join(advertised, ",")
	}
	return config.FromMap(name, set), nil
}

// listener returns Kafka's name of a listener. Redpanda's can be missing.
func (e endpoint) listener() string {
	if e.Name == "" {
		return "PLAINTEXT"
	}
	return strings.ToUpper(e.Name)
}

func (e endpoint) String() string {
	return e.listener() + "://" + net.JoinHostPort(e.Address, strconv.Itoa(e.Port))
}
