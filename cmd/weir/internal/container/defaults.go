package container

import (
	"cmp"
	"errors"
	"io/fs"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"weir/config"
	links "weir/internal/text/variables"
)

// variable is an environment variable that the image sets.
const variable = "WEIR_CONTAINER=true"

// IsContainer reports whether the process runs in the container image.
func IsContainer(environ []string) bool { return slices.Contains(environ, variable) }

// Origin names the image as the source of settings, in error messages and in the output of weir
// config print.
const Origin = "the image"

// IsDefault reports whether the image has given a setting its value, and not the user.
func IsDefault(s *config.Static, key string) bool { return s.Origin(key) == Origin }

// everywhere is the default listener of the broker.
const everywhere = "PLAINTEXT://0.0.0.0:9092"

// localhost returns the address at which clients on the host reach the listener PLAINTEXT, if its
// port is published under the same number.
func localhost(listeners string) string {
	e, _ := openEndpoint(listeners)
	if e.Port == 0 {
		e.Port = 9092
	}
	return "PLAINTEXT://localhost:" + strconv.Itoa(int(e.Port))
}

// Sources returns the sources of a broker's settings, in the order that config.Resolve expects.
// Outside the image, these are the file, the environment and the flags. The image adds further
// sources.
func Sources(environ []string, file, sets config.Source) ([]config.Source, error) {
	environ = links.WithoutServiceLinks(environ)
	if !IsContainer(environ) {
		env, err := config.FromEnv(environ, os.ReadFile)
		return []config.Source{file, env, sets}, err
	}
	row := indicatedImage(parse(environ))
	sources, err := row.withFallbacks(environ, func(environ []string) ([]config.Source, error) {
		return sourcesInImage(environ, file, sets)
	})
	return append([]config.Source{config.FromMap(Origin, row.defaults)}, sources...), err
}

func sourcesInImage(environ []string, file, sets config.Source) ([]config.Source, error) {
	environ, all, err := translate(environ)
	if err != nil {
		return nil, err
	}
	file, redpanda, err := withMounted(file, all)
	if err != nil {
		return nil, err
	}
	secured, err := redpandaSecurity(redpanda)
	if err != nil {
		return nil, err
	}
	env, err := config.FromEnv(environ, os.ReadFile)
	if err != nil {
		return nil, err
	}
	particular, err := ofImages(all, []config.Source{file, env, sets})
	if err != nil {
		return nil, err
	}
	particular = append(particular, secured, ofRegistry(environ))
	particular = append(particular, embeddedZooKeeper(slices.Concat([]config.Source{file}, particular, []config.Source{env, sets})))
	given := append(append([]config.Source{file}, particular...), env)
	mounts, _ := os.ReadFile(mountInfo)        // without it, the data is in /data
	first, _ := os.ReadFile("/proc/1/cmdline") // without it, the data counts as lasting
	sources := append([]config.Source{temporary(string(first)), defaults(string(mounts),
		append(given, sets)...)}, given...)
	sources = append(sources, published(environ, file, env), sets)
	sources = append([]config.Source{expendable(string(mounts), sources)}, sources...)
	return withRedpanda(append(sources, reachable(networks(), append(given, sets))), redpanda, all)
}

// MetadataDir returns the metadata directory of this container's broker, or "" outside the image. The configs need not
// be valid, because a launcher's start script may set further variables that other processes do not have.
func MetadataDir(environ []string) string {
	if !IsContainer(environ) {
		return ""
	}
	sources, _ := Sources(environ, config.Source{}, config.Source{}) // the broker reports the error
	first, _, _ := strings.Cut(cmp.Or(value(sources, "metadata.log.dir"), value(sources, "log.dirs"), value(sources, "log.dir")), ",")
	return strings.TrimSpace(first)
}

// protocols is the setting with the protocol of each listener.
const protocols = "listener.security.protocol.map"

// configured returns the paths where users mount a properties file.
func configured() (paths []string) {
	for _, row := range images {
		paths = append(paths, row.configFiles...)
	}
	return paths
}

// mounted reads the first of the images' properties files that exists and is not empty. The image
// itself contains an empty kafka.properties.
func mounted() (config.Source, error) {
	for _, name := range configured() {
		text, err := os.ReadFile(name)
		if errors.Is(err, fs.ErrNotExist) || err == nil && len(text) == 0 {
			continue
		}
		if err != nil {
			return config.Source{}, err
		}
		return config.FromProperties(name, text)
	}
	return config.Source{}, nil
}

// withMounted returns the given file, or else a mounted one of Kafka or Redpanda, and Redpanda's configs.
func withMounted(given config.Source, v variables) (file config.Source, redpanda redpandaValues, err error) {
	if file = given; file.Empty() {
		if file, err = mounted(); err != nil {
			return file, nil, err
		}
	}
	if file.Empty() {
		return ofRedpanda(cmp.Or(v[redpandaConfig], redpandas), v)
	}
	redpanda, err = readRedpanda(v[redpandaConfig], v)
	return file, redpanda, err
}

// defaults returns the settings of the image with the lowest priority.
func defaults(mounts string, given ...config.Source) config.Source {
	set := map[string]string{"log.dirs": withKafkas(dataDir(mounts), os.ReadDir)}
	if !kubernetes {
		set["internal.lost.data.policy.default"] = "continue"
	}
	if value(given, "log.dir") != "" {
		delete(set, "log.dirs")
	}
	var warning config.Warning
	if set["log.dirs"] == redpandaVolume && value(given, "log.dirs") == "" {
		set["log.dirs"], warning.Text = withRedpandas(os.ReadDir, checkWritable)
	} else if set["log.dirs"] != "" && value(given, "log.dirs") == "" {
		warning.Text = leftBehind(set["log.dirs"], os.ReadDir)
	}
	listeners := value(given, "listeners")
	if listeners == "" {
		// clients outside of the container are on other machines
		listeners = everywhere
		set["listeners"] = listeners
	}
	for key, port := range map[string]string{"schema.registry.listeners": "8081", "rest.listeners": "8082"} {
		set[key] = "http://" + strings.Join(besideKafka(listeners, value(given, "controller.listener.names"), port), ",http://")
	}
	if value(given, "advertised.listeners") == "" && advertises(listeners) {
		set["advertised.listeners"] = localhost(listeners)
	}
	return config.FromMap(Origin, set).WithWarning(warning)
}

// besideKafka returns the addresses of a service that nobody has asked for. With the host's network, it
// must not be reachable from more machines than the listeners for Kafka clients. Health checks use localhost,
// which comes last because registries advertise their first address to each other.
func besideKafka(listeners, controllerNames, port string) (addresses []string) {
	endpoints, _ := config.ParseEndpoints(listeners) // Resolve reports the error
	controllers := config.SplitList(strings.ToUpper(controllerNames))
	for _, e := range endpoints {
		address := net.JoinHostPort(e.Host, port)
		switch {
		case slices.Contains(controllers, e.Name), slices.Contains(addresses, address):
		case e.Host == "" || net.ParseIP(e.Host).IsUnspecified():
			return []string{"0.0.0.0:" + port}
		case !slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, strings.ToLower(e.Host)):
			addresses = append(addresses, address)
		}
	}
	return append(addresses, "localhost:"+port)
}

// published returns a second listener on port 9092. If only an address such as
// PLAINTEXT://localhost:19092 is advertised, images of Kafka listen on port 19092. The user may
// have published that port of the container, or port 9092 as port 19092 of the host.
func published(environ []string, file, env config.Source) config.Source {
	own := func(v string) bool {
		name, value, _ := strings.Cut(v, "=")
		return (name == "KAFKA_LISTENERS" || name == "KAFKA_CFG_LISTENERS") &&
			strings.TrimSpace(value) != ""
	}
	listeners, _ := env.Lookup("listeners")
	on, _ := config.ParseEndpoints(listeners)
	if len(on) != 1 || on[0].Name != "PLAINTEXT" || on[0].Port == 9092 ||
		slices.ContainsFunc(environ, own) {
		return config.Source{}
	}
	protocol := value([]config.Source{file, env}, protocols)
	if protocol == "" {
		protocol = "PLAINTEXT:PLAINTEXT"
	} else if securesPlaintext(protocol) {
		return config.Source{}
	}
	advertised, _ := env.Lookup("advertised.listeners")
	return config.FromMap(Origin, map[string]string{
		"listeners": listeners + "," + publishedListener,
		"advertised.listeners": advertised + "," + strings.Replace(advertised, "PLAINTEXT://",
			"PUBLISHED://", 1),
		protocols: protocol + ",PUBLISHED:PLAINTEXT",
	})
}

// securesPlaintext reports whether a value of listener.security.protocol.map gives the listener named
// PLAINTEXT a protocol with TLS or SASL. The image then adds no listeners beside it, because they would
// have neither.
func securesPlaintext(protocols string) bool {
	return slices.ContainsFunc(config.SplitList(strings.ToUpper(protocols)), func(item string) bool {
		name, protocol, _ := strings.Cut(item, ":")
		return strings.TrimSpace(name) == "PLAINTEXT" && strings.TrimSpace(protocol) != "PLAINTEXT"
	})
}

// advertises reports whether a list of listeners contains PLAINTEXT, for which the image advertises
// an address.
func advertises(listeners string) bool {
	endpoints, _ := config.ParseEndpoints(listeners)
	return slices.ContainsFunc(endpoints, func(e config.Endpoint) bool {
		return e.Name == "PLAINTEXT"
	})
}

// temporary returns the settings for a container that a test removes with its data. Testcontainers
// starts such containers with a command that waits for a script. A broker that waited for a busy
// disk would delay each test, at the start and at the end. command is the first process of the
// container.
func temporary(command string) config.Source {
	if !strings.Contains(command, "/testcontainers") && !strings.Contains(command, "/tc-start.sh") {
		return config.Source{}
	}
	return config.FromMap(Origin, map[string]string{"fsync.enable": "false"})
}

func value(given []config.Source, key string) string {
	for _, s := range slices.Backward(given) {
		if v, ok := s.Lookup(key); ok {
			return v
		}
	}
	return ""
}
