package container

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"weir/config"
	"weir/internal/demand"
	"weir/internal/lazyregexp"
)

// The variables in which the image's rpk passes on the flags of redpanda start.
const (
	redpandaSets   = "WEIR_REDPANDA_SETS"   // the values of --set, one on each line
	redpandaConfig = "WEIR_REDPANDA_CONFIG" // the value of --config
)

// redpandaValues are Redpanda's configs by their paths, such as redpanda.kafka_api[0].port.
type redpandaValues map[string]string

var listIndex = lazyregexp.New(`\[\d*\]|\.\d+\b`)

// redpandaSecurity returns an error if Redpanda's configs secure the Kafka listeners, because Weir reads
// only their addresses. Those that secure the registry or the REST proxy become configs of that service,
// which checks them when it starts. file is Redpanda's configuration file, or "", and sets has the values
// of --set.
func redpandaSecurity(file, sets string) (config.Source, error) {
	values := redpandaValues{}
	if file != "" {
		if err := values.read(filepath.Join(filepath.Dir(file), ".bootstrap.yaml"), "redpanda"); err != nil {
			return config.Source{}, err
		}
		if err := values.read(file, ""); err != nil {
			return config.Source{}, err
		}
	}
	for line := range strings.Lines(sets) {
		values.set(strings.TrimSpace(line))
	}
	lists := map[string]string{} // the values of all elements, by paths without indexes
	for _, path := range slices.Sorted(maps.Keys(values)) {
		key := listIndex().ReplaceAllString(path, "")
		lists[key] = strings.TrimPrefix(lists[key]+","+values[path], ",")
	}
	if err := demand.Check(demand.Broker, 0, func(key string) string { return lists[key] }); err != nil {
		return config.Source{}, fmt.Errorf("cannot secure the Kafka listeners: %w", err)
	}
	set := map[string]string{}
	for key, value := range lists {
		if demand.Is(demand.Registry, key, value) {
			set["schema.registry."+key] = value
		}
		if demand.Is(demand.REST, key, value) {
			set["rest."+key] = value
		}
	}
	return config.FromMap("Redpanda's configuration", set), nil
}

// read adds the values of a file, if it exists, below a path.
func (v redpandaValues) read(name, path string) error {
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var all any
	var document yaml.Node
	if err == nil {
		err = yaml.Unmarshal(text, &document)
	}
	if err == nil {
		keepLastKeys(&document)
		err = document.Decode(&all)
	}
	if err != nil {
		return fmt.Errorf("cannot read Redpanda's configuration %s: %w", name, err)
	}
	v.add(path, all)
	return nil
}

// keepLastKeys removes the keys that their mapping repeats later. Scripts append to these files, and a
// repeated key must not prevent the start.
func keepLastKeys(n *yaml.Node) {
	if n.Kind == yaml.MappingNode {
		seen := map[string]bool{}
		for i := len(n.Content) - 2; i >= 0; i -= 2 {
			key := n.Content[i].Value
			if seen[key] {
				n.Content = slices.Delete(n.Content, i, i+2)
			}
			seen[key] = true
		}
	}
	for _, below := range n.Content {
		keepLastKeys(below)
	}
}

// set adds a value of --set, which is path=YAML.
func (v redpandaValues) set(flag string) {
	path, text, _ := strings.Cut(flag, "=")
	if !strings.Contains(path, ".") && !slices.Contains([]string{"redpanda", "schema_registry", "pandaproxy"}, path) {
		path = "redpanda." + path
	}
	var value any
	if yaml.Unmarshal([]byte(strings.Trim(text, "'")), &value) == nil {
		v.add(path, value)
	} else if strings.HasSuffix(listIndex().ReplaceAllString(path, ""), "_tls") {
		v[path+".enabled"] = "true" // it cannot be known to be off
	}
}

func (v redpandaValues) add(path string, value any) {
	switch value := value.(type) {
	case nil:
	case map[string]any:
		for key, below := range value {
			v.add(strings.TrimPrefix(path+"."+key, "."), below)
		}
	case []any:
		for i, element := range value {
			v.add(fmt.Sprintf("%s[%d]", path, i), element)
		}
	default:
		v[path] = fmt.Sprint(value)
	}
}
