package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/container"
	"weir/config"
)

// settingFlags are the flags of the commands that read a broker's settings.
type settingFlags struct {
	file      string
	sets      []string
	overrides []string // --override of Kafka's start script
	join      []string
	fixtures  string
	emulate   string
	kafkaData string
	ephemeral ephemeralBroker
	ports     portFlags
}

func (f *settingFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.file, "config", "", "read the configuration from this properties `file`")
	c.Flags().StringArrayVar(&f.sets, "set", nil,
		"set `key=value`; can be repeated, and takes precedence over the file and the environment")
	c.Flags().StringSliceVar(&f.join, "join", nil,
		"join the cluster of the broker at `host:port`; the same as --set cluster.join=host:port")
	c.Flags().StringVar(&f.fixtures, "fixtures", "",
		"for tests: start with the topics, group configs, users, ACLs, schemas and records in this `directory`; the same as "+
			"--set fixtures=directory")
	c.Flags().StringVar(&f.emulate, "emulate", "",
		"emulate the API versions and configs of this Kafka `release`, such as 2.8; the same as --set "+
			"emulate.version=release")
	c.Flags().StringVar(&f.kafkaData, "kafka-data", "",
		"after Apache Kafka has run on the same directories: `again` uses Kafka's data and deletes Weir's, "+
			"keep uses Weir's; the same as --set kafka.data=again")
	c.Flags().StringArrayVar(&f.overrides, "override", nil, "as --set, but an unknown config never fails the start")
	if err := c.Flags().MarkHidden("override"); err != nil {
		panic(err) // there is no such flag
	}
}

// takeFile accepts a properties file as an argument without --config, like Kafka's start script.
func (f *settingFlags) takeFile(args []string) error {
	return fileArgument(&f.file, args)
}

// fileArgument sets the value of --config to the only argument, if there is one.
func fileArgument(config *string, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if *config != "" {
		return fmt.Errorf("two configuration files were given, %s and --config %s: specify only one", args[0], *config)
	}
	*config = args[0]
	return nil
}

// resolve merges the settings. Flags take precedence over the environment, the environment over the
// file, and the file over the defaults.
func (f *settingFlags) resolve(environ []string) (*config.Static, []config.Warning, error) {
	var file config.Source
	if f.file != "" {
		text, err := os.ReadFile(f.file)
		if err != nil {
			return nil, nil, err
		}
		if file, err = config.FromProperties(f.file, text); err != nil {
			return nil, nil, err
		}
	}
	var given []string
	for _, set := range slices.Concat(f.sets, f.overrides) {
		if name, value, ok := strings.Cut(set, "="); ok {
			set = name + "=" + config.ParseAmount(strings.TrimSpace(name), value)
		}
		given = append(given, set)
	}
	if len(f.join) > 0 {
		given = append(given, "cluster.join="+strings.Join(f.join, ","))
	}
	if f.emulate != "" {
		given = append(given, "emulate.version="+f.emulate)
	}
	if f.kafkaData != "" {
		given = append(given, "kafka.data="+f.kafkaData)
	}
	if f.fixtures != "" {
		given = append(given, "fixtures="+f.fixtures)
	}
	s, warnings, err := f.merge(environ, file, given)
	if err != nil {
		return s, warnings, err
	}
	more, err := f.ports.configs(s)
	if len(more) == 0 {
		return s, warnings, err
	}
	return f.merge(environ, file, append(given, more...)) // the image derives other configs from them
}

func (f *settingFlags) merge(environ []string, file config.Source, given []string) (*config.Static, []config.Warning, error) {
	sets, err := config.FromSets(given)
	if err != nil {
		return nil, nil, err
	}
	sources, err := container.Sources(environ, file, sets)
	if err != nil {
		return nil, nil, err
	}
	if sources, err = f.ephemeral.addDefaults(sources); err != nil {
		return nil, nil, err
	}
	return config.Resolve(sources...)
}
