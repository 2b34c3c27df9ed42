package container

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/config"
)

// variables are environment variables by name.
type variables map[string]string

func parse(environ []string) variables {
	v := variables{}
	for _, e := range environ {
		name, value, _ := strings.Cut(e, "=")
		v[name] = value
	}
	return v
}

// first returns the first of the variables that is set, and its value.
func (v variables) first(names ...string) (name, value string) {
	for _, name := range names {
		if v[name] != "" {
			return name, v[name]
		}
	}
	return "", ""
}

// bare are the settings that images of Bitnami and Debezium also read from variables without a
// prefix.
var bare = [...]string{
	"ADVERTISED_LISTENERS", "BROKER_ID", "CONTROLLER_QUORUM_VOTERS", "DEFAULT_REPLICATION_FACTOR",
	"DELETE_TOPIC_ENABLE",
	"INTER_BROKER_LISTENER_NAME", "LISTENERS", "LISTENER_SECURITY_PROTOCOL_MAP", "LOG_DIRS",
	"LOG_RETENTION_BYTES",
	"LOG_RETENTION_HOURS", "LOG_SEGMENT_BYTES", "MESSAGE_MAX_BYTES", "NODE_ID", "NUM_PARTITIONS",
	"OFFSETS_TOPIC_REPLICATION_FACTOR", "PROCESS_ROLES", "AUTO_CREATE_TOPICS_ENABLE", "ZOOKEEPER_CONNECT",
}

// aliases are older names of variables of Bitnami's images.
var aliases = map[string]string{
	"KAFKA_BROKER_USER":          "KAFKA_CLIENT_USERS",
	"KAFKA_BROKER_PASSWORD":      "KAFKA_CLIENT_PASSWORDS",
	"KAFKA_BROKER_PASSWORD_FILE": "KAFKA_CLIENT_PASSWORDS_FILE",
	"KAFKA_LOGS_DIRS":            "KAFKA_CFG_LOG_DIRS",
	"KAFKA_SEGMENT_BYTES":        "KAFKA_CFG_LOG_SEGMENT_BYTES",
	"KAFKA_MAX_MESSAGE_BYTES":    "KAFKA_CFG_MESSAGE_MAX_BYTES",
}

// consumed are the variables of particular images that ofImages or the start scripts translate.
// They do not have the name of a setting.
var consumed = [...]string{
	"KAFKA_SSL_KEYSTORE_FILENAME", "KAFKA_SSL_KEYSTORE_CREDENTIALS", "KAFKA_SSL_KEY_CREDENTIALS",
	"KAFKA_SSL_TRUSTSTORE_FILENAME", "KAFKA_SSL_TRUSTSTORE_CREDENTIALS",
	"KAFKA_ADVERTISED_HOST_NAME", "KAFKA_ADVERTISED_PORT", "KAFKA_CREATE_TOPICS",
	"KAFKA_CREATE_TOPICS_SEPARATOR",
	"KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS", "KAFKA_INTER_BROKER_USER",
	"KAFKA_INTER_BROKER_PASSWORD",
	"KAFKA_CONTROLLER_USER", "KAFKA_CONTROLLER_PASSWORD", "KAFKA_CERTIFICATE_PASSWORD",
	"KAFKA_CLIENT_LISTENER_NAME",
	"KAFKA_ENABLE_KRAFT", "KAFKA_PORT",
}

// translate returns the variables that config.FromEnv understands, and all variables by name. If a
// variable such as KAFKA_CLIENT_PASSWORDS_FILE names a file, translate reads the value from the
// file.
func translate(environ []string) ([]string, variables, error) {
	environ = slices.Clone(environ)
	for i, e := range environ {
		name, value, _ := strings.Cut(e, "=")
		if present := aliases[name]; present != "" {
			environ[i] = present + "=" + value
		}
	}
	all := parse(environ)
	for _, name := range consumed {
		file := all[name+"_FILE"]
		if file == "" {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, nil, fmt.Errorf("%s_FILE: %w", name, err)
		}
		all[name] = strings.TrimRight(string(text), "\r\n")
	}
	var out []string
	for _, e := range environ {
		name, _, _ := strings.Cut(e, "=")
		switch {
		case slices.Contains(consumed[:], strings.TrimSuffix(name, "_FILE")),
			strings.HasPrefix(name, "KAFKA_TLS_"):
		case slices.Contains(bare[:], name):
			out = append(out, "KAFKA_CFG_"+e)
		default:
			out = append(out, e)
		}
	}
	return out, all, nil
}

// ofImages returns the settings for the variables of particular images. Variables that all images
// have take precedence. given are the settings of the user.
func ofImages(v variables, given []config.Source) ([]config.Source, error) {
	all, err := v.secrets(secretsDir, given)
	if err != nil {
		return nil, err
	}
	set := func(name, key, value string) {
		if value != "" {
			all = append(all, config.FromMap(name, map[string]string{key: value}))
		}
	}
	v.certificates(certificateDirs, set)
	own := v["KAFKA_PORT"]
	if _, err := strconv.ParseUint(own, 10, 16); err != nil {
		own = "" // in Kubernetes, the variable has the address of a service with the name kafka
	}
	if own != "" {
		set("KAFKA_PORT", "listeners", "PLAINTEXT://0.0.0.0:"+own)
	}
	if name, host := v.first("KAFKA_ADVERTISED_HOST_NAME", "ADVERTISED_HOST_NAME",
		"ADVERTISED_HOST", "ADV_HOST"); host != "" {
		_, port := v.first("KAFKA_ADVERTISED_PORT", "ADVERTISED_PORT")
		if port == "" {
			port = cmp.Or(own, "9092")
		}
		set(name, "advertised.listeners", "PLAINTEXT://"+host+":"+port)
	}
	v.debezium(given, set)
	return all, v.users(given, set)
}

// certificateDirs are the directories in which Bitnami's images expect key stores and trust stores.
var certificateDirs = []string{"/bitnami/kafka/config/certs", "/opt/bitnami/kafka/config/certs"}

// certificates translates the TLS variables of Bitnami's images. These images find the stores by
// their file names, and demand certificates of clients unless a variable says otherwise.
func (v variables) certificates(dirs []string, set func(name, key, value string)) {
	kind := strings.ToUpper(v["KAFKA_TLS_TYPE"])
	password := v["KAFKA_CERTIFICATE_PASSWORD"]
	v.clientAuth(set)
	if kind == "" && password == "" {
		return
	}
	if kind == "" {
		kind = "JKS"
	}
	found := false
	for _, dir := range dirs {
		for _, store := range []string{"keystore", "truststore"} {
			file := filepath.Join(dir, "kafka."+store+"."+strings.ToLower(kind))
			if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) { // loading it reports other errors
				continue
			}
			found = true
			set("KAFKA_TLS_TYPE", "ssl."+store+".type", kind)
			if kind != "PEM" {
				set("KAFKA_CERTIFICATE_PASSWORD", "ssl."+store+".password", password)
			} else if key, err := os.ReadFile(filepath.Join(dir,
				"kafka.keystore.key")); err == nil && store == "keystore" {
				if chain, err := os.ReadFile(file); err == nil {
					set("KAFKA_TLS_TYPE", "ssl.keystore.key", string(key))
					set("KAFKA_TLS_TYPE", "ssl.keystore.certificate.chain", string(chain))
					continue
				}
			}
			set("KAFKA_TLS_TYPE", "ssl."+store+".location", file)
		}
	}
	if file := v["KAFKA_TLS_TRUSTSTORE_FILE"]; file != "" {
		set("KAFKA_TLS_TRUSTSTORE_FILE", "ssl.truststore.location", file)
		set("KAFKA_TLS_TYPE", "ssl.truststore.type", kind)
		if kind != "PEM" {
			set("KAFKA_CERTIFICATE_PASSWORD", "ssl.truststore.password", password)
		}
	}
	set("KAFKA_CERTIFICATE_PASSWORD", "ssl.key.password", password)
	if found && v["KAFKA_TLS_CLIENT_AUTH"] == "" {
		set("KAFKA_TLS_CLIENT_AUTH", "ssl.client.auth", "required")
	}
}

// clientAuth translates Bitnami's variables for client certificates. They also apply to stores that
// Kafka's own configs specify.
func (v variables) clientAuth(set func(name, key, value string)) {
	set("KAFKA_TLS_CLIENT_AUTH", "ssl.client.auth", v["KAFKA_TLS_CLIENT_AUTH"])
	for name, auth := range v {
		if listener, ok := strings.CutPrefix(name, "KAFKA_TLS_"); ok &&
			strings.HasSuffix(listener, "_CLIENT_AUTH") {
			set(name,
				"listener.name."+strings.ToLower(strings.TrimSuffix(listener,
					"_CLIENT_AUTH"))+".ssl.client.auth", auth)
		}
	}
}
