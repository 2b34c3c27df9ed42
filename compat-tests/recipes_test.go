package compat

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"weir/compat-tests/internal/manual"
)

// recipe is a section of the manual, with a shell for it.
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

// otherRecipes has the pages of the recipes that are not in docs/test/recipes.md. Those that need more than a
// broker are tested in the packages compose, tools and install.
var otherRecipes = map[string]string{
	"Read Avro records":            "test/schemas.md",
	"Connect from another machine": "operate/single-broker.md",
	"Copy or move a broker's data": "operate/single-broker.md",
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
	recipes := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^## (.*)`).FindAllStringSubmatch(page, -1) {
		recipes[m[1]] = manual.Section(t, page, m[1])
	}
	for heading, name := range otherRecipes {
		other, _ := readPage(t, name)
		recipes[heading] = manual.Section(t, other, heading)
	}
	for heading := range afterRecipes {
		if recipes[heading] == "" {
			t.Errorf("the manual has no recipe %q", heading)
		}
	}
	for _, heading := range slices.Sorted(maps.Keys(recipes)) {
		t.Run(heading, func(t *testing.T) {
			port := freePort(t)
			// Tests listen only on loopback, and on free ports.
			text := strings.NewReplacer("0.0.0.0:9092", "127.0.0.1:"+port, "192.168.1.20:9092", "localhost:"+port,
				"nohup weir broker", "nohup weir broker --port "+port).Replace(recipes[heading])
			r := recipe{t: t, text: text, port: port}
			r.Shell, r.steps = manual.StartAtDefaults(t, binary, port, text)
			r.follow()
			if check := afterRecipes[heading]; check != nil {
				check(r)
			}
		})
	}
}
