package lint

// mayUse says which packages may import a library. A library that is not listed fails the test: add
// it here and to docs/decisions/0001-libraries.md.
var mayUse = map[string]rule{
	"github.com/twmb/franz-go/pkg/kmsg": {
		[]string{"cmd/weir/clusteracl", "broker/fixtures", "protocol", "protocol/response", "broker/api", "broker", "broker/server", "broker/follow", "broker/peer", "broker/forward", "broker/liveness", "broker/quorum", "broker/registration", "broker/coordinators", "broker/interbroker", "broker/otel", "broker/source", "broker/status", "tools", "client", "console", "doctor", "cmd/weir/short", "controller", "controller/raft", "coordinator/group", "coordinator/txn", "proxy", "proxy/apis", "proxy/replay", "security/connect", "sim", "proxy/filter", "proxy/filter/access", "proxy/filter/chaos", "proxy/filter/emulate", "proxy/filter/encrypt", "proxy/filter/mask", "proxy/filter/policy", "proxy/filter/readonly", "proxy/filter/schemas", "proxy/filter/shadow", "proxy/filter/tenant", "registry/store", "rest/v3", "rest/consumer"},
		"handlers decode Kafka's messages; logs and partitions only see record batches",
	},
	"github.com/twmb/franz-go/pkg/kadm": {
		[]string{"client", "console", "cmd/weir/short", "registry/store", "rest/cluster", "rest/consumer", "rest/v2", "rest/v3"},
		"only the commands, the console, the schema registry and the REST proxy are Kafka clients",
	},
	"github.com/twmb/franz-go/pkg/kerr": {
		[]string{"tools", "client", "console", "cmd/weir/short", "registry/store", "rest/v3", "rest/cluster", "rest/consumer", "rest/v2"},
		"only the commands, the console, the schema registry and the REST proxy are Kafka clients",
	},
	"github.com/twmb/franz-go/pkg/kgo": {
		[]string{"internal/fetchwake", "internal/fetchwake/fetchwaketest", "client/jsonline", "moving", "tools/stored", "cmd/weir", "tools", "client", "console", "cmd/weir/short", "registry/store", "rest/v3", "rest/cluster", "rest/consumer", "rest/v2", "cmd/weir/schemas"},
		"only the commands, the console, the schema registry and the REST proxy are Kafka clients",
	},
	"github.com/twmb/franz-go/pkg/sasl": {
		[]string{"client", "console"},
		"only Kafka's command-line tools are Kafka clients",
	},
	"github.com/twmb/franz-go/pkg/kversion": {
		[]string{"client", "doctor"},
		"only the doctor compares the APIs of releases, and only the client limits a version",
	},
	"github.com/dlclark/regexp2/v2": {
		[]string{"tools"},
		"elsewhere a pattern that needs backtracking is refused, because it can take exponential time",
	},
	"github.com/tidwall/wal": {
		[]string{"wal", "controller/raft"},
		"only the two packages that store logs should have to work around its weaknesses",
	},
	"github.com/hashicorp/raft": {
		[]string{"controller/raft"},
		"one package contains consensus",
	},
	"github.com/hashicorp/serf": {
		[]string{"membership"},
		"one package finds out which nodes are alive",
	},
	"github.com/hashicorp/memberlist": {
		[]string{"membership"},
		"Serf is built on it, and one package contains both",
	},
	"github.com/hashicorp/go-hclog": {
		[]string{"controller/raft"},
		"only hashicorp's libraries need this logger; Weir logs with slog",
	},
	"github.com/hashicorp/go-metrics": {
		nil,
		"it is imported only to turn off the metrics of hashicorp's libraries",
	},
	"go.opentelemetry.io/proto/otlp": {
		[]string{"broker/otel", "broker/telemetry"},
		"only metrics of clients and spans for a collector are in OTLP",
	},
	"google.golang.org/protobuf": {
		[]string{"broker/otel", "broker/telemetry", "console/registry", "proxy/filter/mask", "registry/protobuf", "registry/serde", "registry/validate"},
		"only OTLP, schemas and records with a schema are in Protobuf",
	},
	"github.com/google/jsonschema-go/jsonschema": {
		[]string{"registry/serde"},
		"one package checks values against a JSON Schema",
	},
	"github.com/klauspost/compress": {
		[]string{"protocol/record", "cmd/weir"},
		"only record batches and the page with the metrics are compressed",
	},
	"github.com/pierrec/lz4/v4": {
		[]string{"protocol/record"},
		"only record batches are compressed",
	},
	"github.com/magiconair/properties": {
		[]string{"config"},
		"one package reads properties files",
	},
	"go.yaml.in/yaml/v3": {
		[]string{"proxy/file", "container"},
		"the proxy has a YAML file, and the container image reads that of Redpanda",
	},
	"github.com/xdg-go/scram": {
		[]string{"security", "security/sasl"},
		"the proxy and the broker log clients in through these packages",
	},
	"github.com/oiweiwei/gokrb5.fork/v9": {
		[]string{"security/kerberos"},
		"one package knows Kerberos",
	},
	"github.com/aws/aws-sdk-go-v2": {
		[]string{"broker/tier/s3", "proxy/filter/encrypt", "security/awsiam"},
		"only logins, object stores and KMS need signatures of AWS",
	},
	"github.com/go-ldap/ldap/v3": {
		[]string{"security/ldap"},
		"one package speaks LDAP",
	},
	"github.com/go-jose/go-jose/v4": {
		[]string{"security/oauth", "security/securitytest", "security/tokens"},
		"one package checks signed tokens, and one signs what a client sends to an OAuth server",
	},
	"golang.org/x/text": {
		[]string{"security", "security/ldap", "internal/textfile"},
		"names of principals change case by Unicode's full rules, as in Java, one package compares names " +
			"of users as directories do, and one decodes text",
	},
	"golang.org/x/crypto": {
		[]string{"security/kerberos", "security/keystore"},
		"one package decrypts private keys, and one decodes the messages of Kerberos",
	},
	"github.com/prometheus/client_golang": {
		[]string{"cmd/weir", "proxy"},
		"programs that import the library choose their own metrics",
	},
	"golang.org/x/net": {
		[]string{"cmd/weir/web", "proxy"},
		"only the proxy connects through SOCKS5, and the HTTP listener bounds its connections",
	},
	"github.com/spf13/cobra": {
		[]string{"cmd/weir"},
		"only the command has flags",
	},
	"github.com/aws/smithy-go": {
		[]string{"broker/tier/s3"},
		"one package speaks with the object store",
	},
	"golang.org/x/sys": {
		[]string{"wal/vfs", "broker/datadir", "broker/server", "cmd/weir", "tools"},
		"only packages that handle files, sockets and processes make system calls",
	},
	"golang.org/x/term": {
		[]string{"cmd/weir/short"},
		"only the commands for people ask for passwords",
	},
	"github.com/cockroachdb/datadriven": {nil, "only tests need it"},
	"github.com/pmezard/go-difflib":     {nil, "only tests need it"},
	"github.com/twmb/avro":              {nil, "only tests need it"},
}
