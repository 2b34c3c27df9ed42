package tools

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

// pipe is a pipe whose reader takes some bytes and then closes it.
type pipe struct{ left int }

func (p *pipe) Write(b []byte) (int, error) {
	n := min(p.left, len(b))
	p.left -= n
	if n < len(b) {
		return n, io.ErrClosedPipe
	}
	return n, nil
}

// The consumer commits no record that it could not print, so the next consumer of the group prints
// it.
func TestConsumerCommitsWhatItPrinted(t *testing.T) {
	b := brokertest.Start(t)
	c := franz(t, b.Addr(), kgo.AllowAutoTopicCreation())
	defer c.Close()
	for _, v := range []string{"one", "two", "three"} {
		if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(v)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	args := []string{"--bootstrap-server", b.Addr(), "--topic", "t", "--group", "g", "--from-beginning"}
	var errs buffer
	if code := runConsoleConsumer(t.Context(), args, Streams{Out: &pipe{len("one\ntw")}, Err: &errs}); code != 0 {
		t.Fatalf("exit code %d\n%s", code, errs.String())
	}
	var rest buffer
	code := runConsoleConsumer(t.Context(), append(args, "--max-messages", "2"), Streams{Out: &rest, Err: &errs})
	if code != 0 || rest.String() != "two\nthree\n" {
		t.Errorf("the second consumer prints %q, exit code %d; want the two records that the first could not print\n%s",
			rest.String(), code, errs.String())
	}
}

// readUntilQuiet runs a consumer that ends when it gets no record for some time. A busy machine
// gets more time for the first record.
func readUntilQuiet(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	for limit := 2 * time.Second; limit < 2*time.Minute && out == ""; limit *= 2 {
		var printed, complaints buffer
		code = runConsoleConsumer(t.Context(), append(args, "--timeout-ms", fmt.Sprint(limit.Milliseconds())),
			Streams{Out: &printed, Err: &complaints})
		out = printed.String()
		errs = complaints.String()
	}
	return code, out, errs
}

// --include takes Java's regular expressions, which have more than Go's.
func TestIncludeOfJava(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	c := franz(t, b.Addr(), kgo.AllowAutoTopicCreation())
	defer c.Close()
	for _, name := range []string{"orders", "test-orders"} {
		if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: name, Value: []byte(name)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for _, protocol := range []string{"classic", "consumer"} {
		_, out, errs := readUntilQuiet(t, "--bootstrap-server", b.Addr(), "--include", "^(?!test).*",
			"--from-beginning", "--command-property", "group.protocol="+protocol)
		if out != "orders\n" {
			t.Errorf("%s protocol: the consumer prints %q, want the record of topic orders\n%s", protocol, out, errs)
		}
	}
	var out, errs buffer
	code := runConsoleConsumer(t.Context(), []string{"--bootstrap-server", b.Addr(), "--include", "(?!"},
		Streams{Out: &out, Err: &errs})
	if code != 1 || errs.String() == "" {
		t.Errorf("an invalid expression: exit code %d\n%s", code, errs.String())
	}
}

// Kafka's formatters show the records of the internal topics. The text is that of Kafka 4.4.0.
func TestInternalFormatters(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	c := franz(t, b.Addr(), kgo.AllowAutoTopicCreation())
	defer c.Close()
	if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	err := kadm.NewClient(c).CommitAllOffsets(t.Context(), "g",
		kadm.Offsets{"t": {0: {Topic: "t", At: 1, LeaderEpoch: 0}}})
	if err != nil {
		t.Fatal(err)
	}
	code, out, errs := readUntilQuiet(t, "--bootstrap-server", b.Addr(), "--topic", "__consumer_offsets",
		"--from-beginning", "--formatter", "org.apache.kafka.tools.consumer.OffsetsMessageFormatter")
	const want = `^\{"key":\{"type":1,"data":\{"group":"g","topic":"t","partition":0\}\},"value":\{"version":4,` +
		`"data":` +
		`\{"offset":1,"leaderEpoch":0,"metadata":"[^"]*","commitTimestamp":\d+,"topicId":"[^"]{22}"\}\}\}$`
	if !regexp.MustCompile(want).MatchString(out) || code != 0 || !strings.Contains(errs, "TimeoutException") {
		t.Errorf("exit code %d, got %s\n%s", code, out, errs)
	}
}

// Without a committed offset, a group starts where auto.offset.reset says.
func TestConsumerReset(t *testing.T) {
	b := brokertest.Start(t)
	c := franz(t, b.Addr(), kgo.AllowAutoTopicCreation())
	defer c.Close()
	for value, age := range map[string]time.Duration{"old": 2 * time.Hour, "new": time.Minute} {
		err := c.ProduceSync(t.Context(),
			&kgo.Record{Topic: value, Value: []byte(value), Timestamp: time.Now().Add(-age)}).FirstErr()
		if err != nil {
			t.Fatal(err)
		}
	}
	consume := func(reset, group string) (string, string, int) {
		var out, errs buffer
		args := []string{"--bootstrap-server", b.Addr(), "--include", "old|new", "--group", group, "--max-messages",
			"1", "--command-property", "auto.offset.reset=" + reset}
		code := runConsoleConsumer(t.Context(), args, Streams{Out: &out, Err: &errs})
		return out.String(), errs.String(), code
	}
	if out, errs, code := consume("by_duration:PT1H", "g"); code != 0 || out != "new\n" {
		t.Errorf("by_duration prints %q, exit code %d\n%s", out, code, errs)
	}
	out, errs, code := consume("earlest", "h")
	if code != 1 || out != "" || !strings.Contains(errs, "The value must be either 'earliest'") {
		t.Errorf("a wrong value prints %q, exit code %d\n%s", out, code, errs)
	}
}
