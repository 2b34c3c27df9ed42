package compat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A cluster of an earlier commit has continued without broker 2's volume, which the archive has as "lost". The topic
// "shortened" has continued from offset 3, the others from 0, and all have new records. The cluster still reports these
// losses, limits the older commits, and keeps the lost records apart from those that have reused their offsets.
func TestKeptLosses(t *testing.T) {
	forKeptStateSince(t, "cb38d5a", makeKeptLosses, func(t *testing.T, commit string) {
		dir := t.TempDir()
		c := newSoleVoterCluster(t, dir, 3, startFolderBucket(t, filepath.Join(dir, "bucket"))...)
		unpack(t, keptFile(commit, "-losses.tar.gz"), dir)
		fileHas(t, c[0].DataDir(), metadataLog, `loss1.\d+ 0 \d+ \d+ false`, `loss1.\d+ 3 \d+ \d+ true`)
		const fence = "bucket/weir/*/*/0/recovery-*"
		onlyFile(t, dir, fence)
		lost := map[string][]byte{}
		for _, topic := range []string{"emptied", "shortened"} {
			_, lost[topic] = onlyFile(t, dir, "lost/"+topic+"-0.*/wal/*")
		}

		c[1].settings = append(c[1].settings, "log.dirs="+c[1].DataDir()+","+filepath.Join(dir, "lost"))
		m := &maker{t, WaitContext(t), c[0].Addr}
		m.must(c.run())
		m.awaitInSync("shortened", 2, 3)
		_, text, _ := strings.Cut(describe(t, m.addr), "\n") // the first line names any broker
		// The registry has stored which ids it skips, so it does not skip again.
		text += fmt.Sprintf("losses: %+v\nnext schema id: %d\n", m.lostData().Emptied, m.register(c[0], 3))
		compareKept(t, text, commit, "-losses.txt")
		for topic, want := range lost {
			if _, got := onlyFile(t, dir, "lost/"+topic+"-0.*-stray/wal/*"); !bytes.Equal(got, want) {
				t.Errorf("the stray log of %s has changed", topic)
			}
		}

		// A leader that missed the fence would write another before it uploads.
		m.upload(3, 3)
		onlyFile(t, dir, fence)
	})
}

func makeKeptLosses(t *testing.T, commit string) {
	dir := t.TempDir()
	c := newSoleVoterCluster(t, dir, 3, append(startFolderBucket(t, filepath.Join(dir, "bucket")), "lost.data.policy=continue")...)
	m := &maker{t, WaitContext(t), c[0].Addr}
	m.must(os.Mkdir(filepath.Join(dir, "bucket"), 0o755))
	m.must(c.run())
	client := m.client()
	defer client.Close()
	m.place(client, "__consumer_offsets", 1, 1)
	m.place(client, "shortened", 1, 2, 3)
	for _, topic := range []string{"emptied", "tiered", "_schemas"} {
		m.place(client, topic, 1, 2)
	}
	for topic, configs := range map[string]string{
		"tiered": "remote.storage.enable=true,local.retention.ms=1,segment.ms=100", "_schemas": "cleanup.policy=compact",
	} {
		m.weir(0, "kafka-configs", "--bootstrap-server", m.addr, "--alter", "--topic", topic, "--add-config", configs)
	}
	m.register(c[0], 1)
	m.upload(0, 6)
	m.replicate("emptied", 0, 2)
	m.replicate("shortened", 0, 2, 3)
	c[2].Stop(t)
	m.replicate("shortened", 1, 2)
	m.commit("before", "emptied", 2)
	m.commit("before", "shortened", 5)
	c[1].Stop(t)

	m.must(os.Rename(c[1].DataDir(), filepath.Join(dir, "lost")))
	m.must(c[1:].run())
	m.replicate("emptied", 2, 2)
	m.replicate("shortened", 2, 2, 3)
	m.commit("after", "emptied", 2)
	m.upload(2, 3) // fewer records, so that the old objects end beyond the log
	m.register(c[0], 2)
	for _, b := range slices.Backward(c) {
		b.Stop(t)
	}
	pack(t, keptFile(commit, "-losses.tar.gz"), dir, "1/data", "2/data", "3/data", "lost", "bucket")
}

// register starts a schema registry for one new schema, and returns its id.
func (m *maker) register(b *Broker, n int) int {
	r := StartRegistry(m.t, b)
	defer m.stopRegistry(r)
	status, response, err := postSchema(fmt.Sprintf("%s/subjects/s%d/versions", r.URL, n), fmt.Appendf(nil, `{"schema": %q}`, schemaText(n)))
	if m.must(err); response.ID == 0 {
		m.t.Fatalf("cannot register schema %d: status %d: %s", n, status, response.Message)
	}
	return response.ID
}

// With cb38d5a, the sole voter has returned empty and bootstrapped a second cluster. Broker 2 has set the first cluster's
// data aside in both its log directories, which later commits do not. Only the origins tell the clusters apart, and only
// they store that the policy is continue. The archive has:
//
//	1, 2         the nodes of the second cluster
//	first        the voter's volume from the first cluster
//	interrupted  broker 2 after that volume has returned; it has taken back the data of only one directory
//
// A cluster's data returns with its voter's volume, and a separate broker can serve it without that volume.
func TestKeptSetAside(t *testing.T) {
	forKeptState(t, []string{"cb38d5a"}, makeKeptSetAside, func(t *testing.T, commit string) {
		open := func(t *testing.T) (m *maker, c Cluster, dir string, aside []string) {
			dir = t.TempDir()
			c = newSetAsideCluster(t, dir)
			unpack(t, keptFile(commit, "-aside.tar.gz"), dir)
			for _, name := range []string{"data", "more"} {
				path, _ := onlyFile(t, dir, "2/"+name+"/set-aside/*/meta.properties")
				aside = append(aside, filepath.Dir(path))
			}
			for _, data := range []string{aside[0], c[1].DataDir()} {
				fileHas(t, data, metadataLog, `origin.id.[0-9a-f]+ \d+`, "origin.policy.continue")
			}
			return &maker{t, WaitContext(t), c[1].Addr}, c, dir, aside
		}
		t.Run("volumes return", func(t *testing.T) {
			m, c, dir, aside := open(t)
			m.must(c.run())
			m.serves(commit, "second")
			m.await("the status lists the data", func() bool { return slices.Equal(m.lostData().SetAside[2], aside) })
			for _, cluster := range []string{"first", "second"} {
				c[1].Stop(t)
				c[0].Stop(t)
				m.swap(c[0].DataDir(), filepath.Join(dir, "first"))
				m.must(c.run())
				m.serves(commit, cluster)
			}
		})
		t.Run("interrupted", func(t *testing.T) {
			m, c, dir, _ := open(t)
			onlyFile(t, dir, "interrupted/data/set-aside/unfinished.json")
			m.swap(c[0].DataDir(), filepath.Join(dir, "first"))
			m.swap(c[1].dir, filepath.Join(dir, "interrupted"))
			m.must(c.run())
			m.serves(commit, "first")
		})
		t.Run("separate broker", func(t *testing.T) {
			m, _, dir, aside := open(t)
			b := &Broker{Addr: FreeAddress(t), dir: dir, settings: []string{"log.dirs=" + strings.Join(aside, ","), "log.retention.ms=-1"}}
			m.must(m.recovery(b, "--new-cluster", "--without", "1", "--yes").Run())
			m.addr = startKept(t, dir, b.settings...).Addr
			m.serves(commit, "first")
		})
	})
}

func makeKeptSetAside(t *testing.T, commit string) {
	dir := t.TempDir()
	c := newSetAsideCluster(t, dir)
	m := &maker{t, WaitContext(t), c[1].Addr}
	first := filepath.Join(dir, "first")
	m.must(os.Mkdir(first, 0o755))
	for round, cluster := range []string{"first", "second"} {
		m.must(c.run())
		client := m.client()
		m.place(client, "plain", 3, 2)
		m.place(client, "__consumer_offsets", 1, 2)
		m.produce(client, "plain", round, 6)
		client.Close()
		m.commit(cluster, "plain", 1)
		m.must(os.WriteFile(keptFile(commit, "-aside-"+cluster+".txt"), []byte(m.describeBroker2()), 0o644))
		c[1].Stop(t)
		c[0].Stop(t)
		m.swap(c[0].DataDir(), first)
	}

	// A file in the place of the second directory interrupts the move after the first one.
	interrupted, obstacle := filepath.Join(dir, "interrupted"), filepath.Join(dir, "obstacle")
	m.must(os.CopyFS(interrupted, os.DirFS(c[1].dir)))
	m.must(os.WriteFile(obstacle, nil, 0o644))
	path, _ := onlyFile(t, dir, "2/more/set-aside/*/meta.properties")
	m.swap(filepath.Dir(path), obstacle)
	c[0].Restart(t)
	m.failsToStart(c[1], "not a directory")
	c[0].Stop(t)
	m.swap(filepath.Dir(path), obstacle)
	m.swap(c[1].dir, interrupted)
	m.swap(c[0].DataDir(), first)
	pack(t, keptFile(commit, "-aside.tar.gz"), dir, "1/data", "2/data", "2/more", "first", "interrupted/data", "interrupted/more")
}

// serves checks that clients see what they saw in a cluster of makeKeptSetAside.
func (m *maker) serves(commit, cluster string) {
	m.t.Helper()
	path, want := onlyFile(m.t, ".", keptFile(commit, "-aside-"+cluster+".txt"))
	sameText(m.t, path, m.describeBroker2(), string(want))
}

// describeBroker2 describes a cluster of makeKeptSetAside, once broker 2 leads its partitions.
func (m *maker) describeBroker2() string {
	m.awaitInSync("plain", 2)
	_, text, _ := strings.Cut(describe(m.t, m.addr), "\n")           // the first line names either broker
	return strings.Replace(text, "brokers: branch.follow=\n", "", 1) // a separate cluster pauses mirroring
}

// swap exchanges two files or directories.
func (m *maker) swap(a, b string) {
	m.must(os.Rename(a, a+".swap"))
	m.must(os.Rename(b, a))
	m.must(os.Rename(a+".swap", b))
}

// lostDataStatus is what weir cluster status reports about lost data.
type lostDataStatus struct {
	Emptied []struct {
		Topic      string
		Partitions []int32
		At         string
		Partly     bool
	}
	SetAside map[int32][]string
}

func (m *maker) lostData() (status lostDataStatus) {
	m.must(json.Unmarshal([]byte(m.weir(0, "cluster", "status", "--json", "--bootstrap-server", m.addr)), &status))
	return status
}

// newSetAsideCluster has a fixed cluster id and the image's default policy, like a compose file.
func newSetAsideCluster(t *testing.T, dir string) Cluster {
	c := newSoleVoterCluster(t, dir, 2, "cluster.id=MkU3OEVBNTcwNTJENDM2Qg", "internal.lost.data.policy.default=continue")
	c[1].settings = append(c[1].settings, "log.dirs="+c[1].DataDir()+","+filepath.Join(c[1].dir, "more"))
	return c
}

// newSoleVoterCluster returns n stopped brokers, of which only the first is a controller.
func newSoleVoterCluster(t *testing.T, dir string, n int, settings ...string) (c Cluster) {
	ports, err := freePorts(n + 1)
	mustSucceed(t, err)
	config := ClusterConfig{Brokers: 1, Settings: slices.Concat(settings, keptSettings,
		[]string{"log.retention.ms=-1", "offsets.topic.num.partitions=1", "cluster.balance=off"})}
	for i := range n {
		b := &Broker{Addr: "127.0.0.1:" + ports[i], dir: filepath.Join(dir, fmt.Sprint(i+1))}
		if i == 0 {
			b.control = ports[n]
		}
		mustSucceed(t, b.configure(config, i, "", config.common(ports[n:])))
		b.stopAtEndOf(t)
		c = append(c, b)
	}
	return c
}
