package zookeeper

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	compat "weir/compat-tests"
)

// shell runs a command of ZooKeeper's own client.
func shell(t *testing.T, address, command string) *exec.Cmd {
	return exec.CommandContext(t.Context(), "java", append([]string{"-XX:TieredStopAtLevel=1", "-cp", jar + ":/usr/share/java/commons-cli.jar",
		"org.apache.zookeeper.ZooKeeperMain", "-server", address}, strings.Fields(command)...)...)
}

func shows(t *testing.T, address, command, want string) {
	t.Helper()
	await(t, want, func() ([]byte, error) { return shell(t, address, command).CombinedOutput() })
}

func TestBrokerIDs(t *testing.T) {
	address, dir := compat.FreeAddress(t), t.TempDir()
	zk := startZooKeeper(t, address)
	const longSession = "KAFKA_ZOOKEEPER_SESSION_TIMEOUT_MS=3600000"
	b := startBroker(t, address, dir, longSession).prints(t, "ready:")
	shows(t, address, "get /brokers/ids/1", `"endpoints":["PLAINTEXT://`+b.address+`"]`)

	b.kill(t)
	b = startBroker(t, address, dir, longSession)
	shows(t, address, "get /brokers/ids/1", b.address)

	zk.kill(t)
	startZooKeeper(t, address)
	shows(t, address, "get /brokers/ids/1", b.address)
	check(t, b.cmd.Process.Signal(os.Interrupt))
	shows(t, address, "ls /brokers/ids", "\n[]")

	for _, znode := range []string{"/kafka", "/kafka/controller_epoch", "/locked", "/locked/brokers x world:anyone:r"} {
		shows(t, address, "create "+znode, "Created")
	}
	startBroker(t, address+"/kafka", t.TempDir()).prints(t, "ready:")
	startBroker(t, address+"/locked", t.TempDir()).prints(t, "ready:").prints(t, "cannot list this broker")
	shows(t, address, "ls /kafka", "[controller_epoch, weir]")
}

func TestUsersBeforeTheBroker(t *testing.T) {
	address, dir := compat.FreeAddress(t), t.TempDir()
	startZooKeeper(t, address)
	login := "KAFKA_OPTS=-Djava.security.auth.login.config=" +
		write(t, `Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="kafka" password="secret"; };`)
	add := func(user string, environ ...string) {
		t.Helper()
		cmd := weir(t, "kafka-configs --zookeeper %s --alter --entity-type users --entity-name %s "+
			"--add-config SCRAM-SHA-256=[password=p],SCRAM-SHA-512=[iterations=8192,password=p]", address, user)
		cmd.Env = append(os.Environ(), environ...)
		succeeds(t, "No broker is running", cmd)
	}
	add("protected", login)
	shows(t, address, "get /weir/brokers/user-0000000000", "Insufficient permission")
	add("deleted")

	b := startBroker(t, address, dir, login).prints(t, "ready:")
	describe := func() *exec.Cmd {
		return weir(t, "kafka-configs --bootstrap-server %s --describe --entity-type users", b.address)
	}
	succeeds(t, "'protected' are SCRAM-SHA-256=iterations=4096, SCRAM-SHA-512=iterations=8192", describe())
	succeeds(t, "Completed", weir(t, "kafka-configs --zookeeper %s --alter --user deleted --delete-config SCRAM-SHA-256,SCRAM-SHA-512", address))
	check(t, b.cmd.Process.Signal(os.Interrupt))
	check(t, b.cmd.Wait())

	add("later")
	b = startBroker(t, address, dir).prints(t, "user=later").
		prints(t, `logger=weir.audit listener=zookeeper operation=AlterUserScramCredentials resource=User:later`)
	if out, err := describe().CombinedOutput(); err != nil || !strings.Contains(string(out), "'later'") || strings.Contains(string(out), "'deleted'") {
		t.Errorf("after a restart: %v\n%s", err, out)
	}
}

// The znodes have the format of Kafka 3.9's kafka-configs --zookeeper.
func TestUsersOfKafkasTool(t *testing.T) {
	address := compat.FreeAddress(t)
	startZooKeeper(t, address)
	const scram = `{"version":1,"config":{"SCRAM-SHA-256":"salt=YQ==,stored_key=YQ==,server_key=YQ==,iterations=4096"}}`
	for _, znode := range []string{"/config", "/config/users", "/config/users/app%40shop " + scram, "/config/users/known " + scram,
		`/config/users/limited {"version":1,"config":{"producer_byte_rate":"1"}}`} {
		shows(t, address, "create "+znode, "Created")
	}
	succeeds(t, "No broker is running", weir(t, "kafka-configs --zookeeper %s --alter --entity-type users --entity-name known "+
		"--add-config SCRAM-SHA-512=[password=p]", address))
	b := startBroker(t, address, t.TempDir()).prints(t, "users=app@shop\n")

	shows(t, address, "create /config/users/late "+scram, "Created")
	b.prints(t, "users=late\n")
	shows(t, address, "get /config/users/app%40shop", scram)
}
