package tools

import (
	"context"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/broker/brokertest"
	"weir/internal/testkit/testport"
)

// lateActions has every action that connects to a cluster. Text after " => " must be in the output,
// and only a broker's response can cause it. The other actions must succeed. All run concurrently, so
// none may depend on another.
var lateActions = map[string][]string{
	"kafka-acls": {
		"@ --list", "@ --add --allow-principal User:a --operation Read --topic t",
		"@ --remove --allow-principal User:b --operation Read --topic t --force",
	},
	"kafka-broker-api-versions": {"@"},
	"kafka-client-metrics":      {"@ --list", "@ --describe", "@ --alter --name a --interval 1000", "@ --delete --name b"},
	"kafka-cluster": {
		"cluster-id @", "cluster-id @@", "list-endpoints @", "list-endpoints @@", "unregister @ --id 9 => registered",
		"unregister-controller @ --id 9 => registered", "api-versions @",
	},
	"kafka-configs": {
		"@ --describe --topic t", "@ --describe --broker 1", "@@ --describe --broker 1", "@ --describe --broker-logger 1",
		"@ --describe --entity-type users", "@ --describe --entity-type clients", "@ --describe --entity-type ips",
		"@ --describe --entity-type groups", "@ --describe --entity-type client-metrics",
		"@ --alter --topic t --add-config retention.ms=-1", "@ --alter --broker 1 --add-config log.retention.ms=-1",
		"@ --alter --broker-defaults --add-config log.retention.ms=-1", "@ --alter --broker-logger 1 --add-config root=INFO",
		"@ --alter --user a --add-config SCRAM-SHA-256=[password=p]", "@ --alter --user b --add-config producer_byte_rate=1",
		"@ --alter --user c --delete-config SCRAM-SHA-256 => does not exist",
		"@ --alter --client a --add-config producer_byte_rate=1", "@ --alter --ip 192.0.2.1 --add-config connection_creation_rate=1",
		"@ --alter --group a --add-config share.auto.offset.reset=earliest",
	},
	"kafka-console-consumer": {
		"@ --topic t --from-beginning --max-messages 1 => hello", "@ --include t --from-beginning --max-messages 1 => hello",
		"@ --topic t --partition 0 --offset 0 --max-messages 1 => hello",
	},
	"kafka-console-producer":       {"@ --topic t", "@ --topic t --sync"},
	"kafka-console-share-consumer": {"@ --topic t --group share1 --max-messages 1 => hello"},
	"kafka-consumer-groups": {
		"@ --list", "@ --list --state", "@ --describe --group none => not found", "@ --delete --group none => GroupIdNotFound",
		"@ --delete-offsets --group none --topic t:0 => does not exist", "@ --delete-offsets --group none --topic t => does not exist",
		"@ --reset-offsets --group reset --topic t --to-earliest --execute",
	},
	"kafka-consumer-perf-test": {"@ --topic t --num-records 1 --timeout 120000"},
	"kafka-delegation-tokens": {
		"@ --command-config @empty --describe => not allowed", "@ --command-config @empty --create --max-life-time-period -1 => not allowed",
		"@ --command-config @empty --renew --hmac aGk= --renew-time-period 1 => not allowed",
		"@ --command-config @empty --expire --hmac aGk= --expiry-time-period 1 => not allowed",
	},
	"kafka-delete-records": {"@ --offset-json-file @offsets => low_watermark"},
	"kafka-e2e-latency":    {"@ --topic latency --num-records 1 --producer-acks all --record-size 1"},
	"kafka-features": {
		"@ describe", "@@ describe", "@ upgrade --feature group.version=1 --dry-run",
		"@ downgrade --feature group.version=0 --dry-run", "@ disable --feature group.version --dry-run",
	},
	"kafka-get-offsets":     {"@ --topic t => t:0:"},
	"kafka-groups":          {"@ --list"},
	"kafka-leader-election": {"@ --election-type preferred --topic t --partition 0", "@ --election-type unclean --all-topic-partitions"},
	"kafka-log-dirs":        {"@ --describe"},
	"kafka-metadata-quorum": {
		"@ describe --status", "@@ describe --status", "@ describe --replication",
		"@ --command-config @node add-controller => has directory id",
		"@ remove-controller --controller-id 9 --controller-directory-id V2VpckNvbXBhdFRlc3RzMQ => not in the set",
	},
	"kafka-producer-perf-test": {
		"@ --topic perf --num-records 1 --record-size 1 --throughput -1 => 1 records sent",
		"@ --topic perf --num-records 1 --record-size 1 --throughput -1 --transactional-id perf => 1 records sent",
	},
	"kafka-reassign-partitions": {
		"@ --list", "@ --generate --topics-to-move-json-file @topics --broker-list 1", "@ --execute --reassignment-json-file @plan",
		"@ --verify --reassignment-json-file @plan", "@ --cancel --reassignment-json-file @plan",
	},
	"kafka-share-consumer-perf-test": {"@ --topic t --group share2 --num-records 1 --timeout 120000"},
	"kafka-share-groups": {
		"@ --list", "@ --describe --group none => not found", "@ --delete --group none => not a share group",
		"@ --delete-offsets --group none --topic t => not found", "@ --reset-offsets --group none --topic t --to-earliest --dry-run",
	},
	"kafka-streams-application-reset": {"@ --application-id none --input-topics t --dry-run"},
	"kafka-streams-groups": {
		"@ --list", "@ --describe --group none => not found", "@ --delete --group none => not a streams group",
		"@ --delete-offsets --group none --input-topic t:0 => does not exist", "@ --delete-offsets --group none --all-input-topics => not found",
		"@ --reset-offsets --group none --input-topic t --to-earliest --dry-run",
	},
	"kafka-topics": {
		"@ --list", "@ --describe --topic t", "@ --create --topic new", "@ --alter --topic none --partitions 2 --if-exists",
		"@ --delete --topic none --if-exists",
	},
	"kafka-transactions": {
		"@ list", "@ describe --transactional-id none => could not be found", "@ describe-producers --topic t --partition 0",
		"@ find-hanging --broker-id 1", "@ abort --topic t --partition 0 --start-offset 0 => Could not find any open",
		"@ abort --topic perf --partition 0 --producer-id 99999 --producer-epoch 0 --coordinator-epoch 0",
		"@ forceTerminateTransaction --transactionalId other",
	},
}

// Init containers start together with the broker, and rely on the tools to wait for it.
func TestToolsWaitForLateBroker(t *testing.T) {
	at, dir := servers{testport.FreeAddress(t), testport.FreeAddress(t)}, t.TempDir()
	options := append([]brokertest.Option{
		brokertest.Set("log.dirs", t.TempDir()), brokertest.Set("process.roles", "broker,controller"),
		brokertest.Set("node.id", "1"), brokertest.Set("controller.listener.names", "CONTROLLER"),
		brokertest.Set("controller.quorum.voters", "1@"+at.controller),
		brokertest.Set("listeners", "PLAINTEXT://"+at.broker+",CONTROLLER://"+at.controller),
		brokertest.Set("group.share.min.heartbeat.interval.ms", "100"), brokertest.Set("group.share.heartbeat.interval.ms", "100"),
	}, secured...)
	for name, text := range map[string]string{
		"empty":           "",
		"offsets":         `{"partitions":[{"topic":"t","partition":0,"offset":0}]}`,
		"topics":          `{"version":1,"topics":[{"topic":"t"}]}`,
		"plan":            `{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1]}]}`,
		"meta.properties": "version=1\nnode.id=1\ncluster.id=c\ndirectory.id=V2VpckNvbXBhdFRlc3RzMQ",
		"node": "node.id=1\nprocess.roles=controller\ncontroller.listener.names=CONTROLLER\nlisteners=CONTROLLER://" +
			at.controller + "\nlog.dirs=" + filepath.ToSlash(dir),
	} {
		write(t, filepath.Join(dir, name), text)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	run := func(name, action string, out *buffer) {
		line, want, _ := strings.Cut(action, " => ")
		args := at.arguments(line)
		for i, arg := range args {
			if file, ok := strings.CutPrefix(arg, "@"); ok {
				args[i] = filepath.Join(dir, file)
			}
		}
		c, _ := Find(name)
		code := c.Run(ctx, args, Streams{In: strings.NewReader("hello\n"), Out: out, Err: out})
		got := withoutTraces(out.String(), "")
		if want == "" && code != 0 || !strings.Contains(got, want) || strings.Contains(got, "Timed out") {
			t.Errorf("%s %s: exit code %d\n%s", name, action, code, got)
		}
	}

	first := brokertest.Start(t, options...)
	for _, topic := range []string{"t", "perf", "latency"} {
		run("kafka-topics", "@ --create --topic "+topic, new(buffer))
	}
	for _, group := range []string{"share1", "share2"} {
		run("kafka-configs", "@ --alter --add-config share.auto.offset.reset=earliest --group "+group, new(buffer))
	}
	run("kafka-console-producer", "@ --topic t", new(buffer))
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}

	offline := []string{"kafka-dump-log", "kafka-metadata-shell", "kafka-run-class", "kafka-server-start", "kafka-server-stop", "kafka-storage"}
	var running, refused sync.WaitGroup
	defer running.Wait()
	for _, c := range All {
		if len(lateActions[c.Name]) == 0 && !slices.Contains(offline, c.Name) {
			t.Errorf("%s is missing in lateActions", c.Name)
		}
		for _, action := range lateActions[c.Name] {
			out, ended := new(buffer), make(chan struct{})
			running.Go(func() {
				defer close(ended)
				run(c.Name, action, out)
			})
			refused.Go(func() {
				for strings.Count(out.String(), "could not be established") < 4 {
					select {
					case <-ended:
						t.Errorf("%s %s does not wait", c.Name, action)
						return
					case <-time.After(20 * time.Millisecond):
					}
				}
			})
		}
	}
	refused.Wait()
	brokertest.Start(t, options...)
}

// Docker's port proxy accepts connections before the broker listens, and closes them.
func TestProducerWaitsBehindPortProxy(t *testing.T) {
	t.Parallel()
	address := testport.FreeAddress(t)
	proxy, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	out, ended := new(buffer), make(chan int, 1)
	go func() {
		defer proxy.Close()
		ended <- runConsoleProducer(t.Context(), []string{"--bootstrap-server", address, "--topic", "t"},
			Streams{In: strings.NewReader("a\n"), Out: out, Err: out})
	}()
	for range 12 {
		if conn, err := proxy.Accept(); err == nil {
			_, _ = conn.Read(make([]byte, 4096)) // unread data would cause a reset instead of EOF
			conn.Close()
		}
	}
	proxy.Close()
	b := brokertest.Start(t, brokertest.Set("listeners", "PLAINTEXT://"+address))
	if code := <-ended; code != 0 || strings.Contains(out.String(), "ERROR") || len(brokertest.Control(t, b).Records("t")) != 1 {
		t.Errorf("the record was not produced: exit code %d\n%s", code, out.String())
	}
}
