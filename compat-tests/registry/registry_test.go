package registry

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	compat "weir-compat"
	"weir-compat/internal/packages"
)

func TestMain(m *testing.M) { compat.Main(m) }

// The versions of the clients.
const (
	pythonClient = "confluent-kafka[avro,protobuf,json]==" + packages.ConfluentKafkaVersion
	nodeSchemas  = "@confluentinc/schemaregistry@1.10.1"
)

var formats = []string{"avro", "json", "protobuf"}

// cluster is a broker with a schema registry.
type cluster struct {
	broker *compat.Broker
	url    string
	checks bool // the topics accept only records with a registered schema

	// A secured registry has these:
	files *compat.Certificates
	token string
}

// eachRegistry runs a test with each kind of registry. The topics have the names of a client and
// a format.
func eachRegistry(t *testing.T, client string, run func(t *testing.T, c cluster)) {
	t.Run("of a broker", func(t *testing.T) {
		b := compat.Start(t, "schema.registry.listeners=127.0.0.1:0")
		c := cluster{broker: b, url: registryOf(t, b), checks: true}
		c.createTopics(t, client)
		run(t, c)
	})
	t.Run("with a token and a private CA", func(t *testing.T) {
		c := startSecured(t)
		c.createTopics(t, client)
		run(t, c)
		if !regexp.MustCompile(`administrative change.*principal=User:orders-app .*` + client + `-avro-value`).MatchString(c.broker.Log()) {
			t.Error("the audit trail does not attribute the schemas to the token's user")
		}
	})
	t.Run("process", func(t *testing.T) {
		b := compat.Start(t)
		c := cluster{broker: b, url: compat.StartRegistry(t, b).URL}
		c.createTopics(t, client)
		run(t, c)
	})
}

func startSecured(t *testing.T) cluster {
	issuer := compat.NewIssuer(t)
	b := compat.StartSecured(t, append(issuer.Settings(), "schema.registry.listeners=https://127.0.0.1:0")...)
	return cluster{b.Broker, registryOf(t, b.Broker), true, b.Files, issuer.Token(t, "orders-app", time.Now().Add(time.Hour))}
}

func (c cluster) registryClient(t *testing.T) *sr.Client {
	opts := []sr.ClientOpt{sr.URLs(c.url)}
	if c.token != "" {
		opts = append(opts, sr.BearerToken(c.token), sr.DialTLSConfig(c.files.Config(t, "")))
	}
	registry, err := sr.NewClient(opts...)
	if err != nil {
		t.Fatal(err)
	}
	return registry
}

// registryOf returns the URL of a broker's own registry.
func registryOf(t *testing.T, b *compat.Broker) string {
	t.Helper()
	if b.IsKafka() {
		t.Skip("Apache Kafka has no schema registry")
	}
	address := regexp.MustCompile(`the schema registry is listening" address=(\S+)`).FindStringSubmatch(b.Log())
	if address == nil {
		t.Fatal("the log does not name the address of the registry")
	}
	return address[1]
}

func (c cluster) createTopics(t *testing.T, client string) {
	t.Helper()
	settings := map[string]*string{}
	if c.checks {
		settings["confluent.value.schema.validation"] = kadm.StringPtr("true")
	}
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(c.broker.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	for _, format := range formats {
		if _, err := admin.CreateTopic(t.Context(), 1, 1, settings, client+"-"+format); err != nil {
			t.Fatal(err)
		}
	}
}

// checkOutput runs a program that prints a line for each result.
func (c cluster) checkOutput(t *testing.T, want string, program ...string) {
	t.Helper()
	cmd := exec.Command(program[0], append(program[1:], c.broker.Addr, c.url)...)
	if c.token != "" {
		cmd.Args = append(cmd.Args, c.files.CA, c.token)
	}
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	text := "accepted"
	if c.checks {
		text = "INVALID_RECORD"
	}
	if got := string(out); err != nil || got != strings.ReplaceAll(want, "TEXT", text) {
		t.Errorf("%v\n%s\ngot\n%swant\n%s", err, errs.String(), got, want)
	}
}

func run(t *testing.T, program string, args ...string) {
	t.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
}

func TestPython(t *testing.T) {
	t.Setenv("PYTHONPATH", packages.Pip(t, pythonClient))
	eachRegistry(t, "python", func(t *testing.T, c cluster) {
		c.checkOutput(t, `python-avro read {'id': 1, 'note': 'none'}
python-avro read {'id': 2, 'note': 'café'}
python-avro versions [1, 2]
python-avro refuses with 409
python-avro text TEXT
python-json read {'id': 1}
python-json read {'id': 2, 'note': 'café'}
python-json versions [1, 2]
python-json refuses with 409
python-json text TEXT
python-protobuf read ['id:', '1']
python-protobuf read ['id:', '2', 'note:', '"tea"']
python-protobuf versions [1, 2]
python-protobuf refuses with 409
python-protobuf text TEXT
`, "python3", filepath.Join("testdata", "serializers.py"))
	})
}

func TestJavaScript(t *testing.T) {
	dir := t.TempDir()
	run(t, "npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", dir, nodeSchemas, packages.KafkaJS)
	source, err := os.ReadFile(filepath.Join("testdata", "serializers.mjs"))
	if err != nil {
		t.Fatal(err)
	}
	// Node.js looks for packages beside the program.
	program := filepath.Join(dir, "serializers.mjs")
	if err := os.WriteFile(program, source, 0o600); err != nil {
		t.Fatal(err)
	}
	eachRegistry(t, "javascript", func(t *testing.T, c cluster) {
		want := ""
		for _, format := range formats {
			want += strings.ReplaceAll(`NAME read {"id":1}
NAME read {"id":2,"note":"café"}
NAME versions [1,2]
NAME refuses with 409
NAME text TEXT
`, "NAME", "javascript-"+format)
		}
		c.checkOutput(t, want, "node", program)
	})
}

// order is a value of the schemas below.
type order struct {
	ID   int    `json:"id"`
	Note string `json:"note,omitempty"`
}

// versions are two versions of a schema, and one that is incompatible with them.
var versions = map[string][3]sr.Schema{
	"avro": {
		{Schema: `{"type":"record","name":"Order","fields":[{"name":"id","type":"int"}]}`},
		{Schema: `{"type":"record","name":"Order","fields":[{"name":"id","type":"int"},{"name":"note","type":"string","default":""}]}`},
		{Schema: `{"type":"record","name":"Order","fields":[{"name":"id","type":"bytes"}]}`},
	},
	"json": {
		{Type: sr.TypeJSON, Schema: `{"type":"object","additionalProperties":false,"properties":{"id":{"type":"integer"}}}`},
		{Type: sr.TypeJSON, Schema: `{"type":"object","additionalProperties":false,"properties":{"id":{"type":"integer"},"note":{"type":"string"}}}`},
		{Type: sr.TypeJSON, Schema: `{"type":"object","additionalProperties":false,"properties":{"id":{"type":"boolean"}}}`},
	},
	"protobuf": {
		{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message Order { int32 id = 1; }`},
		{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message Order { int32 id = 1; string note = 2; }`},
		{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message Order { string id = 1; }`},
	},
}

func TestFranz(t *testing.T) {
	eachRegistry(t, "franz", func(t *testing.T, c cluster) {
		registry := c.registryClient(t)
		client, err := kgo.NewClient(kgo.SeedBrokers(c.broker.Addr), kgo.ConsumeTopics("franz-avro", "franz-json", "franz-protobuf"))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		for _, format := range formats {
			writeVersions(t, registry, client, format)
		}
		read := map[string]int{}
		for count := 0; count < 2*len(formats); {
			fetches := client.PollFetches(compat.WaitContext(t))
			if err := fetches.Err(); err != nil {
				t.Fatal(err)
			}
			fetches.EachRecord(func(r *kgo.Record) {
				count++
				read[r.Topic]++
				checkValue(t, registry, r, read[r.Topic])
			})
		}
		for _, format := range formats {
			text := &kgo.Record{Topic: "franz-" + format, Value: []byte("no schema")}
			err := client.ProduceSync(t.Context(), text).FirstErr()
			if c.checks != errors.Is(err, kerr.InvalidRecord) {
				t.Errorf("%s: text without a schema gets %v", format, err)
			}
		}
	})
}

// checkValue checks the value of a record, whose schema must be in the registry.
func checkValue(t *testing.T, registry *sr.Client, r *kgo.Record, wantID int) {
	t.Helper()
	id, data, err := new(sr.ConfluentHeader).DecodeID(r.Value)
	if err != nil {
		t.Fatal(err)
	}
	found, err := registry.SchemaByID(t.Context(), id)
	var value order
	if err != nil || json.Unmarshal(data, &value) != nil || value.ID != wantID || found.Schema == "" {
		t.Errorf("%s: %+v, schema %d is %+v, %v", r.Topic, value, id, found, err)
	}
}

// writeVersions writes a value with each version of a schema. The values are JSON, because the
// broker and the registry look only at the ids.
func writeVersions(t *testing.T, registry *sr.Client, client *kgo.Client, format string) {
	t.Helper()
	topic := "franz-" + format
	subject := topic + "-value"
	for i, schema := range versions[format] {
		registered, err := registry.CreateSchema(t.Context(), subject, schema)
		if i == 2 {
			var refused *sr.ResponseError
			if !errors.As(err, &refused) || refused.StatusCode != 409 {
				t.Errorf("%s: an incompatible schema gets %v", format, err)
			}
			continue
		}
		if err != nil || registered.Version != i+1 {
			t.Fatalf("%s: %+v, %v", format, registered, err)
		}
		var serde sr.Serde
		serde.Register(registered.ID, order{}, sr.EncodeFn(json.Marshal))
		value, err := serde.Encode(order{ID: i + 1, Note: fmt.Sprint("version ", i+1)})
		if err != nil {
			t.Fatal(err)
		}
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: value}).FirstErr(); err != nil {
			t.Fatalf("%s: %v", format, err)
		}
	}
}
