package main

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/cmd/weir/internal/tools"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testwait"
	"weir/security/securitytest"
)

// connectingArguments make each command that takes a client's file connect. Most of them then fail, because
// their objects do not exist. A command that is not listed needs only the broker's address.
var connectingArguments = map[string]string{
	"acls allow": "a read --topic t", "acls delete": "a", "acls deny": "a read --topic t",
	"branch":         "BROKER --set listeners=PLAINTEXT://LISTEN --set http.listeners= --set log.dirs=DIR/data",
	"brokers remove": "9", "console": "--listen LISTEN", "consume": "t", "produce": "t",
	"groups delete": "g", "groups reset": "g --to start --yes",
	"proxy":       "--upstream SPACED --single --listen LISTEN",
	"proxy check": "--upstream SPACED --single --listen LISTEN --from 127.0.0.1",
	"registry":    "--listen LISTEN --advertise 127.0.0.1", "rest": "--listen LISTEN --schema-registry CONSOLE",
	"schemas check": "s DIR/s.avsc", "schemas compatibility": "s", "schemas delete": "s", "schemas register": "s DIR/s.avsc",
	"topics add-partitions": "t --total 2", "topics create": "t --dry-run", "topics delete": "t", "topics empty": "t",
	"topics redrive": "t", "topics set-replicas": "1 t", "topics trim": "t --before 1", "trace": "--at CONSOLE",
	"users add": "a --password-file DIR/s.avsc", "users delete": "a", "users set-password": "a --password-file DIR/s.avsc",

	"kafka-acls": "--list", "kafka-client-metrics": "--list", "kafka-cluster": "cluster-id",
	"kafka-configs": "--describe --entity-type topics", "kafka-console-consumer": "--topic t",
	"kafka-console-producer": "--topic t", "kafka-console-share-consumer": "--topic t", "kafka-consumer-groups": "--list",
	"kafka-consumer-perf-test": "--topic t --num-records 1", "kafka-delegation-tokens": "--describe",
	"kafka-delete-records": "--offset-json-file DIR/offsets.json",
	"kafka-e2e-latency":    "--topic e2e --num-records 1 --producer-acks 1 --record-size 1",
	"kafka-features":       "FLAGS describe", "kafka-groups": "--list", "kafka-log-dirs": "--describe",
	"kafka-leader-election": "--election-type preferred --all-topic-partitions", "kafka-metadata-quorum": "FLAGS describe --status",
	"kafka-producer-perf-test":  "--topic t --num-records 1 --throughput -1 --record-size 1",
	"kafka-reassign-partitions": "--list", "kafka-share-consumer-perf-test": "--topic t --num-records 1",
	"kafka-share-groups": "--list", "kafka-streams-application-reset": "--application-id a --dry-run",
	"kafka-streams-groups": "--list", "kafka-topics": "--list", "kafka-transactions": "FLAGS list",
}

// clientCommands returns the commands below c that take a client's file. Kafka's tools parse their own
// options, so all of them count except those that work offline.
func clientCommands(c *cobra.Command) (found []string) {
	_, isKafkas := tools.Find(c.Name())
	offline := []string{"kafka-dump-log", "kafka-metadata-shell", "kafka-run-class", "kafka-server-start", "kafka-server-stop", "kafka-storage"}
	if c.Flag("command-config") != nil || isKafkas && !slices.Contains(offline, c.Name()) {
		found = append(found, strings.TrimPrefix(c.CommandPath(), "weir "))
	}
	for _, sub := range c.Commands() {
		found = append(found, clientCommands(sub)...)
	}
	return found
}

// Each command authenticates over TLS with each kind of file. Every run has a user of its own, whose
// requests the broker must see.
func TestEveryCommandReadsClientFiles(t *testing.T) {
	t.Parallel()
	const (
		password = `a "b" \n 'c' \`
		plain    = "org.apache.kafka.common.security.plain.PlainLoginModule required"
		provider = "config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n"
	)
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	files := map[string]string{
		"java": provider + "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nssl.truststore.type=PEM\nssl.truststore.location=CA\n" +
			"sasl.jaas.config=" + plain + " username='USER' password=${env:TEST_QUOTED};",
		"librdkafka": "sasl.password=" + password + "\nsecurity.protocol=sasl_ssl\nsasl.mechanisms=PLAIN\nsasl.username=USER\n" +
			"ssl.ca.location=CA\nsasl.mechansim=typo",
	}
	commands := clientCommands(rootCommand(process{}))
	for name := range connectingArguments {
		if !slices.Contains(commands, name) {
			t.Fatalf("the walk has missed weir %s", name)
		}
	}
	userOf := func(file, name string) string { return file + "-" + strings.ReplaceAll(name, " ", "-") }
	users := plain + " username=node password=node user_node=node"
	for file := range files {
		for _, name := range commands {
			users += fmt.Sprintf(" user_%s=%q", userOf(file, name), password)
		}
	}
	options := []brokertest.Option{brokertest.Set("auto.create.topics.enable", "false")}
	for name, value := range map[string]string{
		"listeners": "SASL_SSL://localhost:0", "security.inter.broker.protocol": "SASL_SSL",
		"ssl.keystore.type": "PEM", "ssl.keystore.location": ca.KeyStore(t),
		"ssl.truststore.type": "PEM", "ssl.truststore.location": ca.File,
		"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.sasl_ssl.plain.sasl.jaas.config": users + ";",
	} {
		options = append(options, brokertest.Set(name, value))
	}
	b := brokertest.Start(t, options...)
	address := strings.Replace(b.Addr(), "127.0.0.1", "localhost", 1)

	var seen sync.Map // principals
	exchanges, _ := b.Trace(t.Context(), "")
	go func() {
		for x := range exchanges {
			seen.Store(x.Principal, nil)
		}
	}()
	console := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, q *http.Request) {
		if user, got, _ := q.BasicAuth(); got == password {
			seen.Store("User:"+user, nil)
		}
	}))
	defer console.Close()

	for _, file := range slices.Sorted(maps.Keys(files)) {
		for _, name := range commands {
			if strings.HasPrefix(name, "kafka-") && file == "librdkafka" {
				continue
			}
			t.Run(userOf(file, name), func(t *testing.T) {
				dir, listen := t.TempDir(), testport.FreeAddress(t)
				for base, text := range map[string]string{
					"client": strings.NewReplacer("USER", userOf(file, name), "=CA", "="+filepath.ToSlash(ca.File)).Replace(files[file]),
					"s.avsc": `"int"`, "offsets.json": `{"version": 1, "partitions": [{"topic": "t", "partition": 0, "offset": 1}]}`,
				} {
					if err := os.WriteFile(filepath.Join(dir, base), []byte(text), 0o600); err != nil {
						t.Fatal(err)
					}
				}
				line, flags := name+" "+connectingArguments[name], "--command-config DIR/client"
				if !strings.Contains(line, "BROKER") && !strings.Contains(line, "SPACED") && name != "trace" {
					flags += " --bootstrap-server BROKER"
				}
				if !strings.Contains(line, "FLAGS") {
					line += " FLAGS"
				}
				args := strings.Fields(strings.Replace(line, "FLAGS", flags, 1))
				for i, arg := range args {
					args[i] = strings.NewReplacer("BROKER", address, "SPACED", " "+address+", "+address, "LISTEN", listen,
						"CONSOLE", console.URL, "DIR", dir).Replace(arg)
				}
				out := runUntil(t, args, fmt.Sprintf("TEST_QUOTED=%q", password), func() bool {
					switch name { // these connect only for a request
					case "console", "rest":
						if resp, err := http.Get("http://" + listen + "/topics"); err == nil {
							resp.Body.Close()
						}
					case "proxy":
						if c, err := kgo.NewClient(kgo.SeedBrokers(listen)); err == nil {
							_ = c.Ping(t.Context()) // the proxy may not listen yet
							c.Close()
						}
					}
					_, ok := seen.Load("User:" + userOf(file, name))
					return ok
				})
				if file == "librdkafka" && strings.Count(out, "did you mean sasl.mechanism?") != 1 {
					t.Errorf("want one warning about the typo, got %s", out)
				}
			})
			if t.Failed() { // each failure takes the whole timeout
				return
			}
		}
	}
}

// runUntil runs a command until it has authenticated, kills it, and returns its output.
func runUntil(t *testing.T, args []string, variable string, hasAuthenticated func() bool) (printed string) {
	var out bytes.Buffer
	c := command(t, args...)
	c.Env, c.Stdin, c.Stdout, c.Stderr = append(c.Env, variable), strings.NewReader("tea\n"), &out, &out
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = c.Process.Kill() // it may have ended
		_ = c.Wait()
		if printed = out.String(); t.Failed() {
			t.Logf("weir %s\n%s", strings.Join(args, " "), printed)
		}
	}()
	testwait.Condition(t, "the authentication; does connectingArguments have what the command needs?", hasAuthenticated)
	return
}
