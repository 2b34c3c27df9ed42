package confluent

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// TestFiles reads properties files in the forms that the documentation of Confluent's registry, its
// images and examples for them have. After "->" are the fields that differ from those of an empty
// file.
func TestFiles(t *testing.T) {
	text, err := os.ReadFile("testdata/files.txt")
	if err != nil {
		t.Fatal(err)
	}
	empty, err := ReadRegistry(Settings{})
	if err != nil {
		t.Fatal(err)
	}
	for _, example := range strings.Split(string(text), "\n\n") {
		input, want, _ := strings.Cut(example, "\n->\n")
		file := filepath.Join(t.TempDir(), "schema-registry.properties")
		if err := os.WriteFile(file, []byte(input), 0o600); err != nil {
			t.Fatal(err)
		}
		settings, err := Load(file)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		if r, err := ReadRegistry(settings); err != nil {
			got = "error: " + err.Error()
		} else {
			got = differences(empty, r)
		}
		if want = strings.TrimRight(want, "\n"); got != want {
			t.Errorf("%s\ngot:\n%s\nwant:\n%s", input, got, want)
		}
	}
}

// differences lists the fields in which b differs from a.
func differences(a, b *Registry) string {
	var lines []string
	x, y := reflect.ValueOf(*a), reflect.ValueOf(*b)
	for i := range x.NumField() {
		if !reflect.DeepEqual(x.Field(i).Interface(), y.Field(i).Interface()) {
			lines = append(lines, fmt.Sprintf("%s: %v", x.Type().Field(i).Name, y.Field(i)))
		}
	}
	return strings.Join(lines, "\n")
}

// TestVariables reads variables of compose files and of Kubernetes.
func TestVariables(t *testing.T) {
	got := FromEnv([]string{
		"SCHEMA_REGISTRY_HOST_NAME=schema-registry",
		"SCHEMA_REGISTRY_LISTENERS= http://0.0.0.0:8081 ",
		"SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS=PLAINTEXT://broker:29092",
		"SCHEMA_REGISTRY_SCHEMA_REGISTRY_GROUP_ID=g",
		"SCHEMA_REGISTRY_A__B___C=d=e",
		"SCHEMA_REGISTRY_OPTS=-Dx=y",
		"SCHEMA_REGISTRY_HEAP_OPTS=-Xmx1g",
		"SCHEMA_REGISTRY_LOG4J_ROOT_LOGLEVEL=WARN",
		"SCHEMA_REGISTRY_JMX_PORT=9999",
		"SCHEMA_REGISTRY_PORT=tcp://10.0.0.7:8081",
		"SCHEMA_REGISTRY_PORT_8081_TCP=tcp://10.0.0.7:8081",
		"SCHEMA_REGISTRY_SERVICE_HOST=10.0.0.7",
		"KAFKA_LISTENERS=x",
		"SCHEMA_REGISTRY_",
	}, "SCHEMA_REGISTRY_")
	want := Settings{
		"host.name":                    "schema-registry",
		"listeners":                    "http://0.0.0.0:8081",
		"kafkastore.bootstrap.servers": "PLAINTEXT://broker:29092",
		"schema.registry.group.id":     "g",
		"a_b-c":                        "d=e",
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestSets(t *testing.T) {
	got, err := ParseSets([]string{"a=b=c", " host.name = x "})
	if want := (Settings{"a": "b=c", "host.name": "x"}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, bad := range []string{"a", "=b"} {
		if _, err := ParseSets([]string{bad}); err == nil {
			t.Errorf("%s is accepted", bad)
		}
	}
}

func TestOpenPaths(t *testing.T) {
	l := Login{OpenPaths: []string{"/", "/v1/*"}}
	for path, want := range map[string]bool{
		"/": true, "/v1": true, "/v1/metadata/id": true, "/v10": false, "/subjects": false,
	} {
		if l.IsOpen(path) != want {
			t.Errorf("%s: want %v", path, want)
		}
	}
}
