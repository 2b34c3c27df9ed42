//go:build unix

package main

import (
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"weir/broker"
	"weir/client"
	"weir/internal/testkit/testwait"
	"weir/services/console"
)

// emptiedCluster has unreplicated partitions of topic secret and of the groups on each of three
// brokers. Broker 3 has returned on a new directory.
type emptiedCluster struct {
	t                   *testing.T
	server, log, config string
}

func startEmptied(t *testing.T, policy string) emptiedCluster {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	log := must(os.Create(filepath.Join(dir, "log")))
	t.Cleanup(func() { check(log.Close()) })
	var more []string
	c, err := broker.StartCluster(t.Context(), 3, broker.ClusterConfig{Dir: dir, SetOf: func(int32) []string { return more },
		Config: broker.Config{Logger: slog.New(slog.NewTextHandler(log, nil))},
		Set: []string{"lost.data.policy=" + policy, "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=3",
			"group.initial.rebalance.delay.ms=0", "allow.everyone.if.no.acl.found=true",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"}})
	check(err)
	t.Cleanup(func() { check(c.Close()) })
	e := emptiedCluster{t, c.Broker(1).Addr(), log.Name(), filepath.Join(dir, "client.properties")}
	check(os.WriteFile(e.config, []byte("default.api.timeout.ms=500"), 0o600))
	weir := commandsAt(t, e.server)
	weir("topics create secret --partitions 3 --replicas 1", 0)
	testwait.For(t, c.Wait)
	weir("groups delete a", 1) // creates the offsets topic
	e.await("6 partitions, 0 under-replicated", "cluster status")
	check(c.Stop(3))
	check(os.RemoveAll(filepath.Join(dir, "3")))
	more = []string{"super.users=User:ANONYMOUS"} // a node without metadata denies all others
	check(c.Restart(t.Context(), 3))
	check(c.Stop(3))
	more = nil
	check(c.Restart(t.Context(), 3))
	return e
}

// await repeats commands until their output matches a pattern, and returns it. Their timeout is short.
func (e emptiedCluster) await(pattern string, lines ...string) string {
	e.t.Helper()
	var out strings.Builder
	defer func() {
		if e.t.Failed() {
			e.t.Log(&out)
		}
	}()
	var records string // for all partitions
	for _, key := range "abcdefghijkl" {
		records += `{"key":"` + string(key) + `","value":"a"}` + "\n"
	}
	testwait.Condition(e.t, lines[0]+" prints "+pattern, func() bool {
		out.Reset()
		for _, line := range lines {
			run(append(strings.Fields(line), "-b", e.server, "--command-config", e.config),
				process{in: strings.NewReader(records), out: &out, err: &out})
		}
		return regexp.MustCompile("(?s)" + strings.ReplaceAll(pattern, " ", `\s+`)).MatchString(out.String())
	})
	return out.String()
}

func TestLostDirectoryIsExplained(t *testing.T) {
	const (
		cause    = "broker 3 has returned on a new log directory"
		remedies = ".*old volume.*WEIR_LOST_DATA_DIRECTORIES.*--election-type unclean"
		certain  = "2 offline partitions wait for a replica with all records: " + cause + `\.` + remedies
	)
	e := startEmptied(t, "wait")
	weir := commandsAt(t, e.server)
	for _, line := range []string{"cluster status", "consume secret", "produce secret --json", "topics", "topics secret",
		"groups", "brokers", "doctor", "doctor --topic secret"} {
		e.await(certain, line)
	}
	groups := []string{"groups a", "groups b", "groups c"} // one for each partition
	e.await(certain, groups...)

	pages := must(console.New(console.Config{Client: client.Properties{"bootstrap.servers": e.server}}))
	defer pages.Close()
	site := httptest.NewServer(pages)
	defer site.Close()
	for _, path := range []string{"/", "/brokers", "/groups", "/topics/secret", "/topics/secret/partitions"} {
		testwait.Condition(t, path+" names the remedies", func() bool {
			_, page := read(t, site.URL+path)
			return regexp.MustCompile("(?s)" + certain).MatchString(page)
		})
	}
	for _, id := range []string{"1", "2", "3"} {
		testwait.Condition(t, "node "+id+" logs the remedies", func() bool {
			return regexp.MustCompile(cause + ".*restart broker 3 with lost.data.directories=.*node.id=" + id + ".*unclean").Match(must(os.ReadFile(e.log)))
		})
	}

	weir("acls deny ANONYMOUS all --topic __consumer_offsets", 0)
	if out := e.await("not listed.*"+certain, "cluster status"); strings.Contains(out, "__consumer_offsets") {
		t.Errorf("the status reveals a hidden topic:\n%s", out)
	}
	e.await("its coordinator is offline.*"+cause+remedies, groups...)
	weir("acls allow ANONYMOUS all --cluster", 0)
	weir("acls deny ANONYMOUS describe --cluster", 0)
	e.await("1 offline partition waits.*"+cause+", or cannot use its old one"+remedies, "consume secret")
}

func TestStatusShowsEmptiedPartitions(t *testing.T) {
	e := startEmptied(t, "continue")
	e.await("restarted empty.*: 1 of __consumer_offsets, 1 of secret.*docs/operate/lost-data.md", "cluster status --wait 0")
	commandsAt(t, e.server)("acls deny ANONYMOUS all --topic secret", 0)
	out := e.await(`1 of unlisted topics.*"emptied".*"topic": "__consumer_offsets"`, "cluster status", "cluster status --json")
	if strings.Contains(out, "secret") {
		t.Errorf("the status reveals a hidden topic:\n%s", out)
	}
}
