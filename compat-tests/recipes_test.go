package compat

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"weir/compat-tests/internal/manual"
)

// recipe is a section of docs/test/recipes.md, with a shell for it.
type recipe struct {
	*manual.Shell
	t     *testing.T
	text  string
	steps []manual.Step
	port  string
}

// follow runs the recipe's commands, and nothing else, on an empty broker.
func (r recipe) follow() {
	if first := r.steps[0]; strings.Contains(first.Intro, "Stop the broker") || !strings.Contains(first.Commands, "weir broker") {
		r.startBroker()
	}
	r.Follow(r.steps...)
}

func (r recipe) startBroker() { r.Run(manual.InBackground(r.t, "weir broker", r.port)) }

// otherRecipes need more than a broker, so other packages test them.
var otherRecipes = []string{
	"Connect from a container to a broker on the host", // TestHostRecipe in compose
	"Run broker, registry and console in Docker",       // TestRecipe in compose
	"Run Kafka Connect or Debezium",                    // TestDebeziumRecipe in tools
	"Run Weir in GitHub Actions",                       // TestActionsRecipe in install
}

// afterRecipes checks what a recipe's text promises beyond the output that it shows. Each function runs
// after the recipe's own commands, so it cannot prepare anything for them.
var afterRecipes = map[string]func(recipe){
	"Read Avro records": func(r recipe) {
		// The command finds a separate registry only through its flag.
		other := FreeAddress(r.t)
		r.StopBrokers()
		r.startBroker()
		r.Run("weir registry -b $WEIR_BOOTSTRAP_SERVERS --set listeners=http://" + other + " &> registry.log &\n" +
			"curl -fs --retry 60 --retry-delay 1 --retry-all-errors http://" + other + "/subjects")
		r.Follow(manual.Step{Commands: "weir consume payments --readable --schema-registry http://" + other, Output: r.steps[1].Output})
	},
	"Create topics at startup": func(r recipe) { r.Run(r.steps[0].Commands) },
	"Skip a poison record": func(r recipe) {
		got := r.Run("weir kafka-console-consumer --bootstrap-server $WEIR_BOOTSTRAP_SERVERS --topic orders --group billing --max-messages 1")
		if !strings.Contains(got, "coffee") {
			r.t.Errorf("the group continues with\n%s", got)
		}
	},
	"Run a broker in the background": func(r recipe) { r.Run("wait $(cat weir.pid)") },
	"Copy or move a broker's data": func(r recipe) {
		r.Run("echo tea | weir produce orders")
		r.StopBrokers()
		r.Run("rm -r data; mv copy data")
		r.Follow(r.steps...)
		r.Follow(manual.Step{Commands: "weir consume orders", Output: "tea"})
	},
	"Wipe a development broker": func(r recipe) {
		last := len(r.steps) - 1
		r.Follow(r.steps[:last]...)
		if got := r.Run("weir topics"); !strings.Contains(got, ": 0 topics") {
			r.t.Errorf("after its directory was removed, the broker has\n%s", got)
		}
		r.Run(`seq 2 | weir produce orders
echo '"string"' > order.avsc
weir schemas register orders-value order.avsc
weir groups reset billing orders --to start --yes`)
		r.Follow(r.steps[last], manual.Step{Commands: "weir schemas", Output: "0 subjects"})
		if got := r.Run("weir groups"); strings.Contains(got, "billing") {
			r.t.Errorf("after the reset, the broker has\n%s", got)
		}
	},
	"Avoid the 45-second wait after a hot reload": func(r recipe) {
		r.Run(`
consumer="weir kafka-console-consumer --bootstrap-server $WEIR_BOOTSTRAP_SERVERS --topic orders --group billing --from-beginning"
echo tea | weir produce orders
mkfifo records
$consumer > records &
read -r < records
kill -9 $!
echo coffee | weir produce orders
$consumer --max-messages 1`)
		const cause = "the member's connections were closed"
		if !strings.Contains(r.text, cause) {
			r.t.Errorf("the recipe does not quote %q", cause)
		}
		r.Follow(manual.Step{Commands: "weir groups billing", Output: "BEGAN ... CAUSE\n... " + cause})
	},
}

func TestRecipes(t *testing.T) {
	page, binary := readPage(t, "test/recipes.md", "curl", "python3")
	var headings []string
	for _, m := range regexp.MustCompile(`(?m)^## (.*)`).FindAllStringSubmatch(page, -1) {
		headings = append(headings, m[1])
	}
	for _, heading := range slices.AppendSeq(slices.Clone(otherRecipes), maps.Keys(afterRecipes)) {
		if !slices.Contains(headings, heading) {
			t.Errorf("the page has no recipe %q", heading)
		}
	}
	for _, heading := range headings {
		if slices.Contains(otherRecipes, heading) {
			continue
		}
		t.Run(heading, func(t *testing.T) {
			port := freePort(t)
			// Tests listen only on loopback, and on free ports.
			text := strings.NewReplacer("0.0.0.0:9092", "127.0.0.1:"+port, "192.168.1.20:9092", "localhost:"+port,
				"nohup weir broker", "nohup weir broker --port "+port).Replace(manual.Section(t, page, heading))
			r := recipe{t: t, text: text, port: port}
			r.Shell, r.steps = manual.StartAtDefaults(t, binary, port, text)
			r.follow()
			if check := afterRecipes[heading]; check != nil {
				check(r)
			}
		})
	}
}
