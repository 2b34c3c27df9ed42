package compat

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// With an earlier commit, the sole voter has returned empty, and has recovered the cluster from broker 2. The topic
// "emptied" was on the voter. Both topics have new records, and no registry has run since. The archive has:
//
//	1, 2   the nodes. The voter has set aside the cluster that it bootstrapped at first
//	other  broker 2 of another cluster with the same id
//
// The recovery still limits the older commits, also in an export, and makes the registry skip ids. The encryption keys
// have survived it, and the stamps tell the clusters apart.
func TestKeptAutomaticRecovery(t *testing.T) {
	forKeptStateSince(t, "994f6ac", makeKeptAutomaticRecovery, func(t *testing.T, commit string) {
		dir := t.TempDir()
		c := newRecoveringCluster(t, dir)
		unpack(t, keptFile(commit, "-automatic.tar.gz"), dir)
		m := &maker{t, WaitContext(t), c[1].Addr}
		fileHas(t, c[1].DataDir(), "__cluster_metadata/snapshots/*/state.bin", "weir.recovery.version", "unsettled")
		stamp := m.stampOf(c[1].DataDir())

		// The export is the first to use the data, so it has only what the commit has stored.
		exported := filepath.Join(t.TempDir(), "export")
		broker, err := c[1].command()
		m.must(err)
		m.weir(0, append([]string{"export", exported}, broker.Args[2:]...)...)
		segment, _ := onlyFile(t, exported, "__consumer_offsets-0/*.log")
		var offsets []string
		for _, found := range exportedOffset.FindAllStringSubmatch(m.weir(0, "kafka-dump-log", "--offsets-decoder", "--files", segment), -1) {
			offsets = append(offsets, found[1])
		}
		// 994f6ac, which writes the data, exports the offsets without their limits.
		if got, want := strings.Join(offsets, " "), "3 0 5"; got != want && *writeKept == "" {
			t.Errorf("the export has the committed offsets %s, want %s", got, want)
		}

		other := filepath.Join(dir, "other", "2", "data")
		mixed := &Broker{Addr: c[1].Addr, dir: c[1].dir, settings: slices.Concat(c[1].settings, []string{"log.dirs=" + c[1].DataDir() + "," + other})}
		m.failsToStart(mixed, "this node's directories belong to different clusters")

		m.must(c.run())
		m.awaitInSync("kept", 2)
		m.awaitInSync("emptied", 1)
		_, text, _ := strings.Cut(describe(t, m.addr), "\n") // the first line names either broker
		compareKept(t, text+m.describeKeys(c[1]), commit, "-automatic.txt")
		// The controller's short-lived cluster stays on the disk, but it was never used.
		if aside, _ := onlyFile(t, c[0].DataDir(), "set-aside/*/meta.properties"); len(m.lostData().SetAside[1]) > 0 {
			t.Errorf("the status lists %s", filepath.Dir(aside))
		}
		if id := m.register(c[1], 2); id < 1_000_000 {
			t.Errorf("the next schema has id %d, which the registry must skip", id)
		}
		for _, b := range c {
			if got := m.stampOf(b.DataDir()); got != stamp {
				t.Errorf("%s has the stamp %s, want %s", b.DataDir(), got, stamp)
			}
		}
	})
}

var (
	exportedOffset = regexp.MustCompile(`"offset":(\d+)`)
	stampLine      = regexp.MustCompile(`(?m)^weir\.origin=.+`)
)

func makeKeptAutomaticRecovery(t *testing.T, commit string) {
	dir := t.TempDir()
	mustSucceed(t, os.Mkdir(filepath.Join(dir, "other"), 0o755))
	other := newRecoveringCluster(t, filepath.Join(dir, "other"))
	mustSucceed(t, other.run())
	other[1].Stop(t)
	other[0].Stop(t)

	c := newRecoveringCluster(t, dir)
	m := &maker{t, WaitContext(t), c[1].Addr}
	m.must(c.run())
	client := m.client()
	defer client.Close()
	m.place(client, "emptied", 1, 1)
	for _, topic := range []string{"kept", "__consumer_offsets", "_schemas", "_dek_registry_keys"} {
		m.place(client, topic, 1, 2)
		if strings.HasPrefix(topic, "_") {
			m.weir(0, "kafka-configs", "--bootstrap-server", m.addr, "--alter", "--topic", topic, "--add-config", "cleanup.policy=compact")
		}
	}
	m.register(c[1], 1)
	m.createKeys(c[1])
	m.replicate("kept", 0, 2)
	m.replicate("emptied", 0, 1)
	m.commit("before", "kept", 5) // beyond the end, which only a stored end can show later
	m.commit("before", "emptied", 2)

	c[0].Stop(t)
	m.must(os.RemoveAll(c[0].DataDir()))
	c[0].Restart(t)
	m.await("broker 2 has joined the recovery", func() bool { return hasFile(c[1].DataDir(), "__cluster_metadata/recovery.json") })
	m.replicate("emptied", 1, 1)
	m.replicate("kept", 1, 2)
	m.commit("after", "kept", 5)
	describe(t, m.addr) // waits until the ends are stored
	c[1].Stop(t)
	c[0].Stop(t)
	pack(t, keptFile(commit, "-automatic.tar.gz"), dir, "1/data", "2/data", "other/2/data")
}

func newRecoveringCluster(t *testing.T, dir string) Cluster {
	return newSoleVoterCluster(t, dir, 2, "cluster.id=MkU3OEVBNTcwNTJENDM2Qg", "lost.data.policy=continue")
}

func (m *maker) stampOf(dataDir string) string {
	path, data := onlyFile(m.t, dataDir, "meta.properties")
	stamp := stampLine.Find(data)
	if stamp == nil {
		m.t.Fatalf("%s has no stamp", path)
	}
	return string(stamp)
}

// createKeys stores a key encryption key with two versions of a data key, and a data key that is soft-deleted.
func (m *maker) createKeys(b *Broker) {
	r := StartRegistry(m.t, b)
	defer m.stopRegistry(r)
	m.askKeys(r, "POST", "", `{"name": "payments", "kmsType": "local-kms", "kmsKeyId": "first", "kmsProps": {"region": "here"}, "doc": "cards"}`)
	for _, key := range []string{
		`{"subject": "cards-value", "version": 1, "algorithm": "AES256_GCM", "encryptedKeyMaterial": "Zmlyc3Q="}`,
		`{"subject": "cards-value", "version": 2, "algorithm": "AES256_GCM", "encryptedKeyMaterial": "c2Vjb25k"}`,
		`{"subject": "old-value", "version": 1, "algorithm": "AES256_SIV", "encryptedKeyMaterial": "b2xk"}`,
	} {
		m.askKeys(r, "POST", "/payments/deks", key)
	}
	m.askKeys(r, "DELETE", "/payments/deks/old-value?algorithm=AES256_SIV", "")
}

// describeKeys returns the registry's responses about the keys of createKeys.
func (m *maker) describeKeys(b *Broker) (text string) {
	r := StartRegistry(m.t, b)
	defer m.stopRegistry(r)
	for _, path := range []string{
		"/payments", "/payments/deks", "/payments/deks/cards-value/versions/1", "/payments/deks/cards-value/versions/2",
		"/payments/deks/old-value?algorithm=AES256_SIV&deleted=true",
	} {
		text += fmt.Sprintf("key %s: %s\n", path, m.askKeys(r, "GET", path, ""))
	}
	return text
}

func (m *maker) askKeys(r *Registry, method, path, body string) string {
	q, err := http.NewRequestWithContext(m.ctx, method, r.URL+"/dek-registry/v1/keks"+path, strings.NewReader(body))
	m.must(err)
	q.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	resp, err := http.DefaultClient.Do(q)
	m.must(err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if m.must(err); resp.StatusCode >= http.StatusMultipleChoices {
		m.t.Fatalf("%s %s: %s: %s", method, path, resp.Status, text)
	}
	return strings.TrimSpace(string(text))
}
