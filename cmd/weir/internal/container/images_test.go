package container

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"weir/config"
)

// Each image of Kafka has variables that the others lack. All of them set what they set there.
func TestVariables(t *testing.T) {
	for _, test := range []struct{ environ, key, want string }{
		{"KAFKA_SSL_KEYSTORE_FILENAME=a.jks", "ssl.keystore.location", "/etc/kafka/secrets/a.jks"},
		{"KAFKA_SSL_TRUSTSTORE_FILENAME=b.jks", "ssl.truststore.location", "/etc/kafka/secrets/b.jks"},
		{"KAFKA_ADVERTISED_HOST_NAME=kafka", "advertised.listeners", "PLAINTEXT://kafka:9092"},
		{"ADVERTISED_HOST=kafka ADVERTISED_PORT=19092", "advertised.listeners", "PLAINTEXT://kafka:19092"},
		{"ADV_HOST=a KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://b:9092", "advertised.listeners", "PLAINTEXT://b:9092"},
		{"KAFKA_PORT=9093 KAFKA_ADVERTISED_HOST_NAME=kafka", "listeners", "PLAINTEXT://0.0.0.0:9093"},
		{"KAFKA_PORT=9093 KAFKA_ADVERTISED_HOST_NAME=kafka", "advertised.listeners", "PLAINTEXT://kafka:9093"},
		{"KAFKA_PORT=tcp://10.0.0.1:9092 KAFKA_ADVERTISED_HOST_NAME=kafka", "advertised.listeners", "PLAINTEXT://kafka:9092"},
		{"KAFKA_0_PORT=tcp://10.0.0.1:9092 KAFKA_PORT_9092_TCP_ADDR=10.0.0.1 KAFKA_KRAFT_SERVICE_HOST=10.0.0.1", "group.initial.rebalance.delay.ms", "0"},
		{"KAFKA_ENABLE_KRAFT=yes CLUSTER_ID=local", "cluster.id", "local"},
		{"NUM_PARTITIONS=3", "num.partitions", "3"},
		{"NUM_PARTITIONS=3 KAFKA_NUM_PARTITIONS=4", "num.partitions", "4"},
		{"NODE_ID=7", "node.id", "7"},
		{"KAFKA_LOGS_DIRS=/x", "log.dirs", "/x"},
		{"KAFKA_LISTENERS=PLAINTEXT://kafka:9092,CONTROLLER://kafka:9093 KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka:9093 NODE_ID=1", "controller.listener.names", "CONTROLLER"},
		{"KAFKA_LISTENERS=PLAINTEXT://kafka:9092,CONTROLLER://kafka:9093 KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka:9093 NODE_ID=1 NODE_ROLE=combined", "process.roles", "broker,controller"},
		{"KAFKA_LISTENERS=PLAINTEXT://kafka:9092 KAFKA_CONTROLLER_QUORUM_VOTERS=2@c:9093 NODE_ID=1 NODE_ROLE=broker", "process.roles", "broker"},
		{"KAFKA_LISTENERS=PLAINTEXT://kafka:9092,C://kafka:9093 KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka:9093 NODE_ID=1 KAFKA_CONTROLLER_LISTENER_NAMES=C", "controller.listener.names", "C"},
		{"KAFKA_SEGMENT_BYTES=2000000", "log.segment.bytes", "2000000"},
		{"KAFKA_CLIENT_USERS=ann KAFKA_CLIENT_PASSWORDS=x", "sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"},
	} {
		s, warnings := settings(t, strings.Fields(test.environ)...)
		if got := s.String(test.key); got != test.want {
			t.Errorf("%s: %s is %s, want %s", test.environ, test.key, got, test.want)
		}
		for _, w := range warnings {
			if !strings.Contains(w.Text, "different values") {
				t.Errorf("%s: %s", test.environ, w.Text)
			}
		}
	}
}

// Two variables that contradict each other are both named.
func TestContradictions(t *testing.T) {
	_, warnings := settings(t, "KAFKA_NUM_PARTITIONS=1", "KAFKA_CFG_NUM_PARTITIONS=2")
	if len(warnings) != 1 || !strings.Contains(warnings[0].Text, "KAFKA_CFG_NUM_PARTITIONS and KAFKA_NUM_PARTITIONS") {
		t.Errorf("got %v, want a warning with both variables", warnings)
	}
	sources, err := Sources([]string{variable, "KAFKA_NODE_ID=1", "KAFKA_BROKER_ID=2"}, config.Source{}, config.Source{})
	if err != nil {
		t.Fatal(err)
	}
	_, _, err = config.Resolve(sources...)
	if err == nil || !strings.Contains(err.Error(), "KAFKA_NODE_ID") || !strings.Contains(err.Error(), "KAFKA_BROKER_ID") {
		t.Errorf("got %v, want an error with both variables", err)
	}
}

// Clients and brokers log in with the names and passwords of Bitnami's variables, or with the
// defaults of its images. Only the listener for brokers accepts the user of the brokers.
func TestUsers(t *testing.T) {
	const maps = "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SASL_PLAINTEXT,BROKER:SASL_PLAINTEXT,CONTROLLER:SASL_SSL,OPEN:PLAINTEXT"
	for _, test := range []struct{ environ, client, broker, controller string }{
		{"KAFKA_CLIENT_USERS=ann;bob KAFKA_CLIENT_PASSWORDS=x\"y,z\\ KAFKA_INTER_BROKER_PASSWORD=p", `user_ann="x\"y" user_bob="z\\"`,
			`username="user" password="p" user_ann="x\"y" user_bob="z\\" user_user="p"`, `username="user" password="p" user_user="p"`},
		{"KAFKA_CONTROLLER_PASSWORD=c KAFKA_INTER_BROKER_USER=b", `password="bitnami"`, `username="b" password="bitnami" user_b="bitnami"`,
			`username="controller_user" password="c" user_controller_user="c"`},
		{"KAFKA_BROKER_USER=ann", `user_ann="bitnami"`, `username="ann" password="bitnami" user_ann="bitnami"`, `username="ann" password="bitnami" user_ann="bitnami"`},
		{"KAFKA_CLIENT_PASSWORDS=x", `user_user="x"`, `username="user" password="x" user_user="x"`, `username="user" password="x" user_user="x"`},
		{"", `user_user="bitnami"`, `username="user" password="bitnami" user_user="bitnami"`, `username="user" password="bitnami" user_user="bitnami"`},
	} {
		s, _ := settings(t, append(strings.Fields(test.environ), maps, "KAFKA_CFG_LISTENERS=CLIENT://:9092,BROKER://:9094,OPEN://:9095",
			"KAFKA_CFG_INTER_BROKER_LISTENER_NAME=BROKER", "KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER")...)
		for listener, want := range map[string]string{"client": test.client, "broker": test.broker, "controller": test.controller} {
			if got := s.Other("listener.name." + listener + ".plain.sasl.jaas.config"); !strings.HasSuffix(got, " "+want+";") {
				t.Errorf("%s: the listener %s has the login module\n%s\nwant at its end\n%s", test.environ, listener, got, want)
			}
		}
		if got := s.Other("listener.name.open.plain.sasl.jaas.config"); got != "" {
			t.Errorf("the listener without SASL has the users %s", got)
		}
	}
}

// A broker for which somebody has defined the users in another way has no user with a known
// password. A list with a missing password is an error.
func TestStandardUser(t *testing.T) {
	const sasl = "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=SASL_PLAINTEXT:SASL_PLAINTEXT"
	for _, own := range []string{
		"KAFKA_OPTS=-Djava.security.auth.login.config=/jaas.conf", "KAFKA_CFG_LISTENER_NAME_CLIENT_PLAIN_SASL_JAAS_CONFIG=x",
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SASL_PLAINTEXT:SASL_PLAINTEXT", "KAFKA_CLIENT_USERS=ann",
	} {
		environ := []string{variable, sasl, own}
		if strings.HasPrefix(own, "KAFKA_LISTENER_") {
			environ = []string{variable, own}
		}
		a, err := parse(environ).accounts()
		if err != nil || a != nil && a.clients[0].name == "user" {
			t.Errorf("%s: got the users %+v and error %v", own, a, err)
		}
	}
	if _, err := Sources([]string{variable, "KAFKA_CLIENT_USERS=ann,bob", "KAFKA_CLIENT_PASSWORDS=x"}, config.Source{}, config.Source{}); err == nil {
		t.Error("a user without a password is no error")
	}
}

// The users of Bitnami's variables are in a new cluster's metadata, where SCRAM looks for them.
func TestCredentials(t *testing.T) {
	environ := []string{"KAFKA_CLIENT_USERS=ann", "KAFKA_CLIENT_PASSWORDS=x", "KAFKA_INTER_BROKER_PASSWORD=p",
		"KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512"}
	s, _ := settings(t, environ...)
	got, err := Credentials(append(environ, variable), s)
	want := []string{"SCRAM-SHA-256=[name=ann,password=x]", "SCRAM-SHA-512=[name=ann,password=x]", "SCRAM-SHA-512=[name=user,password=p]"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got  %q (error: %v)\nwant %q", got, err, want)
	}
}

// The certificates of Bitnami's images are found, and clients need one unless a variable says
// otherwise.
func TestCertificates(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"keystore.jks": "", "truststore.jks": "", "keystore.pem": "chain", "keystore.key": "key"} {
		if err := os.WriteFile(filepath.Join(dir, "kafka."+name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for environ, want := range map[string]map[string]string{
		"KAFKA_CERTIFICATE_PASSWORD=p": {
			"ssl.keystore.type": "JKS", "ssl.keystore.location": dir + "/kafka.keystore.jks", "ssl.keystore.password": "p", "ssl.key.password": "p",
			"ssl.truststore.type": "JKS", "ssl.truststore.location": dir + "/kafka.truststore.jks", "ssl.truststore.password": "p", "ssl.client.auth": "required",
		},
		"KAFKA_TLS_TYPE=PEM KAFKA_TLS_CLIENT_AUTH=none KAFKA_TLS_EXTERNAL_CLIENT_AUTH=requested KAFKA_TLS_TRUSTSTORE_FILE=/t": {
			"ssl.keystore.type": "PEM", "ssl.keystore.key": "key", "ssl.keystore.certificate.chain": "chain",
			"ssl.truststore.type": "PEM", "ssl.truststore.location": "/t", "ssl.client.auth": "none", "listener.name.external.ssl.client.auth": "requested",
		},
		"": {},
	} {
		got := map[string]string{}
		parse(strings.Fields(environ)).certificates([]string{dir}, func(_, key, value string) {
			if value != "" {
				got[key] = value
			}
		})
		if !maps.Equal(got, want) {
			t.Errorf("%s: got  %v\nwant %v", environ, got, want)
		}
	}
}

// The topics are separated as in a shell, and options of kafka-topics can follow each part.
func TestTopics(t *testing.T) {
	const separator = "KAFKA_CREATE_TOPICS_SEPARATOR="
	a, b := Topic{"a", "1", "1", nil}, Topic{"b", "1", "1", nil}
	snappy := Topic{"b", "2", "1", []string{"--config=cleanup.policy=compact", "--config=compression.type=snappy"}}
	for _, test := range []struct {
		environ []string
		want    []Topic
	}{
		{[]string{"KAFKA_CREATE_TOPICS=a:1:1,b:1:1"}, []Topic{a, b}},
		{[]string{"CREATE_TOPICS=a"}, []Topic{{Name: "a"}}},
		{[]string{"KAFKA_CREATE_TOPICS= a:1:1 , b:1:1,"}, []Topic{a, b}},
		{[]string{"KAFKA_CREATE_TOPICS=a:1:1,b:2:1:compact --config=compression.type=snappy"}, []Topic{a, snappy}},
		{[]string{"KAFKA_CREATE_TOPICS=b:1:1 --config 'retention.ms=1'"}, []Topic{{"b", "1", "1", []string{"--config", "retention.ms=1"}}}},
		{[]string{"KAFKA_CREATE_TOPICS=a:1:1:,b:1:1::ignored"}, []Topic{a, b}},
		{[]string{"KAFKA_CREATE_TOPICS=a:1:1,\nb:1:1\n"}, []Topic{a, b}},
		{[]string{"KAFKA_CREATE_TOPICS=\ta:1:1\n\tb:1:1\n", separator + "$'\n'"}, []Topic{a, b}},
		{[]string{"KAFKA_CREATE_TOPICS=a:1:1\nb:1:1", separator + `$'\n'`}, []Topic{a, b}},
		{[]string{"KAFKA_CREATE_TOPICS=a:1:1;b:1:1 ;", separator + "; "}, []Topic{a, b}},
		{[]string{"KAFKA_CREATE_TOPICS=a:1:1:compact,delete|b:1:1", separator + "|"},
			[]Topic{{"a", "1", "1", []string{"--config=cleanup.policy=compact,delete"}}, b}},
	} {
		_, got := Topics(append(test.environ, variable))
		if !reflect.DeepEqual(got, test.want) {
			t.Errorf("%q: got %q, want %q", test.environ, got, test.want)
		}
	}
}

// settings returns what a broker with these variables starts with in the image.
func settings(t *testing.T, environ ...string) (*config.Static, []config.Warning) {
	t.Helper()
	sources, err := Sources(append(environ, variable), config.Source{}, config.Source{})
	if err != nil {
		t.Fatal(err)
	}
	s, warnings, err := config.Resolve(sources...)
	if err != nil {
		t.Fatalf("%v: %v", environ, err)
	}
	return s, warnings
}
