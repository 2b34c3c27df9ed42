package tools

import (
	"strings"
	"testing"

	"weir/broker/brokertest"
)

func TestEveryToolHasClass(t *testing.T) {
	help := func(words ...string) string { // without numbers, because a default can be random
		return command(t, newInvocation(append(words, "--help"))).clean('~', true)
	}
	helps := map[string]bool{}
	for class := range toolClasses {
		helps[help(RunClass, "org.apache.kafka.tools."+class)] = true
	}
	for _, c := range All {
		if !isScript(c) && !helps[help(c.Name)] {
			t.Errorf("%s has no class", c.Name)
		}
	}
}

// isScript reports whether Kafka implements a command in the shell.
func isScript(c Command) bool {
	return c.Name == RunClass || strings.HasPrefix(c.Name, "kafka-server-")
}

func TestRunClass(t *testing.T) {
	at := servers{broker: brokertest.Start(t).Addr()}
	for _, c := range []struct {
		line, want string
		code       int
	}{
		{"-name x -loggc kafka.admin.TopicCommand @ --create --topic t", "Created topic t.", 0},
		{"org.apache.kafka.tools.GetOffsetShell @ --topic t", "t:0:0", 0},
		{"kafka.tools.GetOffsetShell --broker-list @broker --topic t", "t:0:0", 0},
		{"kafka.tools.GetOffsetShell --broker-list=@broker --topic t", "t:0:0", 0},
		{"kafka.Kafka", serverUsage, 1},
		{"", runClassUsage, 1},
		{"-name", runClassUsage, 1},
		{"-daemon kafka.admin.TopicCommand @ --list", "only with kafka.Kafka", 1},
		{"com.example.TopicCommand", "Could not find or load main class", 1},
		{"kafka.tools.JmxTool", "Could not find or load main class", 1},
	} {
		got := command(t, invocation{name: RunClass, args: at.arguments(c.line)})
		if got.code != c.code || !strings.Contains(got.stdout+got.stderr, c.want) {
			t.Errorf("%s: %+v", c.line, got)
		}
	}
}

// Scripts for Kafka 3 and earlier call --bootstrap-server by this name.
func TestBrokerList(t *testing.T) {
	address := brokertest.Start(t).Addr()
	for _, line := range []string{"kafka-console-producer", "kafka-get-offsets", "kafka-consumer-perf-test --num-records 1"} {
		args := strings.Fields(line + " --topic t --broker-list " + address)
		c, _ := Find(args[0])
		out := new(buffer)
		code := c.Run(t.Context(), args[1:], Streams{In: strings.NewReader("a\n"), Out: out, Err: out})
		if code != 0 || strings.Contains(out.String(), "broker-list") {
			t.Errorf("%s: exit code %d\n%.200s", line, code, out.String())
		}
	}
}
