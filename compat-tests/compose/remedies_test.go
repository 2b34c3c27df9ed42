package compose

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
)

// followFirst runs the first commands that a service has printed, which must be those of a recovery, and returns their output.
func (p *project) followFirst(service string) string {
	p.t.Helper()
	script := p.awaitLog(`In Docker Compose.*\n(?:\* .*\.\n)*\* .*recover the cluster.*:\n((?:    .*\n)+)`, service)[1]
	script = strings.NewReplacer("docker compose", strings.Join(p.program, " "), "--restore", "--restore --yes").Replace(script) // there is no terminal
	c := exec.CommandContext(p.t.Context(), "sh", "-ec", script)
	c.Env = append(os.Environ(), "COMPOSE_FILE="+p.path)
	out, err := c.CombinedOutput()
	if err != nil {
		p.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	p.actual.Clear()
	return string(out)
}

// produce writes to the topic orders from within a service, and returns when the record is acknowledged.
func (p *project) produce(service, server, value string) {
	p.t.Helper()
	p.compose("exec", "-T", service, "sh", "-c", "echo "+value+" | weir produce orders -b "+server)
}

// The file goes from three nodes to one and back, and the user follows each printed recovery.
func TestThreeNodesToOneAndBack(t *testing.T) {
	h := newHistory(t, combined)
	const first, voters = "kafka-1", "KAFKA_CONTROLLER_QUORUM_VOTERS"
	all, server := *h.Services[first].Environment[voters], h.inside(first)
	h.up()
	h.awaitCluster(3, false)
	h.createTopic("orders", 1, 3)
	h.produce(first, server, "old")

	h.down()
	three := h.Project
	h.Project = three.WithServicesDisabled("kafka-2", "kafka-3")
	h.setVariable(voters, strings.Split(all, ",")[0], first)
	h.up()
	h.followFirst(first)
	h.awaitCluster(1, false)
	h.produce(first, server, "new")

	h.down()
	h.Project = three
	h.setVariable(voters, all, first)
	h.up("kafka-2", "kafka-3")
	h.awaitLog("ready: broker 2", "kafka-2") // orders is offline if node 1 was the last in its ISR
	h.up()
	if shown := h.followFirst("kafka-2"); !strings.Contains(shown, "Nodes [1] continue: the newest record is from") {
		t.Errorf("the confirmation lacks the newest record:\n%s", shown)
	}
	h.awaitCluster(3, false)
	h.status("")
	h.awaitOutput(`^old\nnew$`, "exec", "-T", "kafka-3", "weir", "consume", "orders", "-b", h.inside("kafka-3"))
}

func TestSwappedVolumes(t *testing.T) {
	h := newHistory(t, combined)
	swap := func() {
		a, b := h.Services["kafka-1"].Volumes[0], h.Services["kafka-2"].Volumes[0]
		h.mount("kafka-1", b)
		h.mount("kafka-2", a)
		h.up()
	}
	h.up()
	h.fill()
	swap()
	h.awaitLog(`In Docker Compose.*\n\* If the volumes of nodes 1 and 2 are swapped, swap them back, and run docker compose up -d`, "kafka-1")
	swap()
	h.check()
	h.wantReports(reports{})
}

// The containers of a scaled service have neither ids nor lasting names or volumes.
func TestScaledToOneAndBack(t *testing.T) {
	t.Parallel()
	p := newProject(t, "wurstmeister.yaml")
	const service, server = "kafka", "localhost:9092"
	s := p.Services[service]
	s.Ports, s.Environment = nil, types.NewMappingWithEquals([]string{"KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181", "KAFKA_LISTENERS=PLAINTEXT://:9092",
		"HOSTNAME_COMMAND=hostname", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://_{HOSTNAME_COMMAND}:9092"})
	p.Services[service] = s
	scale := func(n int) { p.up("--scale", fmt.Sprint(service, "=", n)) }
	weir := func(pattern, line string) {
		t.Helper()
		p.awaitOutput(pattern, slices.Concat([]string{"exec", "-T", service, "weir"}, strings.Fields(line), []string{"-b", server})...)
	}
	awaitThree := func() {
		t.Helper()
		weir(`(?s)`+strings.Repeat(` (voter|leader)\b.*`, 3), "cluster status --wait 0")
	}
	scale(3)
	awaitThree()
	weir("", "topics create orders --partitions 1 --replicas 3 --config min.insync.replicas=2")
	p.produce(service, server, "old")

	p.noteVolumes()
	scale(1)
	scale(3)
	m := p.awaitLog(`\* To continue with only the data of the other nodes, set `+giveUp+` on node \d+, and run docker compose up -d`, service)
	p.setVariable(m[2], m[1], service)
	scale(3)
	awaitThree()
	p.produce(service, server, "new")
	weir(`^old\nnew$`, "consume orders")
}
