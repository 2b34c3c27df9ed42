package container

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"weir/config"
)

// RedpandaStart translates the flags of redpanda start, and returns the broker's environment. Unknown
// flags are ignored, because rpk passes them to Redpanda's runtime.
func RedpandaStart(environ, args []string, warnings io.Writer) ([]string, error) {
	if !IsContainer(environ) { // elsewhere, Sources would not see requests for security
		return nil, errors.New("redpanda start works only in the container image: use weir broker")
	}
	env, flags := parse(environ), parseStartFlags(args)
	list := func(flag string) string { return strings.Join(flags[flag], ",") }
	for flag, name := range map[string]string{
		"--node-id": "KAFKA_NODE_ID", "--config": redpandaConfig,
		"--rpc-addr": "REDPANDA_RPC_ADDRESS", "--advertise-rpc-addr": "REDPANDA_ADVERTISE_RPC_ADDRESS",
	} {
		for _, value := range flags[flag] {
			env[name] = strings.Trim(value, `"'`)
		}
	}
	if seeds := list("--seeds"); seeds != "" {
		env["REDPANDA_SEEDS"] = seeds
	}
	sets := env[redpandaSets]
	for _, set := range flags["--set"] {
		sets += strings.ReplaceAll(set, "\n", " ") + "\n"
		path, value, _ := strings.Cut(set, "=")
		path = "redpanda." + strings.TrimPrefix(listIndex().ReplaceAllString(path, ""), "redpanda.")
		isRead := slices.ContainsFunc([]string{
			kafkaAPI, advertisedKafkaAPI, rpcServer, advertisedRPCAPI, seedServers, adminAPI, adminRequiresAuth,
		}, func(read string) bool { return strings.HasPrefix(path+".", read+".") })
		if path == autoCreateTopics {
			env["KAFKA_AUTO_CREATE_TOPICS_ENABLE"] = strings.Trim(value, `"'`)
		} else if !isRead {
			name, _, _ := strings.Cut(set, "=") // the value can be a secret
			fmt.Fprintf(warnings, "--set %s is ignored: it is a Redpanda setting\n", name)
		}
	}
	for _, service := range []struct{ flag, fallback, port, path, variable string }{
		{"--schema-registry-addr", "REDPANDA_SCHEMA_REGISTRY_ADDRESS", "8081", "schema_registry.schema_registry_api",
			"WEIR_SCHEMA_REGISTRY_LISTENERS"},
		{"--pandaproxy-addr", "REDPANDA_PANDAPROXY_ADDRESS", "8082", "pandaproxy.pandaproxy_api", "WEIR_REST_LISTENERS"},
	} {
		all := parseRedpandaAddresses(cmp.Or(list(service.flag), env[service.fallback]), service.port)
		if _, isSet := env[service.variable]; len(all) > 0 && (!isSet || list(service.flag) != "") {
			env[service.variable] = joinEndpoints(all, func(e endpoint) string { return "http://" + e.address() })
		}
		for i, e := range all {
			if e.method != "" {
				sets += fmt.Sprintf("%s[%d].authentication_method=%s\n", service.path, i, e.method)
			}
		}
	}
	env[redpandaSets] = sets
	if err := env.setKafkaAddresses(parseRedpandaAddresses(list("--kafka-addr"), "9092")); err != nil {
		return nil, err
	}
	if all := parseRedpandaAddresses(list("--advertise-kafka-addr"), "9092"); len(all) > 0 {
		env["KAFKA_ADVERTISED_LISTENERS"] = joinEndpoints(all, endpoint.String)
	} else if env[redpandaConfig] == "" {
		awaitRedpandaFile(os.DirFS("/"), warnings)
	}
	environ = nil
	for _, name := range slices.Sorted(maps.Keys(env)) {
		environ = append(environ, name+"="+env[name])
	}
	return environ, nil
}

// lateFileTimeout limits awaitRedpandaFile. It is well below the startup timeout of Testcontainers.
const lateFileTimeout = 15 * time.Second

// awaitRedpandaFile waits for the file with the advertised address. Testcontainers for Node.js copies it
// only after the script that starts the broker, and relies on a slow start.
func awaitRedpandaFile(root fs.FS, warnings io.Writer) {
	has := func(name string) bool {
		info, err := fs.Stat(root, strings.TrimPrefix(name, "/"))
		return err == nil && info.Size() > 0 // a copy is empty at first
	}
	if !has("/testcontainers_start.sh") || !has("/etc/redpanda/.bootstrap.yaml") {
		return
	}
	// Docker gives no signal when a copy has finished, so this polls.
	for start := time.Now(); !has(redpandas); time.Sleep(10 * time.Millisecond) {
		if time.Since(start) > lateFileTimeout {
			fmt.Fprintf(warnings, "starting without %s, which Testcontainers has not copied within %s: if clients "+
				"get the wrong address, set --advertise-kafka-addr\n", redpandas, lateFileTimeout)
			return
		}
	}
}

// parseStartFlags returns the values of each flag. The entry point splits arguments into words, so a list
// or mapping can continue in the next arguments.
func parseStartFlags(args []string) map[string][]string {
	flags := map[string][]string{}
	for i := 0; i < len(args); i++ {
		if !strings.HasPrefix(args[i], "-") {
			continue
		}
		hasNext := func() bool { return i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") }
		next := func() string { i++; return args[i] }
		name, value := args[i], ""
		if at := strings.IndexAny(name, "= "); at >= 0 {
			name, value = name[:at], strings.TrimSpace(name[at+1:])
		} else if hasNext() {
			value = next()
		}
		if name == "--set" && !strings.Contains(value, "=") {
			if value = strings.Replace(value, " ", "=", 1); !strings.Contains(value, "=") && hasNext() {
				value += "=" + next()
			}
		}
		_, assigned, _ := strings.Cut(value, "=")
		for hasNext() && (strings.HasSuffix(value, ",") || strings.ContainsAny(assigned, "{[")) {
			value += " " + next()
		}
		if n := len(value); name == "--set" && n > 1 && value[0] == value[n-1] && strings.ContainsAny(value[:1], `"'`) {
			value = value[1 : n-1]
		}
		if name == "-s" {
			name = "--seeds"
		}
		flags[name] = append(flags[name], value)
	}
	return flags
}

// setKafkaAddresses applies --kafka-addr. The variables of Kafka's images can secure these listeners, and
// secured listeners of their own are not replaced.
func (v variables) setKafkaAddresses(all []endpoint) error {
	if err := checkNoAuthentication(all); err != nil || len(all) == 0 {
		return err
	}
	const mapName = "LISTENER_SECURITY_PROTOCOL_MAP"
	_, given := v.first("KAFKA_"+mapName, "KAFKA_CFG_"+mapName, mapName)
	_, own := v.first("KAFKA_LISTENERS", "KAFKA_CFG_LISTENERS", "LISTENERS")
	given = strings.ToUpper(given)
	names := joinEndpoints(parseRedpandaAddresses(own, ""), endpoint.listener) + "," + given
	if own != "" && (strings.Contains(names, "SSL") || strings.Contains(names, "SASL")) {
		return fmt.Errorf("--kafka-addr would replace the secured listeners %s: remove --kafka-addr and "+
			"--advertise-kafka-addr", own)
	}
	protocolOf := map[string]string{}
	for _, item := range slices.Backward(config.SplitList(given)) {
		name, protocol, _ := strings.Cut(item, ":")
		protocolOf[strings.TrimSpace(name)] = strings.TrimSpace(protocol)
	}
	v["KAFKA_LISTENERS"] = joinEndpoints(all, endpoint.String)
	v["KAFKA_INTER_BROKER_LISTENER_NAME"] = all[0].listener()
	if _, ok := protocolOf[RPCListener]; ok {
		all = append(all, endpoint{name: RPCListener})
	}
	v["KAFKA_"+mapName] = joinEndpoints(all, func(e endpoint) string {
		if protocol, ok := protocolOf[e.listener()]; ok {
			return e.listener() + ":" + protocol
		}
		return e.listener() + ":PLAINTEXT"
	})
	return nil
}
