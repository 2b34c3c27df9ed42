package main

import (
	"errors"
	"regexp"
	"strings"
	"sync"
	"testing"

	"weir/internal/text/remedy"
)

// command runs a command line with some input, and returns its output.
func (n *refusedNode) command(input, line string) string {
	n.Helper()
	var out strings.Builder
	if code := run(strings.Fields(line), process{in: strings.NewReader(input), out: &out, err: n.Output()}); code != 0 {
		n.Fatalf("weir %s: exit code %d", line, code)
	}
	return out.String()
}

// recover runs what the image makes of WEIR_RECOVER, and returns the output.
func (n *refusedNode) recover(flags string) (string, error) {
	var out strings.Builder
	err := recoverInstead(process{out: &out, err: n.Output()}, settingFlags{sets: n.sets}, strings.Fields(flags))
	return out.String(), err
}

// fillVoters returns three stopped nodes with the record "old" in the topic orders.
func fillVoters(t *testing.T) []*refusedNode {
	nodes, _ := newVoters(t)
	whileRunning(nodes, func(address string) {
		nodes[0].command("", "topics create orders --replicas 3 --partitions 1 --config min.insync.replicas=1 -b "+address)
		nodes[0].command("old\n", "produce orders -b "+address)
	})
	return nodes
}

func wantOrders(nodes []*refusedNode, want string) {
	whileRunning(nodes, func(address string) {
		if got := nodes[0].command("", "consume orders -b "+address); got != want {
			nodes[0].Errorf("got the records %q, want %q", got, want)
		}
	})
}

// A cluster goes from three nodes to one and back. The two old voters have elected a controller when they are rejected.
func TestRemedyOfExcludedNodes(t *testing.T) {
	nodes := fillVoters(t)
	first, second := nodes[0], nodes[1]
	_, err := first.recover("--restore --without 2 --without 3 --yes")
	first.must(err)
	whileRunning(nodes[:1], func(address string) { first.command("new\n", "produce orders -b "+address) })
	whileRunning(nodes[1:], func(string) {})

	var flags []string
	whileRunning(nodes[:1], func(string) {
		_, rejection := second.start()
		if rejection == nil {
			t.Fatal("the excluded node has started")
		}
		s, _, err := (&settingFlags{sets: second.sets}).resolve(nil)
		second.must(err)
		r, ok := remediesOf(addAdvice(rejection), nil)[0].(remedy.Recover)
		if flags = regexp.MustCompile(`--prefer \d+`).FindAllString(rejection.Error(), -1); !ok || r.Prefer == nil || *r.Prefer != 1 || len(flags) != 1 {
			t.Fatalf("node 1 is not preferred: %v\n%s", rejection, instructionsFor(rejection, s, nil))
		}
	})

	var standbys sync.WaitGroup
	errs := make([]error, 3)
	for _, i := range []int{0, 2} {
		standbys.Go(func() { _, errs[i] = nodes[i].recover("--standby") })
	}
	shown, err := second.recover("--restore --yes " + flags[0])
	second.must(err)
	standbys.Wait()
	second.must(errors.Join(errs...))
	const histories = `Nodes \[1\] continue: the newest record is from .*, in orders-0\.\n.*Nodes \[2 3\] are abandoned: .*, in orders-0\.\n`
	if !regexp.MustCompile(histories).MatchString(shown) {
		t.Errorf("the confirmation does not match %s:\n%s", histories, shown)
	}
	wantOrders(nodes, "old\nnew\n")
}

func TestRemedyOfSwappedVolumes(t *testing.T) {
	nodes := fillVoters(t)
	for i, n := range nodes[:2] {
		_, err := n.start("log.dirs=" + nodes[1-i].dir)
		if err == nil || !strings.Contains(err.Error(), "swap them back") {
			t.Fatalf("got the error %v, want one that advises swapping the volumes back", err)
		}
		if advice, _ := remediesOf(err, nil)[0].(remedy.Advice); !strings.Contains(string(advice), "swap them back") {
			t.Errorf("got the remedies %v, want to swap the volumes back first", remediesOf(err, nil))
		}
	}
	wantOrders(nodes, "old\n")
}
