package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"weir/broker"
	"weir/internal/testkit/testport"
	"weir/internal/text/remedy"
)

// refusedNode is a broker whose configs and files a test changes between starts.
type refusedNode struct {
	*testing.T
	dir  string
	sets []string
	log  bytes.Buffer
}

func newRefusedNode(t *testing.T) *refusedNode {
	n := &refusedNode{T: t, dir: t.TempDir()}
	n.set("log.dirs="+n.dir, "listeners=PLAINTEXT://127.0.0.1:0")
	return n
}

func (n *refusedNode) set(sets ...string) { n.sets = append(n.sets, sets...) }

func (n *refusedNode) must(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

func (n *refusedNode) write(name, text string) {
	n.must(os.WriteFile(filepath.Join(n.dir, name), []byte(text), 0o600))
}

func (n *refusedNode) start(more ...string) (*broker.Broker, error) {
	s, _, err := (&settingFlags{sets: slices.Concat(n.sets, more)}).resolve(nil)
	if err != nil {
		return nil, err
	}
	return broker.Start(context.Background(), broker.Config{Settings: s, Logger: brokerLog(&n.log, s)})
}

func (n *refusedNode) runOnce() {
	n.Helper()
	b, err := n.start()
	n.must(err)
	n.must(b.Close())
}

// follow applies the remedy of a kind for the error of a start, and starts the node.
func (n *refusedNode) follow(err error, says, kind string) {
	if err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "\n") {
		n.Fatalf("got the error %v, want one line with %q", err, says)
	}
	all := remediesOf(err, []string{n.dir})
	i := slices.IndexFunc(all, func(r remedy.Remedy) bool { return fmt.Sprintf("%T", r) == "remedy."+kind })
	if i < 0 {
		n.Fatalf("%v has no remedy %s: %v", err, kind, all)
	}
	switch r := all[i].(type) {
	case remedy.Set:
		n.set(r.Key + "=" + r.Value)
	case remedy.Empty:
		n.must(os.RemoveAll(n.dir))
	case remedy.Recover:
		args := []string{"--restore", "--yes"}
		for _, id := range r.Without {
			args = append(args, fmt.Sprint("--without=", id))
		}
		n.must(recoverInstead(process{out: n.Output(), err: n.Output()}, settingFlags{sets: n.sets}, args))
	}
	n.runOnce()
}

func TestRemediesOfRefusals(t *testing.T) {
	for _, test := range []struct {
		says, kinds string
		provoke     func(*refusedNode)
	}{
		{"set node.id=1", "Set Empty", func(n *refusedNode) { n.set("node.id=2") }},
		{"set cluster.id=", "Set Empty", func(n *refusedNode) { n.set("cluster.id=MkU3OEVBNTcwNTJENDM2Qg") }},
		{"the metadata is in", "Set", func(n *refusedNode) { n.set("metadata.log.dir=" + n.TempDir()) }},
		{"newer version", "Empty", func(n *refusedNode) { n.write("meta.properties", "version=2") }},
		{"correct the file", "Empty", func(n *refusedNode) { n.write("meta.properties", "") }},
		{"gone back in time", "Recover Empty", func(n *refusedNode) { n.write("__cluster_metadata/rollback", "evidence") }},
		{"corrupt metadata", "Recover Empty", func(n *refusedNode) {
			const log = "__cluster_metadata/log/00000000000000000001"
			before, err := os.ReadFile(filepath.Join(n.dir, log))
			n.must(err)
			n.runOnce()
			n.write(log, string(before)+"damage")
		}},
		{"foreign metadata", "Empty", func(n *refusedNode) {
			n.must(os.Remove(filepath.Join(n.dir, "meta.properties")))
			n.set("node.id=2")
		}},
	} {
		for kind := range strings.FieldsSeq(test.kinds) {
			t.Run(test.says+"/"+kind, func(t *testing.T) {
				n := newRefusedNode(t)
				n.runOnce()
				test.provoke(n)
				_, err := n.start()
				n.follow(err, test.says, kind)
			})
		}
	}
}

// newVoters returns three stopped nodes, and the items of their controller.quorum.voters.
func newVoters(t *testing.T) (nodes []*refusedNode, voters []string) {
	for id := 1; id <= 3; id++ {
		n, address := newRefusedNode(t), testport.FreeAddress(t)
		n.set(fmt.Sprint("node.id=", id), "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
			"controlled.shutdown.enable=false", "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://"+address)
		nodes, voters = append(nodes, n), append(voters, fmt.Sprint(id, "@", address))
	}
	for _, n := range nodes {
		n.set("controller.quorum.voters=" + strings.Join(voters, ","))
	}
	return nodes, voters
}

// whileRunning starts nodes together, and stops them after use has returned. It gets the first one's address.
func whileRunning(nodes []*refusedNode, use func(address string)) {
	var started sync.WaitGroup
	brokers, errs := make([]*broker.Broker, len(nodes)), make([]error, len(nodes))
	for i, n := range nodes {
		started.Go(func() { brokers[i], errs[i] = n.start() })
	}
	started.Wait()
	defer func() {
		for _, b := range brokers {
			if b != nil {
				errs = append(errs, b.Close())
			}
		}
		nodes[0].must(errors.Join(errs...))
	}()
	if errors.Join(errs...) == nil {
		use(brokers[0].Addr())
	}
}

func TestRemediesOfOmittedVoters(t *testing.T) {
	nodes, voters := newVoters(t)
	first, stored := nodes[0], strings.Join(voters, ",")
	runAll := func() { whileRunning(nodes, func(string) {}) }
	runAll()
	if log := first.log.String(); strings.Contains(log, "stored=") {
		t.Fatalf("an unchanged list is reported:\n%s", log)
	}
	first.set("controller.quorum.voters=" + voters[0])
	runAll() // as in a rolling change
	if log := first.log.String(); !strings.Contains(log, "configured="+voters[0]+" stored="+stored) {
		t.Fatalf("the changed list is not reported:\n%s", log)
	}
	_, err := first.start("initial.broker.registration.timeout.ms=100")
	first.follow(err, "the stored voters are "+stored, "Recover")
}

func TestRemediesOfLostMetadata(t *testing.T) {
	n := newRefusedNode(t)
	n.runOnce()
	n.must(os.RemoveAll(filepath.Join(n.dir, "__cluster_metadata")))
	n.must(os.Mkdir(filepath.Join(n.dir, "orders-0.yPVeMEtRT1WMkIiFEjiU2g"), 0o700))
	_, err := n.start("cluster.join="+testport.FreeAddress(t), "initial.broker.registration.timeout.ms=100")
	n.follow(err, "This node has logs of cluster", "Empty")
}

func TestRemediesOfAFullDisk(t *testing.T) {
	n := newRefusedNode(t)
	aside := filepath.Join(n.dir, "set-aside", "old")
	n.must(os.MkdirAll(aside, 0o700))
	n.write("set-aside/unfinished.json", "{}")
	s, _, err := (&settingFlags{sets: n.sets}).resolve(nil)
	n.must(err)
	for text, want := range map[string]bool{"write: no space left on device": true, "unknown": false} {
		all := remedy.Of(explainRefusal(errors.New(text), s, nil))
		if got := strings.Contains(fmt.Sprint(all), "[rm -r "+aside+"]"); got != want {
			t.Errorf("%s: got the remedies %v; want a removal of %s: %t", text, all, aside, want)
		}
	}
}

func TestRemediesOfUnknownErrorsKeepData(t *testing.T) {
	for _, err := range []error{errors.New("unknown"), &fs.PathError{Op: "open", Path: "/data/x", Err: fs.ErrPermission}} {
		all := remediesOf(err, []string{"/data"})
		if len(all) == 0 || slices.ContainsFunc(all, func(r remedy.Remedy) bool { _, ok := r.(remedy.Empty); return ok }) {
			t.Errorf("%v: got the remedies %v, want some that delete nothing", err, all)
		}
	}
}
