package services

import (
	"errors"
	"fmt"
	"io"

	"weir/client"
	"weir/proxy/file"
	"weir/services/console"
)

// clusterList is the file of weir console --clusters. The keys of a cluster are the flags for a
// single one.
type clusterList struct {
	Clusters []listedCluster `yaml:"clusters"`
}

type listedCluster struct {
	Name     string `yaml:"name"`
	Servers  string `yaml:"bootstrap-server"`
	Config   string `yaml:"command-config"`
	Registry string `yaml:"schema-registry"`
	ReadOnly bool   `yaml:"read-only"`
}

// ReadClusters returns the clusters of a file. With readOnly, the console changes none of them.
func ReadClusters(name string, readOnly bool, warnings io.Writer) ([]console.Config, error) {
	var list clusterList
	if err := file.ReadStruct(name, &list); err != nil {
		return nil, err
	}
	if len(list.Clusters) == 0 {
		return nil, fmt.Errorf("%s: no cluster is configured: add one under the key clusters", name)
	}
	var all []console.Config
	var problems []error
	for i, c := range list.Clusters {
		settings, err := c.load(warnings)
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: cluster %d (%q): %w", name, i+1, c.Name, err))
			continue
		}
		all = append(all, console.Config{Cluster: c.Name, Client: settings, ReadOnly: readOnly || c.ReadOnly})
	}
	return all, errors.Join(problems...)
}

func (c *listedCluster) load(warnings io.Writer) (client.Properties, error) {
	if c.Name == "" {
		return nil, errors.New("add its name")
	}
	settings, err := client.Source{File: c.Config, Server: c.Servers, Warnings: warnings}.Load()
	if err != nil {
		return nil, err
	}
	if settings["bootstrap.servers"] == "" {
		return nil, errors.New("add bootstrap-server, the host:port of a broker")
	}
	if c.Registry != "" {
		settings["schema.registry.url"] = c.Registry
	}
	return settings, nil
}
