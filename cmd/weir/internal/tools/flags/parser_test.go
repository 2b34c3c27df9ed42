package flags

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// testParser has one argument of each kind. testdata/argparse4j.txt was written by argparse4j 0.7.0
// with the same arguments.
func testParser() *Parser {
	p := NewParser("kafka-cluster", "A tool for tests, with a description that is longer than a single line of the "+
		"help text can be.").ShowDefaults()
	id := p.Command("cluster-id", "Print the id.")
	remove := p.Command("unregister", "Remove a broker that no longer runs (broker.id or node.id) from the metadata "+
		"of the cluster-wide quorum.")
	other := p.Command("unregister-controller", "Remove a controller.")
	for _, c := range []*Parser{id, remove, other} {
		g := c.OneOf(true)
		g.Option("--bootstrap-server", "-b").Help("The brokers, as host:port,host:port.")
		g.Option("--bootstrap-controller", "-C").Help("The controllers.")
		c.Option("--command-config", "-c").Help("A properties file.")
	}
	remove.Option("--id", "-i").Integer().Required().Help("The broker.")
	remove.Option("--level").Choices("low", "high").Default("low")
	remove.Option("--deep", "-d").Switch()
	remove.Option("--feature", "-f").Append()
	remove.Option("--prop", "-p").Many().Named("NAME=VALUE").Help("Settings.")
	return p
}

// values prints the arguments as argparse4j's test program did.
func values(p *Parser) string {
	all := []string{"command=" + p.chosen}
	for _, c := range p.commands {
		if c.command != p.chosen {
			continue
		}
		for _, a := range c.args[1:] {
			name := strings.ReplaceAll(strings.TrimLeft(a.flags[0], "-"), "-", "_")
			switch {
			case a.takes == 0:
				all = append(all, fmt.Sprintf("%s=%t", name, a.Given()))
			case a.appends || a.takes == many:
				if a.Given() {
					all = append(all, name+"=["+strings.Join(a.Values(), ", ")+"]")
				}
			case a.Given() || a.hasDef:
				all = append(all, name+"="+a.Text())
			}
		}
	}
	slices.Sort(all)
	return "{" + strings.Join(all, ", ") + "}\n"
}

func TestParser(t *testing.T) {
	text, err := os.ReadFile("testdata/argparse4j.txt")
	if err != nil {
		t.Fatal(err)
	}
	cases := strings.Split("\n"+string(text), "\n$ ")[1:]
	if len(cases) < 20 {
		t.Fatalf("only %d cases", len(cases))
	}
	for _, c := range cases {
		line, want, _ := strings.Cut(c, "\n")
		p := testParser()
		var b strings.Builder
		if _, done := p.Run(strings.Fields(line), &b, &b); !done {
			b.WriteString(values(p))
		}
		if got := strings.TrimSpace(b.String()); got != strings.TrimSpace(want) {
			t.Errorf("$ %s\ngot:\n%s\nwant:\n%s", line, got, strings.TrimSpace(want))
		}
	}
}
