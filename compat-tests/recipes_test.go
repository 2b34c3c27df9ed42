package compat

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"weir-compat/internal/manual"
)

// recipe is a section of docs/recipes.md, with a shell for it.
type recipe struct {
	*manual.Shell
	t     *testing.T
	steps []manual.Step
	port  string
}

// startBroker starts the broker that the reader already has, and runs commands that fill it.
func (r recipe) startBroker(flags, commands string) {
	r.Run(manual.InBackground(r.t, "weir broker"+flags, r.port))
	r.Run(commands)
}

// recipes has a function for each section. Those without one need more than a broker.
var recipes = map[string]func(recipe){
	"Read Avro records": func(r recipe) {
		registry := "http://" + FreeAddress(r.t)
		r.startBroker(" --set schema.registry.listeners="+registry, `
echo '{"type": "record", "name": "Payment", "fields": [{"name": "id", "type": "string"},
  {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}}]}' > payment.avsc
weir schemas register payments-value payment.avsc
echo '{"id": "p-17", "amount": 12.5}' | weir produce payments --readable`)
		for _, step := range r.steps {
			step.Commands = strings.ReplaceAll(step.Commands, "http://localhost:8081", registry)
			r.Follow(step)
		}
	},
	"Send a tombstone": func(r recipe) {
		r.startBroker("", "weir topics create customers --set cleanup.policy=compact\necho Paris | weir produce customers --key anna")
		r.Follow(r.steps...)
	},
	"Wipe a development broker": func(r recipe) {
		r.startBroker("", "seq 2 | weir produce orders")
		last := len(r.steps) - 1
		r.Follow(r.steps[:last]...)
		if got := r.Run("weir topics"); !strings.Contains(got, ": 0 topics") {
			r.t.Errorf("after its directory was removed, the broker has\n%s", got)
		}
		r.Run("seq 2 | weir produce orders")
		r.Follow(r.steps[last])
	},
	"Avoid the 45-second wait after a hot reload": func(r recipe) {
		r.Follow(r.steps[0])
		r.Run(`
consumer="weir kafka-console-consumer --bootstrap-server $WEIR_BOOTSTRAP_SERVERS --topic orders --group billing --from-beginning"
echo tea | weir produce orders
mkfifo records
$consumer > records &
read -r < records
kill -9 $!
echo coffee | weir produce orders
$consumer --max-messages 1`)
		r.Follow(r.steps[1:]...)
	},
	"Run broker, registry and console in Docker": nil, // TestRecipe in compose
	"Run Kafka Connect or Debezium":              nil, // TestDebeziumRecipe in tools
	"Run Weir in GitHub Actions":                 nil, // TestActionsRecipe in install
}

func TestRecipes(t *testing.T) {
	page, binary := readPage(t, "recipes.md", "curl")
	var headings []string
	for _, m := range regexp.MustCompile(`(?m)^## (.*)`).FindAllStringSubmatch(page, -1) {
		headings = append(headings, m[1])
	}
	if len(headings) != len(recipes) || slices.ContainsFunc(headings, func(h string) bool { _, ok := recipes[h]; return !ok }) {
		t.Fatalf("the page has the recipes %q: list each in this test", headings)
	}
	for _, heading := range headings {
		if follow := recipes[heading]; follow != nil {
			t.Run(heading, func(t *testing.T) {
				r := recipe{t: t, port: freePort(t)}
				r.Shell, r.steps = manual.StartAtDefaults(t, binary, r.port, manual.Section(t, page, heading))
				follow(r)
			})
		}
	}
}
