package container

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"weir/internal/text/lazyregexp"
)

// The variables in which RedpandaStart passes on the flags of redpanda start.
const (
	redpandaSets   = "WEIR_REDPANDA_SETS"   // the values of --set, one on each line; present even if empty
	redpandaConfig = "WEIR_REDPANDA_CONFIG" // the value of --config
)

// The paths of Redpanda's addresses.
const (
	kafkaAPI           = "redpanda.kafka_api"
	advertisedKafkaAPI = "redpanda.advertised_kafka_api"
	rpcServer          = "redpanda.rpc_server"
	advertisedRPCAPI   = "redpanda.advertised_rpc_api"
	seedServers        = "redpanda.seed_servers"
	adminAPI           = "redpanda.admin"
)

// redpandaValues are Redpanda's configs by their paths, such as redpanda.kafka_api[0].port.
type redpandaValues map[string]string

var (
	listIndex   = lazyregexp.New(`\[\d*\]|\.\d+\b`)
	dottedIndex = lazyregexp.New(`\.(\d+)\b`)
)

// readRedpanda merges Redpanda's configuration file, which may be "" or missing, the values of --set, and
// Redpanda's variables, in increasing order of precedence.
func readRedpanda(file string, env variables) (redpandaValues, error) {
	v := redpandaValues{}
	if file != "" {
		if err := v.read(filepath.Join(filepath.Dir(file), ".bootstrap.yaml"), "redpanda"); err != nil {
			return nil, err
		}
		if err := v.read(file, ""); err != nil {
			return nil, err
		}
	}
	for line := range strings.Lines(env[redpandaSets]) {
		v.set(strings.TrimSpace(line))
	}
	for name, path := range map[string]string{
		"REDPANDA_KAFKA_ADDRESS": kafkaAPI, "REDPANDA_ADVERTISE_KAFKA_ADDRESS": advertisedKafkaAPI,
		"REDPANDA_RPC_ADDRESS": rpcServer, "REDPANDA_ADVERTISE_RPC_ADDRESS": advertisedRPCAPI,
		"REDPANDA_SEEDS": seedServers,
	} {
		for i, e := range parseRedpandaAddresses(env[name], "") {
			if i == 0 {
				v.removeAddresses(path)
			}
			at := fmt.Sprintf("%s[%d].", path, i)
			v[at+"name"], v[at+"address"], v[at+"port"] = e.name, e.host, e.port
			if e.method != "" {
				v[at+"authentication_method"] = e.method
			}
		}
	}
	return v, nil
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
	path = dottedIndex().ReplaceAllString(path, "[$1]")
	var value any
	if yaml.Unmarshal([]byte(strings.Trim(text, "'")), &value) == nil {
		if _, isList := value.([]any); isList {
			v.removeAddresses(path)
		}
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

// removeAddresses removes the addresses of a list that is being replaced. Requests for security remain.
func (v redpandaValues) removeAddresses(path string) {
	maps.DeleteFunc(v, func(key, _ string) bool {
		field, ok := strings.CutPrefix(listIndex().ReplaceAllString(key, ""), path+".")
		return ok && slices.Contains([]string{"name", "address", "port"}, strings.TrimPrefix(field, "host."))
	})
}

// isOn reports whether a boolean config is not off in some element of its lists.
func (v redpandaValues) isOn(path string) bool {
	for key, value := range v {
		if listIndex().ReplaceAllString(key, "") == path &&
			!slices.Contains([]string{"", "false", "no", "off", "0"}, strings.ToLower(value)) {
			return true
		}
	}
	return false
}

// endpoints returns the addresses at a path, which has a list or a single one. Those of seeds can be
// nested in "host".
func (v redpandaValues) endpoints(path, defaultPort string) (all []endpoint) {
	for i := 0; ; i++ {
		get := func(field string) string {
			at := fmt.Sprintf("%s[%d].", path, i)
			if value := cmp.Or(v[at+field], v[at+"host."+field]); value != "" || i > 0 {
				return value
			}
			return v[path+"."+field]
		}
		if get("address") == "" && get("port") == "" {
			return all
		}
		all = append(all, endpoint{get("name"), get("address"), cmp.Or(get("port"), defaultPort), get("authentication_method")})
	}
}

// endpoint is one of Redpanda's listeners, or where others reach it.
type endpoint struct{ name, host, port, method string }

// parseRedpandaAddresses parses a list of [name://]host[:port][|authentication method]. Quotes can remain
// from a compose file, where no shell removes them.
func parseRedpandaAddresses(list, defaultPort string) (all []endpoint) {
	for item := range strings.SplitSeq(list, ",") {
		if item = strings.Trim(item, `"' `); item == "" {
			continue
		}
		var e endpoint
		item, e.method, _ = strings.Cut(item, "|")
		if name, address, ok := strings.Cut(item, "://"); ok {
			e.name, item = name, address
		}
		var err error
		if e.host, e.port, err = net.SplitHostPort(item); err != nil {
			e.host, e.port = strings.Trim(item, "[]"), defaultPort
		}
		all = append(all, e)
	}
	return all
}

// listener returns Kafka's name of a listener. Redpanda's can be missing.
func (e endpoint) listener() string { return cmp.Or(strings.ToUpper(e.name), "PLAINTEXT") }

func (e endpoint) address() string { return net.JoinHostPort(e.host, e.port) }

func (e endpoint) String() string { return e.listener() + "://" + e.address() }

func joinEndpoints(all []endpoint, format func(endpoint) string) string {
	items := make([]string, len(all))
	for i, e := range all {
		items[i] = format(e)
	}
	return strings.Join(items, ",")
}
