package zookeeper

import (
	"strings"
	"testing"

	compat "weir/compat-tests"
)

func TestCluster(t *testing.T) {
	address := compat.FreeAddress(t)
	connect := compat.FreeAddress(t) + "," + address + "/a/b" // the first server is down
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	var brokers []*process
	for _, dir := range dirs {
		brokers = append(brokers, startBroker(t, connect, dir))
	}
	other := startBroker(t, address, t.TempDir())
	zk := startZooKeeper(t, address)
	succeeds(t, "Created", weir(t, "kafka-topics --zookeeper %s --create --topic t --replication-factor 3", connect))
	succeeds(t, "Completed", weir(t, "kafka-configs --zookeeper %s --alter --entity-type users --entity-name u "+
		"--add-config SCRAM-SHA-256=[password=p],SCRAM-SHA-512=[password=p]", connect))
	other.prints(t, "bootstraps one") // another chroot is another cluster

	zk.kill(t)
	produce := weir(t, "produce t -b %s", brokers[0].address)
	produce.Stdin = strings.NewReader("without-zookeeper")
	succeeds(t, "1 record", produce)

	// All containers are recreated with new addresses, and only the brokers have volumes.
	for _, b := range brokers {
		b.kill(t)
	}
	for _, dir := range dirs {
		startBroker(t, connect, dir)
	}
	startZooKeeper(t, address)
	succeeds(t, "without-zookeeper", weir(t, "kafka-console-consumer --zookeeper %s --topic t --partition 0 --offset 0 "+
		"--max-messages 1 --timeout-ms 60000", connect))
	succeeds(t, other.address, weir(t, "kafka-broker-api-versions --zookeeper %s", address)) // it has registered again
}

func TestSeparateData(t *testing.T) {
	address := compat.FreeAddress(t)
	const impatient = "KAFKA_ZOOKEEPER_CONNECTION_TIMEOUT_MS=100"
	first := startBroker(t, address, t.TempDir(), impatient).prints(t, "ready:")
	second := startBroker(t, address, t.TempDir(), impatient, "KAFKA_BROKER_ID=2").prints(t, "ready:")
	startZooKeeper(t, address)
	first.prints(t, "but not its cluster, with broker 2 at "+second.address)
	second.prints(t, "but not its cluster, with broker 1 at "+first.address)
	if out, err := weir(t, "doctor %s", first.address).CombinedOutput(); err == nil || !strings.Contains(string(out), "never merges") {
		t.Errorf("weir doctor: %v\n%s", err, out)
	}

	// cluster.join takes precedence over ZooKeeper.
	for _, b := range []*process{first, second} {
		startBroker(t, address, t.TempDir(), "WEIR_CLUSTER_JOIN="+b.address).prints(t, "by="+b.address)
	}
}

func TestRejection(t *testing.T) {
	address := compat.FreeAddress(t)
	users := write(t, `Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_kafka="secret"; };`)
	startZooKeeper(t, address, "-Dzookeeper.sessionRequireClientSASLAuth=true", "-Djava.security.auth.login.config="+users,
		"-Dzookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
	startBroker(t, address, t.TempDir()).prints(t, "requires SASL").prints(t, "ready:")
}

func TestACL(t *testing.T) {
	address := compat.FreeAddress(t)
	startZooKeeper(t, address)
	with := func(password string) *process {
		return startBroker(t, address, t.TempDir(), "KAFKA_ZOOKEEPER_SET_ACL=true", "KAFKA_OPTS=-Djava.security.auth.login.config="+
			write(t, `Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="kafka" password="`+password+`"; };`))
	}
	first := with("secret").prints(t, "ready:")
	with("secret").prints(t, "joined a cluster")
	with("wrong").prints(t, "not authenticated").prints(t, "ready:")
	startBroker(t, address, t.TempDir()).prints(t, "not authenticated").prints(t, "ready:")
	succeeds(t, first.address, weir(t, "kafka-broker-api-versions --zookeeper %s", address))
	shows(t, address, "ls /", "[weir, zookeeper]") // no /brokers, which would be open to all
}
