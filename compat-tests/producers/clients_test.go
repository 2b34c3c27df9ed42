package producers

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/packages"
)

// send writes records and waits for their acknowledgements. A transactional producer commits them.
// An error that the library does not handle fails the test.
type send func(values []string) error

// library starts an idempotent producer, which is transactional unless id is empty.
type library func(t *testing.T, addr, topic, id string) send

// libraries installs the clients that are not written in Go, and returns all by name.
func libraries(t *testing.T) map[string]library {
	env := append(os.Environ(), "PYTHONPATH="+packages.Pip(t, packages.ConfluentKafka),
		"NODE_PATH="+packages.NPM(t, packages.KafkaJS),
		"JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1", "KAFKAJS_NO_PARTITIONER_WARNING=1")
	return map[string]library{
		"franz-go":     franz(kversion.Stable()),
		"franz-go-2.7": franz(kversion.V2_7_0()), // without topic ids, its sequence numbers continue
		"sarama":       saramaProducer,
		"java":         program(env, filepath.Join("..", "java", "programs.sh"), "Lines"),
		"librdkafka":   program(env, "python3", "testdata/lines.py"),
		"kafkajs":      program(env, "node", "testdata/lines.js"),
	}
}

// program runs a producer that reads a line of values, and prints ok when they are written.
func program(env []string, name, script string) library {
	return func(t *testing.T, addr, topic, id string) send {
		cmd := exec.Command(name, append([]string{script, addr, topic}, strings.Fields(id)...)...)
		cmd.Env = env
		log, err := os.Create(filepath.Join(t.TempDir(), "log"))
		check(t, err)
		defer log.Close()
		cmd.Stderr = log
		in, err := cmd.StdinPipe()
		check(t, err)
		out, err := cmd.StdoutPipe()
		check(t, err)
		compat.Begin(t, cmd)
		lines := bufio.NewScanner(out)
		return func(values []string) error {
			limit := time.AfterFunc(2*compat.WaitLimit, func() { _ = cmd.Process.Kill() }) // Maven may build first
			defer limit.Stop()
			if _, err := fmt.Fprintln(in, strings.Join(values, " ")); err == nil && lines.Scan() && lines.Text() == "ok" {
				return nil
			}
			text, err := os.ReadFile(log.Name())
			return errors.Join(fmt.Errorf("the producer failed: %s\n%s", lines.Text(), text[max(len(text)-3000, 0):]), err)
		}
	}
}

func franz(versions *kversion.Versions) library {
	return func(t *testing.T, addr, topic, id string) send {
		options := []kgo.Opt{
			kgo.DefaultProduceTopic(topic), kgo.MaxVersions(versions), kgo.StopProducerOnDataLossDetected(),
			kgo.MetadataMinAge(100 * time.Millisecond),
		}
		if id != "" {
			options = append(options, kgo.TransactionalID(id))
		}
		c := connect(t, addr, options...)
		return func(values []string) (err error) {
			ctx := compat.WaitContext(t)
			if id != "" {
				err = c.BeginTransaction()
			}
			for i := 0; i < len(values) && err == nil; i++ {
				err = c.ProduceSync(ctx, kgo.StringRecord(values[i])).FirstErr()
				if errors.Is(err, kerr.UnknownTopicID) {
					// With any broker, franz-go accepts a new id of a topic only after this call.
					c.PurgeTopicsFromClient(topic)
					err = c.ProduceSync(ctx, kgo.StringRecord(values[i])).FirstErr()
				}
			}
			if id != "" && err == nil {
				err = c.EndTransaction(ctx, kgo.TryCommit)
			}
			return err
		}
	}
}

func saramaProducer(t *testing.T, addr, topic, id string) send {
	config := sarama.NewConfig()
	config.Version = sarama.V3_6_0_0
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Transaction.ID = id
	p, err := sarama.NewSyncProducer([]string{addr}, config)
	check(t, err)
	t.Cleanup(func() { p.Close() })
	return func(values []string) (err error) {
		if id != "" {
			err = p.BeginTxn()
		}
		for i := 0; i < len(values) && err == nil; i++ {
			_, _, err = p.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(values[i])})
		}
		if id != "" && err == nil {
			err = p.CommitTxn()
		}
		return err
	}
}
