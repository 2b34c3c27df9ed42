package config

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"weir/internal/testkit/testseed"
)

// env resolves variables. It returns the settings as key=value pairs, sorted by key.
func env(t *testing.T, variables ...string) (string, []Warning) {
	t.Helper()
	files := func(path string) ([]byte, error) {
		if path == "/run/secret" {
			return []byte("hush\n"), nil
		}
		return nil, errors.New("no such file")
	}
	source, err := FromEnv(variables, files)
	if err != nil {
		t.Fatal(err)
	}
	s, warnings, err := Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	var set []string
	for _, e := range s.set {
		set = append(set, e.key+"="+e.value)
	}
	return strings.Join(set, " "), warnings
}

func TestEnvNames(t *testing.T) {
	tests := []struct{ variable, want string }{
		{"KAFKA_LOG_RETENTION_MS=5", "log.retention.ms=5"},
		{"KAFKA_CFG_LOG_RETENTION_MS=5", "log.retention.ms=5"},
		{"KAFKA_VALID___PROPERTY__ALL_CASES=x", "valid-property_all.cases=x"},
		{"KAFKA_KAFKA_METRICS_REPORTERS=x", "kafka.metrics.reporters=x"},
		{"KAFKA_LISTENER_NAME_SECURE_SCRAM-SHA-512_SASL_JAAS_CONFIG=a b;", "listener.name.secure.scram-sha-512.sasl.jaas.config=a b;"},
		{"KAFKA_LISTENER_NAME_SASL__SSL_SSL_KEYSTORE_LOCATION=/k", "listener.name.sasl_ssl.ssl.keystore.location=/k"},
		{"KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_KEYSTORE_LOCATION=/k", "listener.name.sasl_ssl.ssl.keystore.location=/k"},
		{"KAFKA_CFG_LISTENER_NAME_SASL_PLAINTEXT_SASL_ENABLED_MECHANISMS=PLAIN", "listener.name.sasl_plaintext.sasl.enabled.mechanisms=PLAIN"},
		{"CLUSTER_ID=4L6g3nShT-eMCtK--X86sw", "cluster.id=4L6g3nShT-eMCtK--X86sw"},
		{"KAFKA_CLUSTER_ID=4L6g3nShT-eMCtK--X86sw", "cluster.id=4L6g3nShT-eMCtK--X86sw"},
		{"KAFKA_KRAFT_CLUSTER_ID=4L6g3nShT-eMCtK--X86sw", "cluster.id=4L6g3nShT-eMCtK--X86sw"},
		{"KAFKA_BROKER_ID=3", "broker.id=3 node.id=3"},
		{"KAFKA_SSL_KEY_PASSWORD_FILE=/run/secret", "ssl.key.password=hush"},
		{"KAFKA_NOT_KNOWN_FILE=/run/secret", "not.known.file=/run/secret"},
		{"KAFKA_LISTENER_NAME_X_PLAIN_SASL_JAAS_CONFIG_FILE=/run/secret", "listener.name.x.plain.sasl.jaas.config=hush"},
		{"KAFKA_LOG4J_ROOT_LOGLEVEL=INFO", ""},
		{"KAFKA_HEAP_OPTS=-Xmx1G", ""},
		{"KAFKA_OPTS=-Dx=y", ""},
		{"KAFKA_HOME=/opt/kafka", ""},
		{"KAFKA_JMX_HOSTNAME=h", ""},
		{"KAFKA_JMX_PORT=9999", "jmx.port=9999"},
		{"kafka_log_retention_ms=5", ""},
		{"KAFKA=1", ""},
		{"KAFKA_=1", ""},
		{"KAFKA_CFG_=1", ""},
		{"LOG_RETENTION_MS=5", ""},
		{"XKAFKA_LOG_RETENTION_MS=5", ""},
		{"KAFKA_LOG_RETENTION_MS", ""},
		{"KAFKA_METRIC_REPORTERS=", "metric.reporters="},
		{"KAFKA_SUPER_USERS=User:a;User:b=c", "super.users=User:a;User:b=c"},
	}
	for _, test := range tests {
		if got, _ := env(t, test.variable); got != test.want {
			t.Errorf("%s: %q, want %q", test.variable, got, test.want)
		}
	}
}

func TestEnvListeners(t *testing.T) {
	tests := []struct{ name, variables, want string }{
		{"from advertised", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092,OUT://[::1]:9094 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,OUT:PLAINTEXT",
			"PLAINTEXT://0.0.0.0:9092,OUT://0.0.0.0:9094"},
		{"empty counts as not set", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092 KAFKA_LISTENERS=", "PLAINTEXT://0.0.0.0:9092"},
		{"set stays", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092 KAFKA_LISTENERS=PLAINTEXT://:9093", "PLAINTEXT://:9093"},
		{"bitnami", "KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092", "PLAINTEXT://0.0.0.0:9092"},
		{"both empty", "KAFKA_ADVERTISED_LISTENERS= KAFKA_LISTENERS=", "PLAINTEXT://127.0.0.1:9092,PLAINTEXT://[::1]:9092"},
		{"controller only", "KAFKA_PROCESS_ROLES=controller KAFKA_ADVERTISED_LISTENERS= KAFKA_LISTENERS=CONTROLLER://:9093 KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
			"CONTROLLER://:9093"},
	}
	for _, test := range tests {
		source, err := FromEnv(strings.Split(test.variables, " "), nil)
		if err != nil {
			t.Fatal(err)
		}
		s, _, err := Resolve(source)
		if err != nil || s.String("listeners") != test.want {
			t.Errorf("%s: %v, %v, want %s", test.name, s, err, test.want)
		}
	}
}

// A controller does not derive listeners from advertised listeners.
func TestEnvControllerOnly(t *testing.T) {
	source, err := FromEnv([]string{"KAFKA_PROCESS_ROLES=controller", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://h:1"}, nil)
	if err != nil || source.lastEntry("listeners") != nil || source.lastEntry("advertised.listeners") == nil {
		t.Errorf("%+v %v", source, err)
	}
}

// KAFKA_ wins over KAFKA_CFG_, in any order.
func TestEnvOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	for range 8 {
		variables := []string{"KAFKA_CFG_AUTO_CREATE_TOPICS_ENABLE=true", "KAFKA_AUTO_CREATE_TOPICS_ENABLE=false", "CLUSTER_ID=4L6g3nShT-eMCtK--X86sw", "PATH=/bin"}
		random.Shuffle(len(variables), func(i, j int) { variables[i], variables[j] = variables[j], variables[i] })
		if got, _ := env(t, variables...); got != "auto.create.topics.enable=false cluster.id=4L6g3nShT-eMCtK--X86sw" {
			t.Errorf("%v: %s", variables, got)
		}
	}
}

// TestEnvValues checks that a value means the same as in Kafka's image, which writes it into a
// properties file.
func TestEnvValues(t *testing.T) {
	for value, want := range map[string]string{
		"a b;":                        "a b;",
		"one \\\n   two\\\r\n\tthree": "one twothree",
		`-----BEGIN\n\u00fc`:          "-----BEGIN\nü",
		`a\\.b`:                       `a\.b`,
		`a\.b \"c\" \d \`:             `a\.b "c" \d \`,
		`"a\\\"b"`:                    `"a\"b"`,
	} {
		source, err := FromEnv([]string{"KAFKA_SUPER_USERS=" + value}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := source.Lookup("super.users"); got != want {
			t.Errorf("%q becomes %q, want %q", value, got, want)
		}
	}
}

func TestEnvFileMissing(t *testing.T) {
	_, err := FromEnv([]string{"KAFKA_SSL_KEY_PASSWORD_FILE=/nowhere"}, func(string) ([]byte, error) { return nil, errors.New("no such file") })
	if err == nil || !strings.Contains(err.Error(), "KAFKA_SSL_KEY_PASSWORD_FILE") {
		t.Error(err)
	}
}

// Every broker setting has a variable, with either prefix.
func TestEnvReachesEverySetting(t *testing.T) {
	escape := strings.NewReplacer("-", "___", "_", "__", ".", "_")
	for _, s := range Settings(BrokerScope) {
		for _, prefix := range []string{"KAFKA_", "KAFKA_CFG_"} {
			variable := prefix + strings.ToUpper(escape.Replace(s.Name))
			if key, ok := envKey(variable); !ok || key != s.Name {
				t.Errorf("%s is %q, want %s", variable, key, s.Name)
			}
		}
	}
}

// Random keys are the same after a conversion to a variable name and back.
func TestEnvRandomKeys(t *testing.T) {
	seed := testseed.Get(t)
	random := rand.New(rand.NewPCG(seed, 1))
	escape := strings.NewReplacer("-", "___", "_", "__", ".", "_")
	for range 2000 {
		var key strings.Builder
		for i := range 1 + random.IntN(5) {
			if i > 0 {
				key.WriteByte("._-"[random.IntN(3)])
			}
			for range 1 + random.IntN(3) {
				key.WriteByte(byte('a' + random.IntN(26)))
			}
		}
		variable := "KAFKA_" + strings.ToUpper(escape.Replace(key.String()))
		got, ok := envKey(variable)
		excluded := false
		for _, n := range notSettings {
			excluded = excluded || n == variable
		}
		if strings.HasPrefix(variable, "KAFKA_CFG_") || excluded {
			continue
		}
		if !ok || got != key.String() {
			t.Fatalf("seed %d: %s is %q, want %q", seed, variable, got, key.String())
		}
	}
}

func ExampleFromEnv() {
	source, _ := FromEnv([]string{"KAFKA_LOG_RETENTION_HOURS=1"}, nil)
	s, _, _ := Resolve(source)
	fmt.Println(s.String("log.retention.hours"), s.Origin("log.retention.hours"))
	// Output: 1 KAFKA_LOG_RETENTION_HOURS
}

func TestOwnConfigsFromFiles(t *testing.T) {
	for variable, want := range map[string]string{
		"WEIR_CLUSTER_KEY_FILE":                                      "cluster.key=" + strings.Repeat("k", 32),
		"WEIR_HTTP_SSL_KEY_PASSWORD_FILE":                            "http.ssl.key.password=" + strings.Repeat("k", 32),
		"WEIR_SCHEMA_REGISTRY_BASIC_AUTH_USER_INFO_FILE":             "schema.registry.basic.auth.user.info=" + strings.Repeat("k", 32),
		"WEIR_SCHEMA_REGISTRY_SASL_OAUTHBEARER_ASSERTION_FILE":       "schema.registry.sasl.oauthbearer.assertion.file=/path",
		"KAFKA_LISTENER_NAME_X_SASL_OAUTHBEARER_ASSERTION_FILE_FILE": "listener.name.x.sasl.oauthbearer.assertion.file=" + strings.Repeat("k", 32),
	} {
		source, err := FromEnv([]string{variable + "=/path"}, func(string) ([]byte, error) { return []byte(strings.Repeat("k", 32) + "\n"), nil })
		if err != nil || len(source.entries) != 1 || source.entries[0].key+"="+source.entries[0].value != want {
			t.Errorf("%s: got %+v, %v, want %s", variable, source.entries, err, want)
		}
	}
}

func TestStrayVariables(t *testing.T) {
	const warns, fails = " has no effect: ", " demands security, but would have no effect: "
	const authorizer = "AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	for environ, want := range map[string]string{
		"WEIR_LOG_DIRS=/x":                            warns + "use KAFKA_LOG_DIRS",
		"WEIR_LOGS_DIRS=/x":                           warns + "use KAFKA_LOG_DIRS",
		"WEIR_LOST_DATA_POLICIY=wait":                 warns + "use WEIR_LOST_DATA_POLICY",
		"WEIR_BOOTSTRAP_SERVER=a:1":                   warns + "use WEIR_BOOTSTRAP_SERVERS",
		"WEIR_LISTENERS=PLAINTEXT://:1":               warns + "use KAFKA_LISTENERS",
		"WEIR_LISTENERS=A://classless:1":              warns + "use KAFKA_LISTENERS",
		"WEIR_FIXTURES_PATH=/x":                       warns + "unset it",
		"WEIR_SSL_KEY_PASSWORD_FILE=/x":               warns + "use KAFKA_SSL_KEY_PASSWORD_FILE",
		"WEIR_SSL_CLIENT_AUTH=none":                   warns + "use KAFKA_SSL_CLIENT_AUTH",
		"WEIR_HTTP_SSL_KEYSTOR_LOCATION=/x":           warns + "use WEIR_HTTP_SSL_KEYSTORE_LOCATION",
		"WEIR_TOKEN=hush":                             warns + "unset it",
		"WEIR_" + authorizer + " KAFKA_" + authorizer: warns + "use KAFKA_AUTHORIZER_CLASS_NAME",

		"WEIR_" + authorizer:                                          fails + "use KAFKA_AUTHORIZER_CLASS_NAME",
		"WEIR_SCHEMA_REGISTRY_AUTHENTICATON_METHOD=BASIC":             fails + "use WEIR_SCHEMA_REGISTRY_AUTHENTICATION_METHOD",
		"WEIR_REST_OAUTHBEARER_JWKS_ENDPOIN_URL=u":                    fails + "use WEIR_REST_OAUTHBEARER_JWKS_ENDPOINT_URL",
		"WEIR_CLUSTER_KYE=hush":                                       fails + "use WEIR_CLUSTER_KEY",
		"WEIR_CLUSTR_KEY_FILE=/x":                                     fails + "use WEIR_CLUSTER_KEY_FILE",
		"WEIR_CLUSTER_KEYFILE=/x":                                     fails + "use WEIR_CLUSTER_KEY_FILE",
		"WEIR_CLUSTER_KEY_PATH=/x":                                    fails + "use WEIR_CLUSTER_KEY_FILE",
		"WEIR_HTTP_LISTNERS=https://:1":                               fails + "use WEIR_HTTP_LISTENERS",
		"WEIR_ALLOW_EVERYONE_IF_NO_ACL_FOUND=false":                   fails + "use KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND",
		"WEIR_PRINCIPAL_BUILDER_CLASS=a.B":                            fails + "use KAFKA_PRINCIPAL_BUILDER_CLASS",
		"WEIR_LISTENERS=SASL_SSL://:1 KAFKA_LISTENERS=PLAINTEXT://:1": fails + "use KAFKA_LISTENERS",

		"WEIR_BOOTSTRAP_SERVERS=a:1 WEIR_COMMAND_CONFIG=f WEIR_BINARY=w WEIR_ADDRESSES={} WEIR_CONTAINER=true": "",
		"WEIR_KEEP_FAILED=1": "", "WEIR_REPORT_DIR=reports": "",
		"WEIR_SERVICE_HOST=h WEIR_SERVICE_PORT_KAFKA=1 WEIR_PORT=tcp://h:1 WEIR_UI_PORT_8092_TCP_PROTO=tcp": "",
		"WEIR_SCHEMA_REGISTRY_PORT=tcp://h:1 WEIR_SCHEMA_REGISTRY_SERVICE_HOST=h":                           "",
	} {
		source, _ := FromEnv(strings.Fields(environ), nil)
		_, warnings, err := Resolve(source)
		var got string
		if err != nil {
			got = err.Error()
		} else if len(warnings) > 0 {
			got = warnings[0].Text
		}
		if name, _, _ := strings.Cut(environ, "="); want != "" {
			want = "variable " + name + want
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", environ, got, want)
		}
	}
}

func TestMisspelledRESTConfigs(t *testing.T) {
	for variable, isMistake := range map[string]bool{
		"KAFKA_REST_LISTNERS": true, "KAFKA_REST_OAUTHBEARER_EXPECTED_AUDIANCE": true, "KAFKA_REST_BOOTSTRAP_SERVERS": false,
	} {
		if _, warnings := env(t, variable+"=x"); len(warnings) != 1 || warnings[0].Notice == isMistake {
			t.Errorf("%s: got %+v", variable, warnings)
		}
	}
}
