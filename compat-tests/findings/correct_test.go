package findings

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	compat "weir/compat-tests"
)

// With the default times, Kafka Streams, Kafka Connect and plain consumers cause no warning while they
// and the brokers are restarted in turn.
func TestCorrectApplications(t *testing.T) {
	s := newStage(t, 3)
	seeds := s.brokers.Seeds()
	topic, counts := s.createTopic("lines", nil), s.createTopic("counts", nil)
	s.write(topic, 1)
	all := clients(t, seeds)
	for library, c := range all {
		c("consume", library, topic, "earliest")
		c("consume", library, topic, "earliest")
	}
	startStreams := func() *exec.Cmd {
		cmd := java(programs, "WordCount", seeds, "streams", topic, counts, t.TempDir())
		begin(t, cmd)
		return cmd
	}
	streams := startStreams()
	s.startConnect(topic)
	groups := []string{"java", "librdkafka", "franz-go", "streams", "connect-sink"}
	// Connect commits once a minute, so this waits for as long as the rule for stuck offsets does.
	progress := func() {
		ends, err := s.admin.ListEndOffsets(compat.WaitContext(t), topic)
		check(t, err)
		for _, group := range groups {
			for waits, done := 0, false; !done; waits++ {
				if waits > 1500 {
					t.Fatalf("%s does not commit", group)
				}
				s.write(topic, 1)
				time.Sleep(200 * time.Millisecond) // the pace of the traffic
				offsets, err := s.admin.FetchOffsets(compat.WaitContext(t), group)
				done = err == nil && offsets[topic][0].At > ends[topic][0].Offset
			}
		}
	}
	progress()
	progress()
	for range 3 {
		for library, c := range all {
			c("close")
			c("consume", library, topic, "earliest")
		}
		next := startStreams()
		check(t, streams.Process.Signal(syscall.SIGTERM)) // Streams does not leave its group
		_ = streams.Wait()                                // the exit code says that there was a signal
		streams = next
		s.await("the new instance", func() bool {
			s.write(topic, 1)
			described, err := s.admin.DescribeGroups(compat.WaitContext(t), "streams")
			return err == nil && (len(described["streams"].Members) > 2 || described["streams"].State != "Stable")
		})
	}
	progress()
	for _, b := range s.brokers {
		b.Stop(t)
		b.Restart(t)
		s.await("all replicas", func() bool {
			topics, err := s.admin.ListTopicsWithInternal(compat.WaitContext(t))
			for _, x := range topics {
				for _, p := range x.Partitions {
					if len(p.ISR) < len(p.Replicas) {
						return false
					}
				}
			}
			return err == nil
		})
	}
	progress()
	progress()
	for _, line := range s.logged() {
		if t.Log(line); strings.Contains(line, "WARN") {
			t.Fail()
		}
	}
}

// startConnect starts a worker with default settings, and a sink for a topic.
func (s *stage) startConnect(topic string) {
	dir, url := s.TempDir(), "http://"+compat.FreeAddress(s)
	settings := fmt.Sprintf(`bootstrap.servers=%s
listeners=%s
rest.advertised.host.name=127.0.0.1
group.id=connect
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
status.storage.topic=connect-status
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
`, s.brokers.Seeds(), url)
	file, source := filepath.Join(dir, "worker.properties"), filepath.Join(dir, "from.txt")
	check(s.T, os.WriteFile(file, []byte(settings), 0o600))
	check(s.T, os.WriteFile(source, []byte(strings.Repeat("a line\n", 100)), 0o600))
	script, err := compat.KafkaScript()
	check(s.T, err)
	begin(s.T, java(script, "connect", file))
	for name, config := range map[string]string{
		"sink":   fmt.Sprintf(`{"connector.class": "LinesSink", "file": %q, "topics": %q}`, filepath.Join(dir, "to.txt"), topic),
		"source": fmt.Sprintf(`{"connector.class": "LinesSource", "file": %q, "topic": %q}`, source, topic),
	} {
		s.await("Kafka Connect", func() bool {
			q, err := http.NewRequestWithContext(s.Context(), http.MethodPut, url+"/connectors/"+name+"/config", strings.NewReader(config))
			check(s.T, err)
			q.Header.Set("Content-Type", "application/json")
			resp, err := http.DefaultClient.Do(q)
			if err != nil {
				return false
			}
			resp.Body.Close()
			return resp.StatusCode < 300
		})
	}
}
