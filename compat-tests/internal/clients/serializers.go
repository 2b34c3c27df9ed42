package clients

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/packages"
)

// Serializer is a row of the table of serializers.
//
// Its driver has the arguments CA TOKEN, which are empty for an open registry. Each line of its input is
// the JSON {"setup": [Setup], "record": [Serialized]}. It serializes the record's value, or deserializes its
// data if it has any, and prints a Serialized. It keeps a serializer and a deserializer for each Setup.
type Serializer struct {
	Name string
	// Client is the row of the table of clients that its applications use.
	Client string
	// HasHeaders reports whether it can put schema ids in headers.
	HasHeaders bool
	// IndexFault is how its Protobuf message indexes differ from those of Confluent's registry, or "".
	IndexFault string

	driver driver
}

// The values of Serializer.IndexFault.
const (
	// NoIndex writes none, and reads only the first message type of a schema.
	NoIndex = "no index"
	// CountsEntries registers map<,> fields, but counts their entry types among the nested messages.
	CountsEntries = "counts map entries"
	// SkipsEntries registers entry types among the nested messages, but does not count them.
	SkipsEntries = "skips map entries"
)

// Serializers is the table of serializers. A row is installed when it is first used.
var Serializers = []Serializer{
	{Name: "confluent-python", Client: "confluent-kafka", HasHeaders: true, driver: pythonSerializer},
	{Name: "confluent-javascript", Client: "kafkajs", HasHeaders: true, IndexFault: SkipsEntries,
		driver: nodeSerializer("confluent", packages.ConfluentSchemasJS)},
	{Name: "confluent-go", Client: "confluent-kafka", HasHeaders: true, IndexFault: CountsEntries, driver: goSerializer("confluent")},
	{Name: "kafkajs", Client: "kafkajs", IndexFault: NoIndex, driver: nodeSerializer("kafkajs", packages.KafkaJSSchemas)},
	{Name: "franz-go", Client: "franz-go", HasHeaders: true, driver: goSerializer("franz-go")},
}

func pythonSerializer(t testing.TB) *exec.Cmd {
	cmd := exec.Command(packages.TinkPython, "-S", source(t, "serializer.py"))
	cmd.Env = append(os.Environ(),
		"PYTHONPATH="+packages.PipFor(t, packages.TinkPython, packages.ConfluentSchemas, packages.Tink, packages.HKDF))
	return cmd
}

func nodeSerializer(library, requirement string) driver {
	return func(t testing.TB) *exec.Cmd {
		cmd := exec.Command("node", source(t, "serializer.js"), library)
		cmd.Env = append(os.Environ(), "NODE_PATH="+packages.NPM(t, requirement))
		return cmd
	}
}

// goSerializer builds the module in testdata, whose go.mod has the versions.
func goSerializer(library string) driver {
	return func(t testing.TB) *exec.Cmd {
		root, err := compat.Root()
		if err != nil {
			t.Fatal(err)
		}
		program := filepath.Join(t.TempDir(), "serializer")
		packages.Run(t, "env", "CGO_ENABLED=1", "go", "build", "-C",
			filepath.Join(root, "compat-tests", "internal", "clients", "testdata", "serializer"), "-o", program)
		return exec.Command(program, library)
	}
}

// Setup is what an application knows when it creates a serializer of values.
type Setup struct {
	Instance int    `json:"instance"` // distinguishes serializers that are otherwise equal
	URL      string `json:"url"`
	Topic    string `json:"topic"`
	InHeader bool   `json:"inHeader"`

	Format     string `json:"format"` // AVRO, JSON or PROTOBUF
	Schema     string `json:"schema"`
	Import     string `json:"import"`     // the schema that it references
	ImportName string `json:"importName"` // also the subject

	// RuleSet has ENCRYPT rules with a local-kms key, whose secret is the variable LOCAL_SECRET. Only Confluent's
	// serializer for Python registers it, and only that and the one for JavaScript execute it.
	RuleSet json.RawMessage `json:"ruleSet,omitempty"`

	// Only Protobuf has these.
	Descriptors json.RawMessage `json:"descriptors,omitempty"` // a FileDescriptorSet of both schemas
	Message     string          `json:"message,omitempty"`     // the full name of the type
	Index       []int           `json:"index,omitempty"`       // its positions in Schema
}

// Serialized is a record's value as JSON, or as bytes with their id header.
type Serialized struct {
	Value  json.RawMessage `json:"value,omitempty"`
	Data   []byte          `json:"data,omitempty"`
	Header []byte          `json:"header,omitempty"`
}

// Convert serializes a Value, or deserializes Data. It is not safe for concurrent use.
type Convert func(Setup, Serialized) (Serialized, error)

// Start runs the driver until the test ends. ca is the path of a PEM file.
func (s Serializer) Start(t testing.TB, ca, token string) Convert {
	t.Helper()
	cmd, lines := s.driver(t), make(chan []byte, 1)
	cmd.Args = append(cmd.Args, ca, token)
	p := start(t, cmd, func(output *bufio.Reader) error {
		line, err := output.ReadBytes('\n')
		if err == nil {
			lines <- line
		}
		return err
	})
	return func(setup Setup, record Serialized) (Serialized, error) {
		defer context.AfterFunc(compat.WaitContext(t), p.kill)()
		var result struct {
			Serialized
			Error string
		}
		err := json.NewEncoder(p.input).Encode(map[string]any{"setup": setup, "record": record})
		if err != nil {
			return result.Serialized, err
		}
		select {
		case line := <-lines:
			if err = json.Unmarshal(line, &result); result.Error != "" {
				err = errors.New(result.Error)
			}
		case <-p.exited:
			err = p.stopped()
		}
		return result.Serialized, err
	}
}
