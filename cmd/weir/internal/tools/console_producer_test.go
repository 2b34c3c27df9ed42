package tools

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/internal/testkit/testseed"
)

// TestLines writes more lines than fit in the producer's buffers, and reads them again.
func TestLines(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.Get(t), 2))
	var input, want bytes.Buffer
	for range 40_000 {
		line := strings.Repeat(string(rune('a'+random.IntN(26))), 1+random.IntN(200))
		input.WriteString(line + []string{"\n", "\r\n", "\r"}[random.IntN(3)])
		want.WriteString(line + "\n")
	}
	long := strings.Repeat("long", 200_000)
	input.WriteString(long + "\nnot \xff UTF-8\nno end")
	want.WriteString(long + "\nnot \uFFFD UTF-8\nno end\n")

	b := brokertest.Start(t)
	var out, wrong bytes.Buffer
	code := runConsoleProducer(t.Context(), []string{"--bootstrap-server", b.Addr(), "--topic", "lines"},
		Streams{In: &input, Out: &out, Err: &wrong})
	if code != 0 || wrong.Len() > 0 {
		t.Fatalf("the producer has ended with code %d: %s", code, wrong.String())
	}
	args := []string{"--bootstrap-server", b.Addr(), "--topic", "lines", "--partition", "0", "--offset", "earliest",
		"--max-messages", "40003", "--timeout-ms", "30000"}
	if code := runConsoleConsumer(t.Context(), args, Streams{Out: &out, Err: &wrong}); code != 0 {
		t.Fatalf("the consumer has ended with code %d: %s", code, wrong.String())
	}
	got := strings.Split(out.String(), "\n")
	wanted := strings.Split(want.String(), "\n")
	if len(got) != len(wanted) {
		t.Fatalf("got %d lines, want %d", len(got), len(wanted))
	}
	for i := range got {
		if got[i] != wanted[i] {
			t.Fatalf("line %d is %.50q, want %.50q", i, got[i], wanted[i])
		}
	}
}

// The tool prints the reason that a broker gives for refusing a record, as Kafka's does.
func TestRefusedLine(t *testing.T) {
	b := brokertest.Start(t)
	err := CreateTopic(t.Context(), "--bootstrap-server", b.Addr(), "--topic", "t", "--config=cleanup.policy=compact")
	if err != nil {
		t.Fatal(err)
	}
	var out, wrong bytes.Buffer
	runConsoleProducer(t.Context(), []string{"--bootstrap-server", b.Addr(), "--topic", "t"},
		Streams{In: strings.NewReader("no key\n"), Out: &out, Err: &wrong})
	const want = "org.apache.kafka.common.InvalidRecordException: " +
		"Compacted topic cannot accept message without key in topic partition t-0"
	if !strings.Contains(wrong.String(), want) {
		t.Errorf("the tool prints %q, want %q", wrong.String(), want)
	}
}
