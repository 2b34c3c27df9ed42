package container

// image describes an image that Weir's can replace.
type image struct {
	name string
	// signs are variables that files for confluent-local do not have. A trailing _ makes one a prefix.
	signs []string
	// dataDir is where users mount a volume, and configFiles where they mount a properties file. They
	// apply whatever the variables indicate, and the first row that finds one wins.
	dataDir     string
	configFiles []string
	// defaults are configs that apply if the variables indicate this image.
	defaults map[string]string
	// fallbacks are variables that apply only if the broker would not start without them.
	fallbacks []string
}

// assumedImage is the row for variables without a sign. Files for apache/kafka and for cp-kafka with
// KRaft look the same, but they set everything that it has fallbacks for.
const assumedImage = "confluentinc/confluent-local"

// Changing the order of the rows can change the directory of a working setup.
var images = []image{
	{name: "apache/kafka", dataDir: "/var/lib/kafka/data", configFiles: []string{"/mnt/shared/config/server.properties"}},
	{name: "bitnami/kafka", dataDir: "/bitnami/kafka/data", configFiles: []string{"/bitnami/kafka/config/server.properties"},
		signs:    []string{"KAFKA_CFG_", "ALLOW_PLAINTEXT_LISTENER", "KAFKA_ENABLE_KRAFT", "KAFKA_KRAFT_", "BITNAMI_"},
		defaults: map[string]string{"sasl.enabled.mechanisms": bitnamiMechanisms}},
	{name: assumedImage, dataDir: "/tmp/kraft-combined-logs",
		defaults: map[string]string{"group.initial.rebalance.delay.ms": "0"},
		// Weir starts without its ids, voters, directory and replication factors.
		fallbacks: []string{
			"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
			"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:29092,PLAINTEXT_HOST://localhost:9092",
			"KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
			"KAFKA_PROCESS_ROLES=broker,controller",
			"KAFKA_LISTENERS=PLAINTEXT://localhost:29092,CONTROLLER://localhost:29093,PLAINTEXT_HOST://0.0.0.0:9092",
		}},
	{name: "strimzi/kafka", dataDir: "/tmp/kafka-logs", signs: []string{"STRIMZI_"}},
	{name: "wurstmeister/kafka", dataDir: "/kafka/data", configFiles: []string{"/opt/kafka/config/server.properties"},
		signs: []string{"KAFKA_ADVERTISED_HOST_NAME", "KAFKA_ADVERTISED_PORT", "KAFKA_CREATE_TOPICS", "HOSTNAME_COMMAND"}},
	{name: "confluentinc/cp-kafka", dataDir: "/var/lib/kafka/data",
		configFiles: []string{"/etc/kafka/server.properties", "/etc/kafka/kafka.properties"},
		signs:       []string{"KAFKA_ZOOKEEPER_CONNECT"}},
	{name: "debezium/kafka", dataDir: "/kafka/data", configFiles: []string{"/kafka/config/server.properties"},
		signs: []string{"ZOOKEEPER_CONNECT", "NODE_ROLE", "NODE_ID", "BROKER_ID", "ADVERTISED_", "LISTENERS",
			"LISTENER_SECURITY_PROTOCOL_MAP", "PROCESS_ROLES", "CREATE_TOPICS"}},
	{name: "redpandadata/redpanda", dataDir: redpandaVolume, signs: []string{redpandaSets, redpandaConfig}},
}

// Launcher is a group of programs that start a broker, and wait for a line on its standard output.
type Launcher struct {
	Name string
	Line string // {id} stands for the node id
	when moment
}

// Launchers are in the order in which their lines are printed.
var Launchers = []Launcher{
	{"scripts for KRaft", "[BrokerServer id={id}] Transition from STARTING to STARTED (kafka.server.BrokerServer)", brokerReady},
	{"Testcontainers with KRaft for Java, Go and .NET; Quarkus; Strimzi",
		"[BrokerLifecycleManager id={id}] The broker has been unfenced. Transitioning from RECOVERY to RUNNING.", brokerReady},
	{"Testcontainers with ZooKeeper for Java, Python and .NET", "[KafkaServer id={id}] started (kafka.server.KafkaServer)", brokerReady},
	{"Testcontainers' Redpanda for Python and .NET; Quarkus", "Started Kafka API server", brokerReady},
	{"Testcontainers' Redpanda for Java, Go and Node.js", "Successfully started Redpanda!", brokerReady},
	{"Testcontainers with KRaft for Python and Rust; kafka-python", "[KafkaRaftServer nodeId={id}] Kafka Server started", nodeReady},
	{"Testcontainers with ZooKeeper for Rust, before it sets the advertised port", "Creating new log file", embeddedReady},
	{"Testcontainers with ZooKeeper for Rust, afterwards", "Checking need to trigger auto leader balancing", embeddedSettled},
	{"Confluent's schema registry and REST proxy", "Server started, listening for requests...", serviceReady},
}
