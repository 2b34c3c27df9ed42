package lint

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// rule lists the packages that may be imported, or in mayUse the packages that may import a
// library. ban is the reason for the limit.
type rule struct {
	may []string
	ban string
}

// oneFilter is the ban for each filter of the proxy.
const oneFilter = "a filter must not depend on other filters or on the proxy"

// mayImport says which packages of this module a package may import. A package that is not listed
// fails the test: add it here and to docs/ARCHITECTURE.md. Test files may import any package.
var mayImport = map[string]rule{
	"tools": {
		[]string{"internal/fetchwake", "tools/stored", "client", "tools/flags", "container", "broker/datadir", "config", "controller", "protocol", "protocol/record", "wal", "internal/lazyregexp"},
		"Kafka's tools are clients of any cluster, or look at the files of a broker that does not run; they start none in the same process",
	},
	"client": {
		[]string{"config", "protocol", "security", "security/connect", "internal/lazyregexp"},
		"it only connects; the tools know what to ask",
	},
	"tools/stored": {
		[]string{"protocol"},
		"it decodes bytes, for the tools and for the console",
	},
	"client/jsonline": {
		[]string{"internal/recordjson"},
		"commands and pages share the format, which does not depend on a connection",
	},
	"moving": {
		[]string{"client", "config", "protocol", "proxy", "proxy/file"},
		"it is a client of both clusters; the proxy only holds and moves connections",
	},
	"tools/flags": {
		nil,
		"it reads command lines, and does not depend on what they do",
	},
	"cmd/weir": {
		[]string{"cmd/weir/internal/dircheck", "moving", "internal/httpmemory", "cmd/weir/certificate", "tools", "container", "cmd/weir/short", "broker", "broker/otel", "proxy", "proxy/file", "proxy/recording", "proxy/replay", "config", "protocol", "security/jaas", "doctor", "cmd/weir/web", "console", "client", "registry", "security", "rest/consumer", "rest/v2", "rest/v3", "rest/schemas", "registry/confluent", "cmd/weir/realm", "cmd/weir/schemas", "security/acl", "cmd/weir/clusteracl", "cmd/weir/ephemeral"},
		"the command only uses what any program that imports the library can use",
	},
	"cmd/weir/certificate": {
		[]string{"internal/lazyregexp"},
		"it writes files that any broker or client reads",
	},
	"cmd/weir/short": {
		[]string{"internal/fetchwake", "client/jsonline", "client", "doctor", "config", "internal/textfile", "registry/remote", "registry/serde", "rest/schemas"},
		"these commands are clients of any cluster, and know nothing of Kafka's command lines",
	},
	"cmd/weir/clusteracl": {
		[]string{"client", "protocol", "security/acl"},
		"it is a client of any cluster, and does not depend on the server whose users it checks",
	},
	"cmd/weir/ephemeral": {
		[]string{"wal/vfs"},
		"it ties any process to the test that has started it, and only needs locks on files",
	},
	"cmd/weir/web": {
		[]string{"internal/httpmemory"},
		"it serves the pages of a broker or a proxy, and does not depend on what they show",
	},
	"registry/confluent": {
		[]string{"config"},
		"it reads settings, and does not depend on the programs that have them",
	},
	"cmd/weir/realm": {
		[]string{"config", "security/jaas"},
		"it checks passwords, and does not depend on who asks for them",
	},
	"cmd/weir/schemas": {
		[]string{"registry/confluent", "cmd/weir/web", "registry", "registry/avro", "registry/jsonschema", "registry/protobuf", "registry/schema", "registry/state", "registry/store", "security"},
		"it is a client of any cluster, and needs no broker in the same process",
	},
	"container": {
		[]string{"registry/confluent", "config"},
		"it only adds settings and lines of output, and starts no broker",
	},
	"console": {
		[]string{"tools/stored", "client/jsonline", "broker/metrics", "broker/trace", "client", "console/registry", "config", "internal/httpmemory", "protocol", "protocol/record", "registry/remote", "internal/lazyregexp"},
		"the console is a client of any cluster, and needs no broker in the same process. It explains settings with the texts of package config",
	},
	"console/registry": {
		[]string{"registry/avro", "registry/cache", "registry/protobuf", "registry/remote", "registry/schema", "registry/serde"},
		"it reads data by schemas, and does not depend on where the data comes from",
	},
	"doctor": {
		[]string{"broker/peer", "protocol", "protocol/response", "security", "security/connect"},
		"the doctor is a client of any cluster, and needs no broker in the same process",
	},

	"protocol": {
		nil,
		"the proxy needs the wire format without the rest of Weir",
	},
	"protocol/response": {
		[]string{"protocol"},
		"every client of a broker reads responses with it, so it must not depend on any of them",
	},
	"protocol/record": {
		[]string{"protocol"},
		"the log, the partitions and the proxy share record batches, which must not depend on any of them",
	},
	"config": {
		[]string{"internal/textfile", "internal/weburl", "internal/lazyregexp"},
		"almost every package imports the settings, so they must not import those packages",
	},

	"kafkadata/metadata": {
		[]string{"controller", "protocol", "protocol/record", "wal", "wal/vfs"},
		"it reads files of Kafka, and does not depend on the broker that starts on them",
	},

	"kafkadata/export": {
		[]string{"config", "controller", "kafkadata/metadata", "protocol", "protocol/record", "wal/vfs"},
		"it writes files of Kafka, and does not depend on where the records come from",
	},

	"wal": {
		[]string{"wal/vfs", "protocol/record", "internal/buffer"},
		"the log depends only on record batches; callers pass policies as values",
	},
	"wal/vfs/vfstest": {[]string{"wal/vfs"}, "tests of packages that change files call it, and nothing else does"},
	"wal/vfs": {
		nil,
		"the file system must not depend on the log",
	},

	"kafkadata/directory": {[]string{"config", "protocol", "wal/vfs"}, "it reads the files of Kafka, and knows nothing of a broker"},
	"broker/partition": {
		[]string{"protocol", "protocol/record", "config"},
		"the simulation runs the rules of a partition: the log is an interface, and broker/replica does the I/O",
	},
	"broker/partition/memlog": {
		[]string{"protocol/record"},
		"the log in memory replaces wal and must not need it",
	},
	"broker/metrics": {
		[]string{"controller", "internal/cputime", "protocol"},
		"the parts of a broker count with it, so it must not depend on them",
	},
	"broker/older": {
		[]string{"broker/partition", "protocol", "protocol/record"},
		"it only defines what logs, branches and object stores share",
	},
	"kafkadata/segments": {
		[]string{"broker/older", "broker/partition", "internal/buffer", "protocol", "protocol/messageset", "protocol/record", "wal/vfs"},
		"it reads files of Kafka, and does not depend on the broker that shows them",
	},
	"kafkadata/kafkadatatest": {[]string{"protocol/record"}, "it only unpacks files of Kafka"},
	"broker/older/oldertest": {
		[]string{"broker/older", "broker/partition", "protocol/record"},
		"tests of several packages need an older part in memory",
	},
	"broker/replica": {
		[]string{"broker/metrics", "broker/older", "broker/partition", "wal", "wal/vfs", "protocol", "protocol/messageset", "protocol/record", "config", "controller", "internal/steady"},
		"it carries out the effects of partitions, without connections, handlers or Raft",
	},
	"broker/fetch": {
		[]string{"protocol"},
		"fetch sessions do not depend on connections or logs",
	},
	"broker/share": {
		[]string{"protocol", "protocol/record", "broker/partition", "broker/share/inflight", "coordinator/share", "internal/buffer", "internal/steady", "wal/vfs"},
		"the delivery to share groups does not depend on connections or messages; logs and the share coordinator are interfaces",
	},
	"broker/share/inflight": {[]string{"protocol"}, "who gets which record is decided in virtual time"},
	"broker/tier": {
		[]string{"broker/metrics", "broker/older", "broker/partition", "broker/replica", "broker/tier/object", "config", "controller", "internal/buffer", "internal/httpmemory", "protocol", "protocol/record", "wal"},
		"it uploads the logs of partitions, and knows the bucket only as an interface",
	},
	"broker/tier/folder": {
		[]string{"broker/tier", "protocol", "wal/vfs"},
		"it keeps files, and does not know what is in the objects",
	},
	"broker/tier/object": {
		[]string{"broker/partition", "protocol", "protocol/record"},
		"another cluster reads the same objects, so the format must not depend on a broker",
	},
	"broker/tier/s3": {
		[]string{"broker/tier", "config"},
		"it speaks the protocol of the store, and does not know what is in the objects",
	},
	"broker/peer": {
		[]string{"protocol", "protocol/response"},
		"it only carries requests; callers know their meaning and the broker's address",
	},
	"broker/telemetry": {
		[]string{"protocol", "protocol/record", "config", "controller"},
		"the metrics of clients do not depend on connections or messages",
	},
	"broker/api": {
		[]string{"protocol", "protocol/messageset", "protocol/release", "protocol/record", "config", "controller", "broker/older", "broker/partition", "broker/fetch", "broker/share", "broker/share/inflight", "broker/telemetry", "coordinator", "coordinator/group", "coordinator/share", "coordinator/txn", "internal/steady", "registry/validate", "security/acl"},
		"handlers use types of pure packages; anything that owns a lock, a socket or a file is an interface of broker/api",
	},
	"broker/logging": {
		[]string{"broker/api"},
		"loggers do not depend on the packages that log",
	},
	"broker/login": {
		[]string{"config", "controller", "protocol", "security", "security/acl", "security/connect", "security/jaas", "security/kerberos", "security/oauth", "security/sasl", "security/tokens"},
		"it authenticates clients, and handles no connections and no requests other than logins",
	},
	"broker/otel": {
		[]string{"internal/weburl", "protocol", "protocol/record"},
		"it sends what others measure",
	},
	"broker/trace": {
		nil,
		"it shows messages, and does not depend on who sends or answers them",
	},
	"broker/server": {
		[]string{"broker/api", "broker/logging", "broker/login", "broker/metrics", "broker/otel", "broker/trace", "security/acl", "security/sasl", "protocol", "protocol/record", "config", "controller", "internal/buffer", "internal/socket", "internal/steady", "wal/vfs"},
		"the network server passes requests to handlers, and does not depend on logs, topics or the cluster; of a log it only reads the open files that a response refers to",
	},
	"broker/calls": {
		[]string{"config", "membership/stream", "protocol"},
		"calls only carry requests and responses; the packages that register handlers know their meaning",
	},
	"broker/forward": {
		[]string{"broker/calls", "controller", "controller/raft", "membership/stream", "protocol"},
		"it only carries requests to the active controller, and does not handle them",
	},
	"broker/liveness": {
		[]string{"broker/calls", "config", "controller/raft", "internal/socket", "membership", "membership/stream", "protocol", "security/connect"},
		"it detects which nodes run, and does not depend on what they do",
	},
	"broker/quorum": {
		[]string{"broker/calls", "broker/logging", "config", "controller", "controller/raft", "membership/stream", "protocol"},
		"it chooses the voters, and does not depend on partitions, clients or log directories",
	},
	"broker/bootstrap": {
		[]string{"broker/calls", "broker/quorum", "config", "controller/raft", "membership/stream", "protocol"},
		"a node finds its cluster before it opens a log or serves clients",
	},
	"broker/fixtures": {
		[]string{"internal/recordjson", "internal/textfile", "protocol/record", "registry/avro", "registry/jsonschema", "registry/protobuf", "registry/schema", "registry/state"},
		"it reads files, and does not depend on the broker that gets their contents",
	},
	"broker/adopt":           {[]string{"broker/datadir", "broker/older", "broker/older/deletions", "broker/partition", "broker/replica", "config", "controller", "coordinator/group", "coordinator/txn", "internal/lazyregexp", "kafkadata/directory", "kafkadata/metadata", "kafkadata/segments", "protocol", "protocol/record", "wal/vfs"}, "it translates the data of Kafka, and starts nothing"},
	"broker/older/deletions": {[]string{"wal/vfs"}, "branches and the data of Kafka remember deletions in the same way"},
	"broker/datadir": {
		[]string{"broker/partition", "broker/replica", "config", "kafkadata/directory", "protocol", "wal", "wal/vfs"},
		"it checks which node owns a directory before the node joins a cluster",
	},
	"cmd/weir/internal/dircheck": {
		[]string{"broker/datadir", "broker/partition", "broker/replica", "controller", "controller/raft", "kafkadata/directory", "protocol", "protocol/record", "wal", "wal/vfs"},
		"it reads the files of a stopped broker, and starts nothing",
	},
	"broker/registration": {
		[]string{"broker/api", "broker/partition", "config", "controller", "controller/raft", "protocol"},
		"it reports to the controller; logs and directories are interfaces",
	},
	"broker/coordinators": {
		[]string{"broker/api", "broker/metrics", "broker/partition", "broker/peer", "broker/replica", "broker/share", "broker/share/inflight", "config", "controller", "coordinator", "coordinator/group", "coordinator/share", "coordinator/txn", "protocol", "protocol/record"},
		"it connects the coordinators to logs and metadata; their rules are in coordinator/group and coordinator/txn",
	},
	"broker/interbroker": {
		[]string{"broker/partition", "broker/peer", "broker/replica", "config", "controller", "protocol", "protocol/response"},
		"it finds brokers in the metadata; callers decide what to request from them",
	},
	"broker/branch": {
		[]string{"broker/older", "broker/older/deletions", "broker/partition", "broker/source", "config", "internal/steady", "protocol", "protocol/record", "wal", "wal/vfs"},
		"it reads another cluster, and knows nothing of the broker that shows the records",
	},
	"broker/follow": {
		[]string{"broker/partition", "broker/peer", "broker/source", "config", "controller", "internal/steady", "protocol", "protocol/record"},
		"it copies what it reads through the requests that clients have, and through the leaders' logs",
	},
	"broker/source": {
		[]string{"broker/partition", "broker/peer", "protocol", "protocol/response", "protocol/messageset"},
		"it is a client of any cluster, and does not depend on what becomes of the records",
	},
	"broker/status": {
		[]string{"broker/peer", "protocol", "protocol/response"},
		"it is a client of any cluster, and needs no broker in the same process",
	},
	"broker": {
		[]string{"broker/telemetry", "broker/older", "broker/tier", "broker/tier/folder", "broker/tier/s3",
			"broker/adopt", "broker/api", "broker/bootstrap", "broker/calls", "broker/coordinators", "broker/datadir", "broker/fetch", "broker/forward", "broker/interbroker",
			"broker/liveness", "broker/logging", "broker/login", "broker/metrics", "broker/otel", "broker/peer", "broker/quorum", "broker/registration", "broker/replica", "broker/server", "broker/status",
			"kafkadata/export", "kafkadata/metadata", "broker/branch", "broker/fixtures", "broker/follow", "broker/older", "broker/partition", "broker/source", "broker/trace", "coordinator/group", "security", "security/connect",
			"config", "controller", "controller/raft", "membership/stream", "protocol", "protocol/release", "registry/lookup", "wal/vfs", "security/acl",
		},
		"it starts and stops the packages below it; the proxy is a separate program",
	},

	"controller": {
		[]string{"protocol", "config", "security/acl"},
		"its decisions depend only on arguments; consensus, logs and sockets belong to its callers",
	},
	"controller/raft": {
		[]string{"controller", "protocol", "internal/steady", "wal/vfs"},
		"consensus replicates records, and does not depend on partitions, connections or membership",
	},

	"coordinator":                {[]string{"internal/steady"}, "its log is an interface, and it does not depend on groups or transactions"},
	"coordinator/machinetest":    {[]string{"coordinator"}, "it runs any state machine, for tests only"},
	"coordinator/group":          {[]string{"coordinator", "coordinator/wire", "coordinator/group/assignor", "protocol"}, "the rules of groups run in virtual time; the log, the clock and the metadata are arguments"},
	"coordinator/group/assignor": {nil, "an assignment depends only on members, topics and the previous assignment"},
	"coordinator/wire":           {[]string{"protocol"}, "it encodes primitive types, and does not depend on the records made of them"},
	"coordinator/share":          {[]string{"coordinator", "coordinator/wire", "protocol"}, "the state of share partitions depends on requests, the log and the time only"},
	"coordinator/txn":            {[]string{"coordinator", "coordinator/wire", "protocol"}, "the rules of transactions run in virtual time; the log, the clock and the metadata are arguments"},
	"protocol/release":           {nil, "it has recorded answers of Kafka, and depends on nothing"},
	"protocol/messageset":        {[]string{"protocol", "protocol/record"}, "it converts bytes; the broker decides which client needs that"},
	"membership":                 {nil, "it reports which nodes are alive; the controller decides what follows"},
	"membership/stream":          {nil, "it opens streams between nodes, and does not depend on what they carry"},
	"registry/avro":              {[]string{"registry/schema"}, "a format depends only on the text of schemas"},
	"registry/jsonschema":        {[]string{"registry/schema"}, "a format depends only on the text of schemas"},
	"registry":                   {[]string{"internal/httpmemory", "internal/textfile", "registry/schema", "registry/state", "security/acl"}, "it answers HTTP requests; the store and the users are interfaces"},
	"registry/state":             {[]string{"registry/schema"}, "it knows formats only through an interface"},
	"registry/store":             {[]string{"internal/fetchwake", "protocol/record", "registry", "registry/schema", "registry/state"}, "it is a client of any cluster, and needs no broker in the same process"},
	"registry/remote":            {[]string{"registry/schema"}, "the console, the REST proxy and the check of records share it"},
	"registry/cache":             {nil, "every client of a registry keeps schemas with it, whatever it makes of them"},
	"registry/lookup":            {[]string{"registry/cache", "registry/remote", "registry/schema", "registry/validate"}, "brokers and proxies ask any schema registry with it"},
	"registry/validate":          {[]string{"protocol/record", "registry/protobuf", "registry/schema"}, "the broker and the proxy share the check; what the registry knows is an argument"},
	"registry/protobuf":          {[]string{"registry/schema"}, "a format depends only on the text of schemas"},
	"registry/serde":             {[]string{"registry/avro", "registry/jsonschema", "registry/protobuf", "registry/schema"}, "it converts data by schemas, and does not depend on where either comes from"},
	"registry/schema":            {nil, "formats and the registry share it, so it must not depend on any of them"},
	"rest/cluster":               {[]string{"internal/httpmemory"}, "all versions of the REST proxy share it, so it must not depend on any of them"},
	"rest/consumer":              {[]string{"internal/fetchwake", "internal/httpmemory", "protocol/record"}, "it is a client of any cluster, and does not depend on how its callers speak HTTP"},
	"rest/schemas":               {[]string{"registry/cache", "registry/remote", "registry/schema", "registry/serde"}, "it is a client of any schema registry"},
	"rest/v2":                    {[]string{"internal/httpmemory", "internal/textfile", "registry/schema", "registry/serde", "rest/cluster", "rest/consumer", "rest/schemas"}, "it is a client of any cluster, and needs no broker in the same process"},
	"rest/v3":                    {[]string{"internal/httpmemory", "internal/textfile", "registry/schema", "rest/cluster", "rest/schemas"}, "it is a client of any cluster, and needs no broker in the same process"},
	"security":                   {[]string{"security/keystore", "security/sasl", "internal/lazyregexp"}, "the proxy shares it, so it must not depend on a broker, settings or sockets"},
	"security/acl":               {[]string{"internal/lazyregexp"}, "authorization depends only on the ACLs, not on requests, metadata or a clock"},
	"security/connect":           {[]string{"protocol", "protocol/response", "security", "security/awsiam", "security/jaas", "security/kerberos", "security/sasl", "security/tokens"}, "every client of a broker logs in through it, so it must not depend on any of them"},
	"security/ldap":              {[]string{"internal/lazyregexp"}, "it checks passwords, and does not depend on who asks for them"},
	"security/kerberos":          {[]string{"security", "security/jaas", "security/sasl"}, "it makes and checks the messages of a login; connections belong to its callers"},
	"security/awsiam":            {[]string{"security", "security/jaas"}, "it signs messages; connections belong to its callers"},
	"security/jaas":              {[]string{"internal/lazyregexp", "internal/textfile"}, "it parses text; other packages decide what a user may do"},
	"security/sasl":              {[]string{"internal/lazyregexp"}, "an exchange is a state machine; credentials and the time are arguments"},
	"security/oauth":             {[]string{"internal/weburl", "security/sasl", "internal/lazyregexp"}, "it checks tokens, and does not depend on connections or a broker"},
	"security/tokens":            {[]string{"internal/lazyregexp", "internal/weburl", "security", "security/jaas", "security/keystore"}, "it only gets tokens; callers log in with them"},
	"security/keystore":          {[]string{"internal/textfile"}, "it decodes bytes; callers know the file and the purpose of its keys"},
	"proxy":                      {[]string{"proxy/apis", "proxy/filter", "proxy/ports", "proxy/recording", "protocol", "protocol/response", "security", "security/connect", "security/sasl", "internal/buffer", "internal/socket"}, "the proxy works with any Kafka cluster, without storage or a broker of its own"},
	"proxy/file":                 {[]string{"proxy", "proxy/filter", "proxy/filter/access", "proxy/filter/audit", "proxy/filter/chaos", "proxy/filter/emulate", "proxy/filter/encrypt", "proxy/filter/mask", "proxy/filter/policy", "proxy/filter/ratelimit", "proxy/filter/readonly", "proxy/filter/schemas", "proxy/filter/shadow", "proxy/filter/tenant", "security", "security/connect", "security/jaas", "security/kerberos", "security/ldap", "security/oauth", "security/sasl", "config", "internal/textfile", "wal/vfs"}, "it is the only package that knows all filters, so that the proxy need not"},
	"proxy/apis":                 {nil, "it is a table, which every part of the proxy can read"},
	"proxy/ports":                {nil, "it decides, and proxy opens the ports"},
	"proxy/recording":            {[]string{"internal/buffer", "proxy/apis"}, "it stores frames without decoding them; proxy/replay decodes them"},
	"proxy/replay":               {[]string{"proxy/recording", "protocol", "protocol/response", "protocol/record"}, "it is a client of any cluster, and needs no running proxy"},
	"proxy/filter/access":        {[]string{"protocol", "proxy/filter"}, oneFilter},
	"proxy/filter/audit":         {[]string{"protocol", "proxy/filter"}, oneFilter},
	"proxy/filter/chaos":         {[]string{"protocol", "proxy/filter"}, oneFilter},
	"proxy/filter/mask":          {[]string{"internal/weburl", "protocol", "protocol/record", "proxy/filter", "registry/avro", "registry/cache", "registry/lookup", "registry/schema", "registry/serde"}, oneFilter},
	"proxy/filter/policy":        {[]string{"protocol", "protocol/record", "proxy/filter"}, oneFilter},
	"proxy/filter/ratelimit":     {[]string{"proxy/filter"}, oneFilter},
	"proxy/filter/tenant":        {[]string{"protocol", "proxy/filter", "internal/lazyregexp"}, oneFilter},
	"proxy/filter/schemas":       {[]string{"internal/weburl", "protocol", "protocol/messageset", "protocol/record", "proxy/filter", "registry/lookup", "registry/validate"}, oneFilter},
	"proxy/filter/emulate":       {[]string{"protocol", "protocol/release", "proxy/filter"}, oneFilter},
	"proxy/filter/encrypt":       {[]string{"internal/lazyregexp", "internal/textfile", "internal/weburl", "protocol", "protocol/messageset", "protocol/record", "proxy/filter", "security/keystore"}, oneFilter},
	"proxy/filter/readonly":      {[]string{"protocol", "proxy/apis", "proxy/filter"}, oneFilter},
	"proxy/filter/shadow":        {[]string{"internal/buffer", "protocol", "protocol/response", "protocol/messageset", "protocol/record", "proxy/filter"}, oneFilter},
	"security/securitytest":      {nil, "it only makes certificates for tests"},
	"proxy/filter":               {[]string{"internal/buffer", "protocol"}, "filters see messages, not sockets or frames"},

	"internal/buffer":                  {nil, "it keeps buffers, and does not depend on their contents"},
	"internal/httpmemory":              {nil, "it counts memory, and does not depend on what requests do with it"},
	"internal/cputime":                 {nil, "it asks the system for a number"},
	"internal/lazyregexp":              {nil, "it compiles expressions, and does not depend on what they match"},
	"internal/recordjson":              {nil, "it reads single records, and does not depend on where they go"},
	"internal/textfile":                {nil, "it decodes text, and does not depend on its meaning"},
	"internal/socket":                  {nil, "it moves bytes, and does not depend on their meaning"},
	"internal/steady":                  {nil, "it computes with times only"},
	"internal/fetchwake":               {nil, "it works around a bug of franz-go, for any consumer"},
	"internal/fetchwake/fetchwaketest": {[]string{"internal/testwait"}, "it reproduces that bug for tests"},
	"internal/testenv":                 {nil, "it hides the environment of the machine from tests"},
	"internal/testheap":                {nil, "it measures memory for tests"},
	"internal/testdamage":              {nil, "it corrupts the files of tests"},
	"internal/testwait":                {nil, "it gives the waits of tests a deadline"},
	"internal/testport":                {nil, "it finds ports for tests"},
	"internal/weburl":                  {nil, "it parses addresses, and does not depend on what they serve"},
	"internal/lint":                    {nil, "it reads the source of the other packages, and need not import them"},
	"sim":                              {[]string{"broker/partition", "broker/partition/memlog", "controller", "coordinator", "coordinator/group", "coordinator/txn", "protocol", "protocol/record", "config"}, "only pure packages can run in a simulation"},

	"broker/brokertest": {[]string{"broker", "config"}, "tests use only what a program that imports the library can use"},
	"internal/promise":  {nil, "it compares lines of text, and does not depend on what they describe"},
	"internal/dist":     {nil, "it builds the binary by running the go command, and need not import it"},

	"bench": {nil, "benchmarks use only what a program that imports the library can use"},
}

// importProblems checks all imports against mayImport and mayUse.
func importProblems(t *tree) []string {
	var out []string
	unlisted := map[string]bool{}
	for _, f := range t.files {
		if !f.module {
			continue
		}
		from := f.dir()
		r, ok := mayImport[from]
		if !ok && !unlisted[from] {
			unlisted[from] = true
			out = append(out, fmt.Sprintf("package %s is not in mayImport: add what it may import, and the reason for the limit", from))
		}
		if !ok || f.test() {
			continue
		}
		for p := range f.imports() {
			out = append(out, importProblem(f.path, from, p, r)...)
		}
	}
	return out
}

// importProblem checks the import of p by package from.
func importProblem(where, from, p string, r rule) []string {
	if ours, ok := strings.CutPrefix(p, "weir/"); ok {
		if !slices.Contains(r.may, ours) {
			return []string{fmt.Sprintf("%s: %s must not import %s: %s", where, from, ours, r.ban)}
		}
		return nil
	}
	if first, _, _ := strings.Cut(p, "/"); !strings.Contains(first, ".") {
		return nil // the standard library
	}
	lib, use, ok := library(p)
	switch {
	case !ok:
		return []string{fmt.Sprintf("%s: library %s is not in mayUse: add the packages that may import it, and the reason", where, p)}
	case !slices.Contains(use.may, from):
		return []string{fmt.Sprintf("%s: %s must not import %s: %s", where, from, lib, use.ban)}
	}
	return nil
}

// library returns the entry of mayUse for an import path. A module can be inside the path of
// another: the longest entry counts.
func library(p string) (lib string, use rule, ok bool) {
	for l, u := range mayUse {
		if (p == l || strings.HasPrefix(p, l+"/")) && len(l) > len(lib) {
			lib, use, ok = l, u, true
		}
	}
	return lib, use, ok
}

func TestImports(t *testing.T) {
	report(t, importProblems(repository(t)))
	for name, rules := range map[string]map[string]rule{"mayImport": mayImport, "mayUse": mayUse} {
		for k, r := range rules {
			if r.ban == "" {
				t.Errorf("%s[%q] has no reason for its limit", name, k)
			}
		}
	}
}

// Every package may use those in internal, so they must not depend on the rest.
func TestInternalIsAtTheBottom(t *testing.T) {
	for from, r := range mayImport {
		for _, to := range r.may {
			if strings.HasPrefix(from, "internal/") && !strings.HasPrefix(to, "internal/") {
				t.Errorf("%s must not be allowed to import %s: move it to the top level", from, to)
			}
		}
	}
}

func TestImportsCanFail(t *testing.T) {
	wantProblem(t, importProblems(tiny(t,
		"wal/a.go", "package wal\nimport _ \"weir/broker/api\"\n",
		"wal/a_test.go", "package wal\nimport _ \"weir/broker/partition\"\n",
		"protocol/a.go", "package protocol\nimport _ \"github.com/hashicorp/raft\"\n",
		"config/a.go", "package config\nimport _ \"example.com/new/thing\"\n",
		"broker/a.go", "package broker\nimport (\n_ \"weir/broker/api\"\n_ \"github.com/twmb/franz-go/pkg/kmsg\"\n_ \"net\"\n)\n",
		"surprise/a.go", "package surprise\n",
		"compat-tests/go.mod", "module compat\n",
		"compat-tests/a.go", "package compat\nimport _ \"example.com/any\"\n",
	)),
		"library example.com/new/thing is not in mayUse",
		"package surprise is not in mayImport",
		"protocol must not import github.com/hashicorp/raft: one package contains consensus",
		"wal must not import broker/api: the log depends only on record batches",
	)
}
