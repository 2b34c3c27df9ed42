package rpk

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/client"
)

// options are the connection options, by their keys for -X.
type options map[string]string

// option can also be set by the variable RPK_KEY, and by an older flag and variable.
type option struct{ key, flag, variable string }

var knownOptions = []option{
	{"brokers", "brokers", "REDPANDA_BROKERS"},
	{"user", "user", "REDPANDA_SASL_USERNAME"},
	{"pass", "password", "REDPANDA_SASL_PASSWORD"},
	{"sasl.mechanism", "sasl-mechanism", "REDPANDA_SASL_MECHANISM"},
	{"tls.enabled", "tls-enabled", "REDPANDA_TLS_ENABLED"},
	{"tls.ca", "tls-truststore", "REDPANDA_TLS_TRUSTSTORE"},
	{"tls.cert", "tls-cert", "REDPANDA_TLS_CERT"},
	{"tls.key", "tls-key", "REDPANDA_TLS_KEY"},
	{key: "tls.insecure_skip_verify"}, // enables TLS; certificates are always verified
	{"admin.hosts", "api-urls", "REDPANDA_API_ADMIN_ADDRS"},
	{"admin.tls.enabled", "admin-api-tls-enabled", ""},
	{"admin.tls.ca", "admin-api-tls-truststore", "REDPANDA_ADMIN_TLS_TRUSTSTORE"},
	{"admin.tls.cert", "admin-api-tls-cert", "REDPANDA_ADMIN_TLS_CERT"},
	{"admin.tls.key", "admin-api-tls-key", "REDPANDA_ADMIN_TLS_KEY"},
	{key: "admin.tls.insecure_skip_verify"},
}

func addOptionFlags(root *cobra.Command) {
	flags := root.PersistentFlags()
	flags.StringArrayP("config-opt", "X", nil, "set a connection option: `key=value`")
	flags.BoolP("verbose", "v", false, "has no effect")
	for _, o := range knownOptions {
		if o.flag != "" {
			flags.StringArray(o.flag, nil, "the same as -X "+o.key+"=`value`")
		}
		if strings.HasSuffix(o.flag, "-enabled") {
			flags.Lookup(o.flag).NoOptDefVal = "true"
		}
	}
}

// readOptions merges variables, flags and -X, in increasing order of precedence.
func readOptions(cmd *cobra.Command, environ []string) (options, error) {
	all := options{}
	for _, o := range knownOptions {
		values, _ := cmd.Flags().GetStringArray(o.flag) // not every option has a flag
		all[o.key] = cmp.Or(strings.Join(values, ","),
			getenv(environ, "RPK_"+strings.ToUpper(strings.ReplaceAll(o.key, ".", "_"))), getenv(environ, o.variable))
	}
	pairs, err := cmd.Root().PersistentFlags().GetStringArray("config-opt")
	for _, pair := range pairs {
		key, value, hasValue := strings.Cut(pair, "=")
		_, isKnown := all[key]
		switch {
		case isKnown && hasValue:
			all[key] = value
		case !hasValue && strings.Contains(pair, ":"):
			all["brokers"] = pair
		case !strings.HasPrefix(key, "globals.") && !strings.HasPrefix(key, "registry."): // tuning, and other commands
			return nil, fmt.Errorf("this image does not support -X %s: rpk --help lists the options", key)
		}
	}
	return all, err
}

func getenv(environ []string, name string) string {
	for _, e := range slices.Backward(environ) {
		if value, ok := strings.CutPrefix(e, name+"="); ok && name != "" {
			return value
		}
	}
	return ""
}

// addresses returns the host:port of each item of a list, whose schemes and ports are optional.
func (o options) addresses(key, defaultPort string) (all []string) {
	for item := range strings.SplitSeq(o[key], ",") {
		if _, address, ok := strings.Cut(item, "://"); ok {
			item = address
		}
		if item = strings.Trim(item, `"'/ `); item == "" {
			continue
		}
		if _, _, err := net.SplitHostPort(item); err != nil {
			item = net.JoinHostPort(strings.Trim(item, "[]"), defaultPort)
		}
		all = append(all, item)
	}
	return all
}

// usesTLS reports whether an option with the prefix "tls." or "admin.tls." is set.
func (o options) usesTLS(prefix string) bool {
	for key, value := range o {
		if strings.HasPrefix(key, prefix) && value != "" && value != "false" {
			return true
		}
	}
	return false
}

// clientConfigs translates the options for TLS and SASL.
func (o options) clientConfigs() (client.Properties, error) {
	p := client.Properties{"client.id": "rpk", "security.protocol": "PLAINTEXT"}
	if o.usesTLS("tls.") {
		p["security.protocol"] = "SSL"
	}
	for _, file := range []struct{ option, store, config string }{
		{"tls.ca", "ssl.truststore.", "certificates"},
		{"tls.cert", "ssl.keystore.", "certificate.chain"},
		{"tls.key", "ssl.keystore.", "key"},
	} {
		if o[file.option] == "" {
			continue
		}
		text, err := os.ReadFile(o[file.option])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file.option, err)
		}
		p[file.store+"type"], p[file.store+file.config] = "PEM", string(text)
	}
	if o["user"] != "" || o["pass"] != "" {
		p["security.protocol"] = "SASL_" + p["security.protocol"]
		p["sasl.mechanism"] = cmp.Or(strings.ToUpper(o["sasl.mechanism"]), "SCRAM-SHA-256")
		module := "scram.ScramLoginModule"
		if p["sasl.mechanism"] == "PLAIN" {
			module = "plain.PlainLoginModule"
		}
		p["sasl.jaas.config"] = fmt.Sprintf("org.apache.kafka.common.security.%s required username=%q password=%q;",
			module, o["user"], o["pass"])
	}
	return p, nil
}
