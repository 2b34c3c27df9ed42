package old

import (
	"github.com/IBM/sarama"

	"weir/compat-tests/internal/packages"
)

// The libraries for Node.js and Python. Python's need the others for snappy and lz4, and pykafka imports
// pkg_resources, which later releases of setuptools lack.
var (
	nodePackages   = []string{"kafka-node@5.0.0", "no-kafka@3.4.3"}
	pythonPackages = []string{packages.KafkaPython2, "pykafka==2.8.0", "python-snappy==0.7.3", "lz4",
		"xxhash", "setuptools==80.9.0"}
)

// client is a client under test.
type client struct {
	name   string
	codecs []string // all that the client supports
	limits limits
	library
}

// library writes and reads one partition.
type library interface {
	write(addr, topic string, sets []set) error
	// read reads the next records of a group, and commits their offsets.
	read(addr, topic, group string, count int) ([]record, error)
}

// limits are the parts of a record that a client cannot handle.
type limits int

const (
	writesNoTime   limits = 1 << iota // its records have no timestamps
	writesOwnTime                     // the program cannot choose the timestamps
	readsNoTime                       // the program does not see timestamps
	writesNoNull                      // the program cannot write null
	hasNoGroups                       // the client cannot commit offsets
	readsWholeSets                    // a new process reads a compressed set from its start

	hasNoTime = writesNoTime | readsNoTime
)

var (
	allCodecs  = []string{"none", "gzip", "snappy", "lz4"}
	withoutLZ4 = allCodecs[:3]
)

// clients are in the order in which they write.
var clients = []client{
	{"Java 0.8.2.2", allCodecs, hasNoTime, java("0.8.2.2")},
	{"Java 0.9.0.1", allCodecs, hasNoTime, java("0.9.0.1")},
	{"Java 0.10.2.2", allCodecs, 0, java("0.10.2.2")},
	{"Java 0.11.0.3", allCodecs, 0, java("0.11.0.3")},
	{"Java 1.1.1", allCodecs, 0, java("1.1.1")},
	{"Java 2.0.1", allCodecs, 0, java("2.0.1")},
	{"kafka-node 5.0", withoutLZ4, writesOwnTime, node("with_kafka_node.js")},
	{"no-kafka 3.4", withoutLZ4, hasNoTime | readsWholeSets, node("with_no_kafka.js")},
	{"kafka-python as 0.8.0", withoutLZ4, hasNoTime | writesNoNull | hasNoGroups, python("with_kafka_python.py", "0.8.0")},
	{"kafka-python as 0.8.1", withoutLZ4, hasNoTime, python("with_kafka_python.py", "0.8.1")},
	{"kafka-python as 0.8.2", allCodecs, hasNoTime, python("with_kafka_python.py", "0.8.2")},
	{"kafka-python as 0.9", allCodecs, hasNoTime, python("with_kafka_python.py", "0.9")},
	{"kafka-python as 0.10", allCodecs, 0, python("with_kafka_python.py", "0.10")},
	{"pykafka 2.8", withoutLZ4, 0, python("with_pykafka.py")},
	{"kcat as 0.9", allCodecs, hasNoTime | writesNoNull, kcat{"0.9.0.1"}},
	{"sarama 1.9", withoutLZ4, hasNoTime, oldSarama{}},
	{"sarama as 0.8.2", withoutLZ4, hasNoTime, newSarama{sarama.V0_8_2_0}},
	{"sarama as 0.9", withoutLZ4, hasNoTime, newSarama{sarama.V0_9_0_0}},
	{"sarama as 0.10", allCodecs, 0, newSarama{sarama.V0_10_0_0}},
	{"sarama as 0.11", allCodecs, 0, newSarama{sarama.V0_11_0_0}},
	{"sarama as 1.1", allCodecs, 0, newSarama{sarama.V1_1_0_0}},
	{"sarama as 2.0", allCodecs, 0, newSarama{sarama.V2_0_0_0}},
}
