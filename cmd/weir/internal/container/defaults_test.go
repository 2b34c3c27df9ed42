package container

import (
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"

	"weir/config"
)

// The image keeps its data where the user has mounted a volume, as the image of Kafka that it
// replaces did.
func TestDataDir(t *testing.T) {
	for _, test := range []struct{ mount, want string }{
		{"/data", "/data"},
		{"/var/lib/kafka/data", "/var/lib/kafka/data"},
		{"/var/lib/kafka", "/var/lib/kafka/data"},
		{"/bitnami", "/bitnami/kafka/data"},
		{"/bitnami/kafka", "/bitnami/kafka/data"},
		{"/kafka", "/kafka/data"},
		{"/tmp", "/data"},
		{"/etc/kafka/secrets", "/data"},
	} {
		mounts := "22 1 0:21 / / rw - overlay overlay rw\n23 22 0:22 / " + test.mount + " rw - ext4 /dev/vda rw\n"
		if got := dataDir(mounts); got != test.want {
			t.Errorf("a volume at %s: the data is in %s, want %s", test.mount, got, test.want)
		}
	}
}

// Data of Kafka beside the folder for Weir's is found, unless Weir already has data there.
func TestWithKafkas(t *testing.T) {
	for _, test := range []struct{ dir, files, want string }{
		{"/kafka/data", "kafka/kafka-logs-host/orders-0/partition.metadata", "/kafka"},
		{"/kafka/data", "kafka/kafka-logs-host/meta.properties kafka/data/meta.properties", "/kafka/data"},
		{"/kafka/data", "kafka/other/file", "/kafka/data"},
		{"/data", "kafka-logs-host/meta.properties", "/data"},
	} {
		files := fstest.MapFS{}
		for name := range strings.FieldsSeq(test.files) {
			files[name] = &fstest.MapFile{}
		}
		list := func(dir string) ([]fs.DirEntry, error) { return files.ReadDir(strings.TrimPrefix(dir, "/")) }
		if got := withKafkas(test.dir, list); got != test.want {
			t.Errorf("%s with the files %s: got %s, want %s", test.dir, test.files, got, test.want)
		}
	}
}

// All settings of the user win over those of the image, and a listener of another name is not
// advertised.
func TestDefaults(t *testing.T) {
	for _, test := range []struct{ set, listen, advertised, dirs string }{
		{"node.id=1", "0.0.0.0:9092", "localhost:9092", "/data"},
		{"log.dir=/x", "0.0.0.0:9092", "localhost:9092", "/x"},
		{"log.dirs=/x", "0.0.0.0:9092", "localhost:9092", "/x"},
		{"listeners=PLAINTEXT://:1", ":1", "localhost:1", "/data"},
		{"listeners=SASL_PLAINTEXT://x:1", "x:1", "x:1", "/data"},
		{"advertised.listeners=PLAINTEXT://x:1", "0.0.0.0:9092", "x:1", "/data"},
	} {
		protocol := "PLAINTEXT"
		if strings.Contains(test.set, "SASL_") {
			protocol = "SASL_PLAINTEXT"
		}
		given, err := config.FromSets([]string{test.set, "security.inter.broker.protocol=" + protocol})
		if err != nil {
			t.Fatal(err)
		}
		s, _, err := config.Resolve(defaults("", given), given)
		if err != nil {
			t.Errorf("%s: %v", test.set, err)
			continue
		}
		listeners, err := s.Listeners()
		if err != nil {
			t.Fatal(err)
		}
		l := listeners[0]
		listen, advertised := config.Endpoint{Host: l.Host, Port: l.Port}, config.Endpoint{Host: l.AdvertisedHost, Port: l.AdvertisedPort}
		if listen.String() != "://"+test.listen || advertised.String() != "://"+test.advertised || s.LogDirs()[0] != test.dirs {
			t.Errorf("%s: %v, advertised %v, data %v, want %+v", test.set, listen, advertised, s.LogDirs(), test)
		}
	}
}

// resolve returns what a broker with these variables starts with in the image.
func resolve(t *testing.T, environ ...string) (listeners, advertised string) {
	t.Helper()
	s, _ := settings(t, environ...)
	return s.String("listeners"), s.String("advertised.listeners")
}

// A user who only sets an advertised address has published its port, or port 9092 under its number.
func TestPublished(t *testing.T) {
	const alone = "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:19092"
	for _, test := range []struct {
		environ []string
		want    string
	}{
		{[]string{alone}, "PLAINTEXT://0.0.0.0:19092,PUBLISHED://0.0.0.0:9092"},
		{[]string{alone, "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT"}, "PLAINTEXT://0.0.0.0:19092,PUBLISHED://0.0.0.0:9092"},
		{[]string{alone, "KAFKA_LISTENERS=PLAINTEXT://:19092"}, "PLAINTEXT://:19092"},
		{[]string{"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:9092"}, "PLAINTEXT://0.0.0.0:9092"},
	} {
		if got, _ := resolve(t, test.environ...); got != test.want {
			t.Errorf("%v: listens on %s, want %s", test.environ, got, test.want)
		}
	}
	if _, got := resolve(t, alone); got != "PLAINTEXT://localhost:19092,PUBLISHED://localhost:19092" {
		t.Errorf("advertised is %s", got)
	}
}

// The scripts are those of Testcontainers for Go, Python and .NET.
func TestTemporary(t *testing.T) {
	for command, want := range map[string]string{
		"sh\x00-c\x00while [ ! -f /usr/sbin/testcontainers_start.sh ]; do sleep 0.1; done; bash /usr/sbin/testcontainers_start.sh\x00": "false",
		"sh\x00-c\x00while [ ! -f /tc-start.sh ]; do sleep 0.1; done; sh /tc-start.sh\x00":                                             "false",
		"/bin/sh\x00-c\x00while [ ! -f /testcontainers.sh ]; do sleep 0.1; done; /testcontainers.sh\x00":                               "false",
		"/weir\x00broker\x00": "true",
	} {
		s, _, err := config.Resolve(temporary(command))
		if err != nil {
			t.Fatal(err)
		}
		if got := s.String("fsync.enable"); got != want {
			t.Errorf("%q: fsync.enable is %s, want %s", command, got, want)
		}
	}
}

func TestOutside(t *testing.T) {
	if all, err := Sources([]string{"HOME=/"}, config.Source{}, config.Source{}); err != nil || len(all) != 3 {
		t.Error("a broker outside of the image got the settings of the image")
	}
}

func TestServicesListenNoMoreWidelyThanKafka(t *testing.T) {
	for listeners, want := range map[string]string{
		"":                                     "http://0.0.0.0:8081",
		"PLAINTEXT://127.0.0.1:9092,B://:9094": "http://0.0.0.0:8081",
		"PLAINTEXT://[::]:9092":                "http://0.0.0.0:8081",
		"PLAINTEXT://127.0.0.1:9092,B://localhost:9094": "http://localhost:8081",
		"PLAINTEXT://[::1]:9092,CONTROLLER://:9093":     "http://localhost:8081",
		"PLAINTEXT://kafka:9092,B://kafka:9094":         "http://kafka:8081,http://localhost:8081",
	} {
		set := defaults("", config.FromMap("the test", map[string]string{"listeners": listeners, "controller.listener.names": "CONTROLLER"}))
		registry, _ := set.Lookup("schema.registry.listeners")
		rest, _ := set.Lookup("rest.listeners")
		if registry != want || rest != strings.ReplaceAll(want, "8081", "8082") {
			t.Errorf("%s: the registry has %s and REST %s, want %s", listeners, registry, rest, want)
		}
	}
}
